package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// enterModule makes a new module the working directory. Each package has one file of tests.
func enterModule(t *testing.T, packages map[string]string) {
	t.Chdir(t.TempDir())
	write(t, "go.mod", "module "+modulePath+"\ngo 1.27\n")
	for dir, tests := range packages {
		write(t, dir+"/x_test.go", "package p\nimport (\"os\"; \"testing\")\nvar _ = os.Exit\n"+tests)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// runModule runs the tests of the working directory in one stage, as a new process of the runner would.
func runModule(t *testing.T, o options) (output string, h history, err error) {
	t.Helper()
	o.results = "results"
	var out strings.Builder
	err = run(t.Context(), o, []stage{{name: "all", packages: (*sourcePackage).isInMainModule, timeout: hang.Timeout, slice: 1}}, &out)
	l, openErr := openLedger(o.results)
	if openErr != nil {
		t.Fatal(openErr)
	}
	return out.String(), l.history(), err
}

func TestOutcomes(t *testing.T) {
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -skip=TestFails/bad") // must have no effect
	enterModule(t, map[string]string{
		"plain": `
			func TestPasses(t *testing.T) { t.Log("the log of a passing test") }
			func TestFails(t *testing.T) {
				t.Run("bad", func(t *testing.T) { t.Error("the log of a failing test") })
				t.Run("good", func(t *testing.T) { t.Log("the log of a passing test") })
			}
			func TestExplains(t *testing.T) { t.Skip("omitted (missing dependency): jq") }
			func TestSkips(t *testing.T) { t.Skip("needs -some-flag") }
			func TestSubtestSkips(t *testing.T) {
				t.Log("omitted (higher tier): full")
				t.Run("x", func(t *testing.T) { t.SkipNow() })
			}
			func FuzzRejects(f *testing.F) { f.Add(1); f.Fuzz(func(t *testing.T, _ int) { t.Skip() }) }`,
		"crash": `
			func TestWaits(t *testing.T) { t.Parallel() }
			func TestCrashes(t *testing.T) { os.Exit(3) }
			func TestLater(t *testing.T) {}`,
		"broken": `func TestX(t *testing.T) { undefined() }`,
		"early":  `func TestMain(*testing.M) {}; func TestX(t *testing.T) {}`,
		"late":   `func TestMain(m *testing.M) { m.Run(); os.Exit(1) }; func TestX(t *testing.T) {}`,
	})
	out, h, err := runModule(t, options{})
	if err == nil {
		t.Error("the run has passed")
	}
	for name, want := range map[string]outcome{
		"plain TestPasses": passed, "plain TestFails": failed, "plain TestExplains": skipped, "plain TestSkips": failed,
		"plain TestSubtestSkips": failed, "plain FuzzRejects": passed,
		"crash TestWaits": "", "crash TestCrashes": failed, "crash TestLater": "",
		"broken TestX": failed, "early TestX": failed, "late TestX": failed,
	} {
		dir, test, _ := strings.Cut(name, " ")
		if r, _ := h.last(job{Package: dir, Test: test}, func(result) bool { return true }); r.Outcome != want {
			t.Errorf("%s: got %q, want %q", name, r.Outcome, want)
		}
	}
	if r, found := h.last(job{Package: "late", Test: "TestX"}, func(r result) bool { return r.Outcome == passed }); found {
		t.Errorf("a test of a failed package has a pass: %v", r)
	}
	for _, want := range []string{
		"the log of a failing test", "undefined: undefined", "TestSkips has skipped without a reason", "missing dependency: jq (TestExplains)",
		"Not run:\n  crash TestWaits\n  crash TestLater\n", "=== all took ", "\n2 passed, 7 failed, 1 skipped\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q", want)
		}
	}
	if t.Failed() || strings.Contains(out, "the log of a passing test") {
		t.Errorf("the output:\n%s", out)
	}
}

func TestStrictRunNeedsItsDependencies(t *testing.T) {
	enterModule(t, map[string]string{"p": `
		func TestProgram(t *testing.T) { t.Log("omitted (missing dependency): jq") }
		func TestRecordings(t *testing.T) { t.Skip("omitted (missing dependency): ../shared/facts/recorded") }`})
	if out, _, err := runModule(t, options{}); err != nil || !strings.Contains(out, "../shared/facts/recorded (TestRecordings)") {
		t.Errorf("got %v:\n%s", err, out)
	}
	if _, _, err := runModule(t, options{strict: true}); err == nil || !strings.HasSuffix(err.Error(), ".ci/install: jq") {
		t.Errorf("a strict run: %v", err)
	}
}

// commitAll commits the working directory, and returns the new revision.
func commitAll(t *testing.T) string {
	t.Helper()
	skip.WithoutProgram(t, "git")
	const script = "git init -q; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm test"
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(currentRevision())
}

func TestResumeAndReport(t *testing.T) {
	enterModule(t, map[string]string{"p": `
		func TestPasses(t *testing.T) {}
		func TestNeedsFix(t *testing.T) { if _, err := os.Stat("fix"); err != nil { t.Fatal(err) } }
		func TestSlow(t *testing.T) { if os.Getenv("VEDETTE_TEST_TIER") != "full" { t.Skip("omitted (higher tier): full") } }`})
	step := func(o options, passes bool, want ...string) {
		t.Helper()
		out, _, err := runModule(t, o)
		for _, text := range want {
			if (err == nil) != passes || !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				t.Fatalf("want %q, got %v:\n%s", text, err, out)
			}
		}
	}
	first := commitAll(t)
	step(options{}, false, "1 passed, 1 failed, 1 skipped")
	step(options{report: true}, true, "TestPasses passed "+first, "TestNeedsFix FAILED "+first, "TestSlow never run")
	step(options{tier: tier.Full, resume: true}, false, "2 of 3 tests are left", "2 passed, 1 failed, 0 skipped")

	write(t, "p/fix", "")
	if current := string(currentRevision()); !strings.HasPrefix(current, first+"+") {
		t.Errorf("with a new file, the revision is %s", current)
	}
	second := commitAll(t)
	step(options{tier: tier.Full, resume: true, since: first}, true, "1 of 3 tests are left", "Tier full, with results from "+second+" (1), "+first+" (2): 3 passed")
	step(options{report: true}, true, "TestNeedsFix passed "+second, "2 tests passed "+first, "3 passed (1 of them at the current "+second)
	step(options{tier: tier.Full, resume: true}, true, "2 of 3 tests are left", "Tier full, with results from "+second+": 3 passed")

	if _, _, err := runModule(t, options{resume: true, since: "nonsense"}); err == nil {
		t.Error("an unknown commit was accepted")
	}
}

// The slice fails the run like any other test, but running out of its time does not.
func TestSlice(t *testing.T) {
	enterModule(t, map[string]string{"p": `
		func TestQuick(t *testing.T) {}
		func TestFull(t *testing.T) {
			if os.Getenv("VEDETTE_TEST_TIER") != "full" { t.Skip("omitted (higher tier): full") }
			t.Fail()
		}`})
	commitAll(t)
	cases := []struct {
		name      string
		limit     time.Duration
		deadline  time.Time
		want      string
		wantError bool
	}{
		{name: "without time", limit: time.Nanosecond, want: "no result within 1ns: p TestFull"},
		{name: "with time", limit: hang.Timeout, want: "failed: p TestFull", wantError: true},
		{name: "after the deadline", limit: hang.Timeout, deadline: time.Now(), want: "no result before the deadline: p TestFull"},
		{name: "before the deadline", limit: hang.Timeout, deadline: time.Now().Add(time.Hour), want: "failed: p TestFull", wantError: true},
	}
	for _, c := range cases {
		out, _, err := runModule(t, options{tier: tier.CI, slice: c.limit, sliceDeadline: c.deadline})
		if (err != nil) != c.wantError || !strings.Contains(out, c.want) {
			t.Errorf("%s: %v:\n%s", c.name, err, out)
		}
		if !c.wantError && !strings.Contains(out, "1 passed, 0 failed") {
			t.Errorf("%s: the tier's own test has not passed:\n%s", c.name, out)
		}
	}
}

// The slice may choose a test that has just failed. That is no retry.
func TestSliceDoesNotHideFailure(t *testing.T) {
	enterModule(t, map[string]string{"p": `
		func TestFlaky(t *testing.T) { if os.Getenv("VEDETTE_TEST_TIER") != "full" { t.Error("the first failure") } }`})
	commitAll(t)
	if out, _, err := runModule(t, options{tier: tier.CI, slice: hang.Timeout}); err == nil || !strings.Contains(out, "Failed:\n  p TestFlaky") {
		t.Errorf("got %v:\n%s", err, out)
	}
}

// cancelingWriter cancels a context when it receives a text.
type cancelingWriter struct {
	text   string
	cancel func()
}

func (w cancelingWriter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), w.text) {
		w.cancel()
	}
	return len(b), nil
}

// A subtest's failure counts although the time ends before its test. One that the interruption causes does not.
func TestInterruptionKeepsEarlierFailure(t *testing.T) {
	enterModule(t, nil)
	const script = `#!/bin/sh
		event() { echo '{"Package":"` + modulePath + `/p","Action":"'$1'","Test":"'$2'"}'; }
		trap 'event fail TestLate/x; event fail TestLate; exit 1' INT
		event run TestLate; event run TestEarly; event fail TestEarly/x
		echo time is up
		while :; do sleep 0.1; done`
	if err := os.WriteFile("go", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GO", "./go")
	l, err := openLedger("results")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	x, err := newExecutor(options{}, l, "now", cancelingWriter{"time is up", cancel})
	if err != nil {
		t.Fatal(err)
	}
	early, late := job{Package: "p", Test: "TestEarly"}, job{Package: "p", Test: "TestLate"}
	x.runCommand(ctx, work{jobs: []job{early, late}}, tier.Full)
	if x.results[early].Outcome != failed || len(x.results) != 1 {
		t.Errorf("the results are %v, want only a failure of %v", x.results, early)
	}
}

func TestExcerptShowsAPanic(t *testing.T) {
	if got := excerpt("--- FAIL: TestX\npanic: boom\n" + strings.Repeat("a frame\n", 50)); !strings.HasPrefix(got, "      panic: boom\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestTornLineLosesOneResult(t *testing.T) {
	dir := t.TempDir()
	whole := result{job: job{Package: "p", Test: "TestA"}, Outcome: passed}
	write(t, dir+"/results.jsonl", string(whole.line())+`{"Package":"p","Te`)
	l, err := openLedger(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.record(result{job: job{Package: "p", Test: "TestB"}, Outcome: passed}, ""); err != nil {
		t.Fatal(err)
	}
	if l, err = openLedger(dir); err != nil || len(l.history()) != 2 {
		t.Errorf("got %v, %v; want two results", l.history(), err)
	}
}
