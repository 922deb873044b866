package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// This file prints the end of a run, and decides whether it has passed.

type counts map[outcome]int

func (c counts) String() string {
	return fmt.Sprintf("%d passed, %d failed, %d skipped", c[passed], c[failed], c[skipped])
}

// maxListed is how many tests a list names.
const maxListed = 20

// conclude prints the summary, and returns an error unless every selected job has a good result, from this
// run or from one that it has resumed.
func (x *executor) conclude(ctx context.Context, selected []work, trusted revisions) error {
	results, h := maps.Clone(x.results), x.ledger.history()
	var notRun []string
	for _, w := range selected {
		for _, j := range w.jobs {
			if _, ran := results[j]; ran {
				continue
			}
			if r, settled := h.settled(j, trusted, w.stage.testTier(x.options.tier)); settled && x.options.resume {
				results[j] = r
			} else {
				notRun = append(notRun, j.String())
			}
		}
	}
	sorted := slices.SortedFunc(maps.Values(results), func(a, b result) int { return strings.Compare(a.String(), b.String()) })

	printTimings(x.out, x.timings)
	printOmissions(x.out, sorted)
	total := counts{}
	var failures, flaky []string
	for _, r := range sorted {
		total[r.Outcome]++
		if r.Outcome == failed {
			failures = append(failures, fmt.Sprintf("%s\n%s    log: %s", r.job, x.excerpts[r.job], x.ledger.logPath(r)))
		} else if h.hasFailedAt(r.job, r.Revision) {
			flaky = append(flaky, r.String())
		}
	}
	printList(x.out, "Passed, but failed earlier on the same source:", flaky)
	printList(x.out, "Not run:", notRun)
	printList(x.out, "Failed:", failures)
	fmt.Fprintf(x.out, "\nTier %s, with results from %s:\n%v\n", x.options.tier, describeRevisions(sorted), total)

	errs := x.errs
	if ctx.Err() != nil {
		errs = append(errs, errors.New("interrupted"))
	}
	if len(failures)+len(notRun) > 0 {
		errs = append(errs, fmt.Errorf("%d failed, and %d did not run", len(failures), len(notRun)))
	}
	if missing := installableDependencies(sorted); x.options.strict && len(missing) > 0 {
		errs = append(errs, fmt.Errorf("dependencies are missing; add them to .ci/install: %s", strings.Join(missing, ", ")))
	}
	return errors.Join(errs...)
}

func (h history) hasFailedAt(j job, rev revision) bool {
	_, found := h.last(j, func(r result) bool { return r.Outcome == failed && r.Revision == rev })
	return found && rev != unknownRevision
}

func printTimings(out io.Writer, timings []timing) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table)
	for _, row := range timings {
		tests := ""
		if row.counts != nil {
			tests = row.counts.String()
		}
		fmt.Fprintf(table, "%s\t%v\t%s\n", row.name, row.elapsed, tests)
	}
	table.Flush()
}

// printOmissions lists each reason for which tests were skipped, wholly or in part.
func printOmissions(out io.Writer, results []result) {
	tests := map[string][]string{} // by reason
	for _, r := range results {
		for _, reason := range r.Omitted {
			text := fmt.Sprintf("%s: %s", reason.Kind, reason.Detail)
			tests[text] = append(tests[text], r.Test)
		}
	}
	if len(tests) > 0 {
		fmt.Fprintln(out, "\nSkipped, wholly or in part:")
	}
	for _, reason := range slices.Sorted(maps.Keys(tests)) {
		names := slices.Compact(slices.Sorted(slices.Values(tests[reason])))
		if len(names) > 2 {
			names = []string{plural.Count(len(names), "test")}
		}
		fmt.Fprintf(out, "  %s (%s)\n", reason, strings.Join(names, ", "))
	}
}

// installableDependencies returns the missing dependencies, except the recordings, which no package provides.
func installableDependencies(results []result) (missing []string) {
	for _, r := range results {
		for _, reason := range r.Omitted {
			if reason.Kind == skip.KindMissing && reason.Detail != redistest.Recordings && !slices.Contains(missing, reason.Detail) {
				missing = append(missing, reason.Detail)
			}
		}
	}
	return missing
}

func printList(out io.Writer, title string, items []string) {
	if len(items) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s\n", title)
	for _, item := range items[:min(len(items), maxListed)] {
		fmt.Fprintf(out, "  %s\n", item)
	}
	if len(items) > maxListed {
		fmt.Fprintf(out, "  and %d more\n", len(items)-maxListed)
	}
}

// describeRevisions names the revisions of the results, with counts if there are several.
func describeRevisions(results []result) string {
	n := map[revision]int{}
	var order []revision
	for _, r := range slices.SortedStableFunc(slices.Values(results), func(a, b result) int { return b.Time.Compare(a.Time) }) {
		if n[r.Revision] == 0 {
			order = append(order, r.Revision)
		}
		n[r.Revision]++
	}
	switch len(order) {
	case 0:
		return "no commit"
	case 1:
		return string(order[0])
	}
	var parts []string
	for _, rev := range order {
		parts = append(parts, fmt.Sprintf("%s (%d)", rev, n[rev]))
	}
	return strings.Join(parts, ", ")
}

// excerpt returns the lines of a failed test's output that most likely say why, for the summary. The output of
// later stages buries them.
func excerpt(output string) string {
	const (
		lineCount = 10
		lineWidth = 300
	)
	if output == "" {
		return "      its package did not build, or its process failed outside any test\n"
	}
	// The logs of the test's processes and hosts follow the reason.
	if at := processLogs.FindStringIndex(output); at != nil {
		output = output[:at[0]]
	}
	lines := slices.Collect(strings.Lines(output))
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "panic: ") }); i >= 0 {
		lines = lines[i:min(i+lineCount, len(lines))]
	}
	var text strings.Builder
	for _, line := range lines[max(len(lines)-lineCount, 0):] {
		fmt.Fprintf(&text, "      %.*s\n", lineWidth, strings.TrimSpace(line))
	}
	return text.String()
}

var processLogs = regexp.MustCompile(`(?m)^.*: (the journal|output) of `)
