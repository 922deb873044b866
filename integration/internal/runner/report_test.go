package main

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func TestStanding(t *testing.T) {
	pass, failure := result{Outcome: passed, Revision: "a"}, result{Outcome: failed, Revision: "b"}
	unsupported := func(rev revision) result {
		return result{Outcome: skipped, Revision: rev, Omitted: omitting(skip.KindUnsupported, "needs root")}
	}
	reduced := result{Outcome: passed, Revision: "c", Omitted: omitting(skip.KindTier, "full")}
	for _, c := range []struct {
		name    string
		results []result
		want    string // state, revision and note
	}{
		{"skipped in a lower tier", []result{{Outcome: skipped, Revision: "a", Omitted: reduced.Omitted}}, "never run||"},
		{"only a reduced run", []result{reduced}, "passed in part|c|higher tier: full"},
		{"a reduced run follows a pass", []result{pass, reduced}, "passed|a|"},
		{"a reduced run follows a failure", []result{pass, failure, reduced}, "FAILED|b|last passed at a"},
		{"a skip follows a pass", []result{pass, unsupported("c")}, "passed|a|"},
		{"a skip follows a failure on the same source", []result{failure, unsupported("b")}, "FAILED|b|has never passed"},
		{"later source skips", []result{failure, unsupported("c")}, "skipped|c|unsupported: needs root; failed at b"},
		{"an abandoned edit has failed", []result{pass, {Outcome: failed, Revision: "a+1"}}, "passed|a|"},
		{"the current edit has failed", []result{pass, {Outcome: failed, Revision: "now+1"}}, "FAILED|now+1|last passed at a"},
		{"only an edit has run", []result{{Outcome: passed, Revision: "a+1"}}, "passed|a+1|"},
		{"back at earlier source", []result{{Outcome: passed, Revision: "now+1"}, pass, failure}, "passed|now+1|"},
		{"its package fails afterward", []result{pass, {Outcome: passed, Revision: "b"}, {Outcome: failed, Revision: "b", Retracts: true}},
			"FAILED|b|last passed at a"},
		{"a subtest was unsupported", []result{{Outcome: passed, Revision: "a", Omitted: unsupported("a").Omitted}},
			"passed in part|a|unsupported: needs root"},
		{"flaky", []result{failure, {Outcome: passed, Revision: "b"}}, "passed|b|failed earlier on the same source"},
	} {
		h := history{}
		for _, r := range c.results {
			h.add(r)
		}
		s := h.standingOf(job{}, tier.Full, "now+1")
		if got := fmt.Sprint(s.state, "|", s.result.Revision, "|", s.note); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
