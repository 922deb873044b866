package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const (
	progressInterval = 30 * time.Second
	// stopTimeout is how long an interrupted command may take to clean up.
	stopTimeout = 30 * time.Second
	// shownLines is how much of a failed test's output is printed. Its log file has all of it.
	shownLines = 300
)

// executor runs stages, and records their results.
type executor struct {
	options  options
	root     string
	ledger   *ledger
	revision revision

	building sync.Mutex       // held while make runs; guards built
	built    map[string]error // by target

	mu       sync.Mutex // guards the fields below
	out      io.Writer
	results  map[job]result // of this run
	excerpts map[job]string // of the failed tests' output
	timings  []timing
	errs     []error // of anything but a test
}

// timing is a row of the final table.
type timing struct {
	name    string
	elapsed time.Duration
	counts  counts
}

func newExecutor(o options, l *ledger, current revision, out io.Writer) (*executor, error) {
	root, err := os.Getwd()
	return &executor{
		options: o, root: root, ledger: l, revision: current, out: out,
		built: map[string]error{}, results: map[job]result{}, excerpts: map[job]string{},
	}, err
}

func (x *executor) printf(format string, args ...any) {
	x.mu.Lock()
	defer x.mu.Unlock()
	fmt.Fprintf(x.out, format, args...)
}

func (x *executor) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.errs = append(x.errs, err)
}

// runAll runs every stage, even if an earlier one has failed.
func (x *executor) runAll(ctx context.Context, all []work, t tier.Tier) {
	var background sync.WaitGroup
	previous := make(chan struct{}) // closed when the previous background stage has ended
	close(previous)
	for _, w := range all {
		if w.stage.quiet && len(w.jobs) > 0 {
			background.Wait()
		}
		if !w.stage.background {
			x.runStage(ctx, w, t)
			continue
		}
		turn, done := previous, make(chan struct{})
		previous = done
		background.Go(func() {
			defer close(done)
			<-turn
			x.runStage(ctx, w, t)
		})
	}
	background.Wait()
}

// runSlice gives each stage a limited time, so that the duration of CI does not depend on what a commit chooses.
// A test that takes longer, or outlasts the deadline, has no result, unless a subtest has already failed.
func (x *executor) runSlice(ctx context.Context, slice []work, limit time.Duration, deadline time.Time) {
	for _, w := range slice {
		if len(w.jobs) == 0 || ctx.Err() != nil {
			continue
		}
		w.stage.name += " (slice)"
		began := time.Now()
		end, bound := began.Add(limit), fmt.Sprint("within ", limit)
		if !deadline.IsZero() && deadline.Before(end) {
			end, bound = deadline, "before the deadline"
		}
		limited, cancel := context.WithDeadline(ctx, end)
		x.runStage(limited, w, tier.Full)
		cancel()
		for _, j := range w.jobs {
			if r, found := x.resultSince(j, began); found {
				x.printf("  %s: %s\n", r.Outcome, j)
			} else {
				x.printf("  no result %s: %s\n", bound, j)
			}
		}
	}
}

func (x *executor) runStage(ctx context.Context, w work, t tier.Tier) {
	if len(w.jobs) == 0 || ctx.Err() != nil {
		return
	}
	s := w.stage
	if _, err := exec.LookPath(s.program); s.program != "" && err != nil {
		for _, j := range w.jobs {
			x.record(result{job: j, Outcome: skipped, Omitted: []skip.Reason{{Kind: skip.KindMissing, Detail: s.program}}}, transcript{})
		}
		return
	}
	if err := x.prepare(ctx, s, t); err != nil {
		x.fail(fmt.Errorf("the stage %s did not run: %w", s.name, err))
		return
	}

	x.printf("=== %s: %d tests\n", s.name, len(w.jobs))
	began := time.Now()
	progress, stopProgress := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	reporting.Go(func() { x.reportProgress(progress, w, began) })
	if s.fuzz {
		for _, target := range w.jobs {
			x.runCommand(ctx, w.narrow(func(j job) bool { return j == target }), t)
		}
	} else {
		x.runCommand(ctx, w, t)
	}
	stopProgress()
	reporting.Wait()
	x.addTiming(s.name, began, x.count(w, began))
}

func (x *executor) addTiming(name string, began time.Time, c counts) {
	x.mu.Lock()
	defer x.mu.Unlock()
	row := timing{name, time.Since(began).Round(time.Second), c}
	x.timings = append(x.timings, row)
	fmt.Fprintf(x.out, "=== %s took %v\n", name, row.elapsed)
}

func (x *executor) reportProgress(ctx context.Context, w work, began time.Time) {
	ticks := time.NewTicker(progressInterval)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
			x.printf("[%s %v] %v, of %d\n", w.stage.name, time.Since(began).Round(time.Second), x.count(w, began), len(w.jobs))
		}
	}
}

// count counts the results that the jobs have had since a time.
func (x *executor) count(w work, since time.Time) counts {
	c := counts{}
	for _, j := range w.jobs {
		if r, found := x.resultSince(j, since); found {
			c[r.Outcome]++
		}
	}
	return c
}

func (x *executor) resultSince(j job, since time.Time) (r result, found bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r, found = x.results[j]
	return r, found && !r.Time.Before(since)
}

// prepare builds what a stage needs, once per run. In the quick tier, the tests build a binary of their own
// from the packages that they share with it, which takes seconds instead of minutes.
func (x *executor) prepare(ctx context.Context, s stage, t tier.Tier) error {
	if t == tier.Quick {
		return nil
	}
	targets := s.targets
	if s.binary {
		targets = append([]string{"build"}, targets...)
	}
	for _, target := range targets {
		if err := x.build(ctx, target); err != nil {
			return fmt.Errorf("make %s: %w", target, err)
		}
	}
	return nil
}

func (x *executor) build(ctx context.Context, target string) error {
	x.building.Lock()
	defer x.building.Unlock()
	if err, found := x.built[target]; found {
		return err
	}
	x.printf("=== make %s\n", target)
	began := time.Now()
	out, err := exec.CommandContext(ctx, cmp.Or(os.Getenv("MAKE"), "make"), "--silent", target).CombinedOutput()
	x.printf("%s", out)
	x.addTiming("make "+target, began, nil)
	x.built[target] = err
	return err
}

// runCommand runs the work's tests with one command.
func (x *executor) runCommand(ctx context.Context, w work, t tier.Tier) {
	hasFailed, interrupted := false, false
	c := newCollector(w, func(r result, output transcript) {
		if !interrupted { // an interruption is no result
			hasFailed = hasFailed || r.Outcome == failed
			x.record(r, output)
		}
	}, func(text string) { x.printf("%s", text) })
	checkInterruption := func() {
		if ctx.Err() != nil && !interrupted {
			c.endFailingTests()
			interrupted = true
		}
	}

	cmd := x.command(ctx, w, t)
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		if ctx.Err() == nil {
			x.fail(fmt.Errorf("the stage %s did not run: %w", w.stage.name, err))
		}
		return
	}
	for lines := bufio.NewReader(events); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		checkInterruption()
		c.add(line)
	}
	err = cmd.Wait()
	checkInterruption()
	c.end()
	if err != nil && !hasFailed && ctx.Err() == nil {
		x.fail(fmt.Errorf("the stage %s: %w", w.stage.name, err))
	}
}

// command returns the command that runs the work and prints its events.
func (x *executor) command(ctx context.Context, w work, t tier.Tier) *exec.Cmd {
	s := w.stage
	args, env := x.expand(s.args), x.expand(s.env)
	if s.binary && t > tier.Quick {
		args = append(args, "-binary="+filepath.Join(x.root, "vedette"))
	}
	argv := append([]string{cmp.Or(os.Getenv("GO"), "go")}, w.goArguments(args)...)
	if s.background {
		argv = append([]string{"nice", "-n", "19"}, argv...)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if s.prebuilt != nil {
		cmd.Dir = w.jobs[0].Package
	}
	// cgo is off, as in the release binary, unless the race detector needs it.
	cgo := "CGO_ENABLED=0"
	if s.build.race {
		cgo = "CGO_ENABLED=1"
	}
	env = append(env, cgo, tier.Variable+"="+s.testTier(t).String(), checkout.ResultsVariable+"="+x.ledger.dir)
	if s.build.arch != "" {
		env = append(env, "GOARCH="+s.build.arch)
	}
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	// The go command does not pass signals on to the tests, so they get a process group to receive them.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = stopTimeout
	return cmd
}

// expand replaces $ROOT with the repository's directory.
func (x *executor) expand(words []string) (expanded []string) {
	for _, word := range words {
		expanded = append(expanded, strings.ReplaceAll(word, "$ROOT", x.root))
	}
	return expanded
}

// goArguments returns the arguments of the go command. All stages with the default build have the same
// build flags, so that they share the build cache. PGO is off because it would recompile every package.
func (w work) goArguments(testArgs []string) []string {
	s := w.stage
	timeout := "-test.timeout=" + s.timeout.String()
	if s.prebuilt != nil {
		convert := []string{"tool", "test2json", "-t", "-p", modulePath + "/" + w.jobs[0].Package}
		return slices.Concat(convert, s.prebuilt, []string{"-test.v=test2json", timeout}, w.filter(), testArgs)
	}
	everyTest := []string{"-test.run=", "-test.skip=", "-test.short=false"} // whatever GOFLAGS says
	args := slices.Concat([]string{"test", "-json", "-pgo=off", "-vet=off", "-count=1", timeout}, everyTest, s.flags, w.filter())
	if s.fuzz {
		args = append(args, "-fuzz="+exactly([]string{w.jobs[0].Test}))
	}
	if s.build.race {
		args = append(args, "-race")
	}
	if s.build.tags != nil {
		args = append(args, "-tags="+strings.Join(s.build.tags, ","))
	}
	for _, dir := range w.packages() {
		args = append(args, "./"+dir)
	}
	return slices.Concat(args, []string{"-args"}, testArgs)
}

func (x *executor) record(r result, output transcript) {
	r.Revision = x.revision
	r.Time = time.Now()
	if err := x.ledger.record(r, output.whole); err != nil {
		x.fail(fmt.Errorf("record the result of %v: %w", r.job, err))
	}
	if r.Outcome == failed {
		lines := slices.Collect(strings.Lines(output.failures))
		if hidden := len(lines) - shownLines; hidden > 0 {
			lines = append([]string{fmt.Sprintf("[%d earlier lines are omitted; the whole output is in %s]\n", hidden, x.ledger.logPath(r))}, lines[hidden:]...)
		}
		x.printf("%s", strings.Join(lines, ""))
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if r.Outcome != failed && x.results[r.job].Outcome == failed {
		return // a pass in the slice does not make up for a failure in the same run
	}
	x.results[r.job] = r
	if r.Outcome == failed {
		x.excerpts[r.job] = excerpt(output.failures)
	}
}
