// Runner runs a tier of the tests, and records the result of each test with its commit. The Makefile's test
// targets call it; docs/internals/testing.md describes them.
//
// stages.go lists what each tier runs. source.go finds the tests, plan.go decides which of them to run,
// execute.go and events.go run them, and results.go and report.go keep and print what happened.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

type options struct {
	tier    tier.Tier
	stages  []string       // if set, only these stages run, whatever their tier
	subject *regexp.Regexp // nil selects all tests
	resume  bool
	since   string
	slice   time.Duration // for each stage; 0 runs no slice
	// sliceDeadline ends the slice, but no stage of the tier itself. The zero time sets no limit.
	sliceDeadline time.Time
	strict        bool
	report        bool
	results       string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	o, err := parseFlags(os.Args[1:])
	if err == nil {
		err = run(ctx, o, stages(), os.Stdout)
	}
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (o options, err error) {
	flags := flag.NewFlagSet("runner", flag.ContinueOnError)
	tierName := flags.String("tier", "quick", "quick, ci or full")
	stages := flags.String("stages", "", "run only these stages, separated by commas")
	subject := flags.String("subject", "", "select the tests whose stage, package or name matches this regular expression, ignoring case")
	flags.BoolVar(&o.resume, "resume", false, "omit the tests that have passed on the current source")
	flags.StringVar(&o.since, "since", "", "with -resume, also omit those that have passed at this commit or a later one")
	flags.DurationVar(&o.slice, "slice", 0, "afterward, run a part of the full tier that the commit chooses, for at most this time per stage")
	deadline := flags.Int64("slice-deadline", 0, "end the slice at this Unix time, in seconds")
	flags.BoolVar(&o.strict, "strict", false, "fail if a dependency that can be installed is missing")
	flags.BoolVar(&o.report, "report", false, "run nothing, and print the recorded results")
	flags.StringVar(&o.results, "results", "bin/test-results", "directory of the results and logs")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if *deadline != 0 {
		o.sliceDeadline = time.Unix(*deadline, 0)
	}
	if *stages != "" {
		o.stages = strings.Split(*stages, ",")
	}
	if *subject != "" {
		if o.subject, err = regexp.Compile("(?i)" + *subject); err != nil {
			return o, fmt.Errorf("the subject is a regular expression: %w", err)
		}
	}
	if o.results, err = filepath.Abs(o.results); err != nil {
		return o, err
	}
	o.tier, err = tier.Parse(*tierName)
	return o, err
}

func run(ctx context.Context, o options, stages []stage, out io.Writer) error {
	packages, err := scanSource(os.DirFS("."))
	if err != nil {
		return err
	}
	if orphans := withoutTier(packages, stages); len(orphans) > 0 {
		return fmt.Errorf("these tests belong to no tier; add a stage to integration/internal/runner/stages.go:\n%s", strings.Join(orphans, "\n"))
	}
	selected, err := selectWork(packages, stages, o)
	if err != nil {
		return err
	}
	ledger, err := openLedger(o.results)
	if err != nil {
		return err
	}
	current := currentRevision()
	if o.report {
		printReport(out, selected, ledger.history(), current, o.subject != nil)
		return nil
	}
	trusted, err := revisionsSince(o.since, current)
	if err != nil {
		return err
	}

	x, err := newExecutor(o, ledger, current, out)
	if err != nil {
		return err
	}
	todo := selected
	if o.resume {
		todo = pendingWork(selected, ledger.history(), trusted, o.tier)
		x.printf("%d of %d tests are left to run at %s.\n", countJobs(todo), countJobs(selected), current)
	}
	x.runAll(ctx, todo, o.tier)
	if o.slice > 0 && ctx.Err() == nil {
		o.tier = tier.Full // the executor has its own copy
		full, err := selectWork(packages, stages, o)
		if err != nil {
			return err
		}
		x.runSlice(ctx, sliceOf(pendingWork(full, ledger.history(), trusted, tier.Full), current), o.slice, o.sliceDeadline)
	}
	return x.conclude(ctx, selected, trusted)
}
