package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// state is what the recorded results say about a job.
type state string

const (
	statePassed  state = "passed"
	statePartial state = "passed in part"
	stateFailed  state = "FAILED"
	stateSkipped state = "skipped"
	stateNotRun  state = "never run"
)

// standing is a job's state, and the evidence for it.
type standing struct {
	state  state
	result result // unset if the test has never run
	note   string
}

// decisive returns the result that says most about a job: its newest complete run or failure on the current
// source, or else on any commit. Abandoned edits and incomplete runs count only if there is no such result.
func (h history) decisive(j job, t tier.Tier, current revision) (r result, found bool) {
	isVerdict := func(r result) bool { return r.Outcome == failed || r.satisfies(t) }
	for _, match := range []func(result) bool{
		func(r result) bool { return isVerdict(r) && r.Revision == current },
		func(r result) bool { return isVerdict(r) && r.Revision.isCommit() },
		isVerdict,
		func(r result) bool { return r.Outcome == passed || !r.omits(skip.KindTier) },
	} {
		if r, found := h.last(j, match); found {
			return r, true
		}
	}
	return result{}, false
}

func (h history) standingOf(j job, t tier.Tier, current revision) standing {
	r, found := h.decisive(j, t, current)
	note := r.omissions()
	switch {
	case !found:
		return standing{state: stateNotRun}
	case r.Outcome == failed:
		newest := h[j][len(h[j])-1]
		if newest.Outcome == skipped && newest.Revision != r.Revision && r.Revision != current && !newest.omits(skip.KindTier) {
			return standing{stateSkipped, newest, newest.omissions() + "; failed at " + string(r.Revision)}
		}
		if pass, found := h.last(j, func(r result) bool { return r.Outcome == passed && r.satisfies(t) }); found {
			return standing{stateFailed, r, "last passed at " + string(pass.Revision)}
		}
		return standing{stateFailed, r, "has never passed"}
	case r.Outcome == skipped:
		return standing{stateSkipped, r, note}
	case !r.satisfies(t), r.omits(skip.KindUnsupported):
		return standing{statePartial, r, note}
	case h.hasFailedAt(j, r.Revision):
		return standing{statePassed, r, "failed earlier on the same source"}
	}
	return standing{state: statePassed, result: r}
}

func (r result) omissions() string {
	var reasons []string
	for _, reason := range r.Omitted {
		reasons = append(reasons, fmt.Sprintf("%s: %s", reason.Kind, reason.Detail))
	}
	return strings.Join(reasons, "; ")
}

func (r result) omits(kind skip.Kind) bool {
	return slices.ContainsFunc(r.Omitted, func(reason skip.Reason) bool { return reason.Kind == kind })
}

// printReport prints which test last passed on which commit. Unless eachTest is set, the tests of a package
// that have the same standing share a line.
func printReport(out io.Writer, selected []work, h history, current revision, eachTest bool) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "STAGE\tPACKAGE\tTEST\tSTATE\tCOMMIT\tDATE\tNOTE")
	total, atCurrent := map[state]int{}, 0
	for _, w := range selected {
		var rows []reportRow
		for _, j := range w.jobs {
			s := h.standingOf(j, w.stage.testTier(tier.Full), current)
			total[s.state]++
			if s.state == statePassed && s.result.Revision == current {
				atCurrent++
			}
			i := slices.IndexFunc(rows, func(row reportRow) bool { return row.canInclude(j, s) })
			if i < 0 || eachTest {
				rows = append(rows, reportRow{first: j, standing: s, count: 1})
			} else {
				rows[i].count++
			}
		}
		for _, row := range rows {
			fmt.Fprintf(table, "%s\t%v\n", w.stage.name, row)
		}
	}
	table.Flush()
	fmt.Fprintf(out, "\n%d passed (%d of them at the current %s), %d passed in part, %d failed, %d skipped, %d never run\n",
		total[statePassed], atCurrent, current, total[statePartial], total[stateFailed], total[stateSkipped], total[stateNotRun])
}

// reportRow is one test, or several of one package.
type reportRow struct {
	first job
	standing
	count int
}

func (row reportRow) canInclude(j job, s standing) bool {
	sameStanding := row.state == s.state && row.result.Revision == s.result.Revision && row.note == s.note
	return row.first.Package == j.Package && sameStanding && s.state != stateFailed
}

func (row reportRow) String() string {
	test, date := row.first.Test, "-"
	if row.count > 1 {
		test = fmt.Sprint(row.count, " tests")
	}
	if row.state != stateNotRun {
		date = row.result.Time.Format(time.DateOnly)
	}
	commit := cmp.Or(string(row.result.Revision), "-")
	return strings.Join([]string{row.first.Package, test, string(row.state), commit, date, row.note}, "\t")
}
