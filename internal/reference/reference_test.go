package reference

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the file of the current revision, which must not have been released")

// Deployments record their revision, so its settings and users must never change.
func TestRevisionsAreFrozen(t *testing.T) {
	for revision := range Revision() + 1 {
		d := Deployment{Without: AddedAfter(revision)}
		var got strings.Builder
		for _, s := range slices.Concat(d.ServerSettings(), d.MasterSettings()) {
			fmt.Fprintln(&got, s.Name, s.Value)
		}
		for _, u := range slices.Concat(d.ServerUsers(), d.SentinelUsers()) {
			fmt.Fprintln(&got, "user", u.Name, u.Password, u.Rules)
		}
		path := fmt.Sprintf("testdata/revision%d.txt", revision)
		if *rewrite && revision == Revision() {
			_ = os.WriteFile(path, []byte(got.String()), 0o644) // the comparison reports a failure
		}
		if want, err := os.ReadFile(path); err != nil || got.String() != string(want) {
			t.Errorf("the reference differs from %s (%v); add a feature in a new revision, and run with -rewrite:\n%s", path, err, &got)
		}
	}
}

// Servers with no-loss yes would wait forever for sentinels that never enable the mode.
func TestServersStartInTheSentinelsMode(t *testing.T) {
	for want, all := range map[bool][]Deployment{
		true:  {{}, {ExtraSentinelLines: []string{"sentinel no-loss m yes"}}},
		false: {{Without: NoLoss}, {ExtraSentinelLines: []string{`SENTINEL no-loss m "no"`}}},
	} {
		for _, d := range all {
			if got := slices.Contains(d.ServerSettings(), Setting{"no-loss", "yes"}); got != want {
				t.Errorf("%+v: no-loss yes is %t", d, got)
			}
		}
	}
}

// Without the AOF, the save points are all the persistence that a server has.
func TestSavePointsStayWithoutAOF(t *testing.T) {
	for i, d := range []Deployment{{}, {Without: AOF}, {ExtraServerLines: []string{`APPENDONLY "no"`}}} {
		if dropped := strings.Contains(d.ServerConf(Process{}, Addr{}), "\nsave \"\"\n"); dropped != (i == 0) {
			t.Errorf("%+v: the save points are dropped: %t", d, dropped)
		}
	}
}
