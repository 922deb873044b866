package main

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

const modulePath = "github.com/vedette-ha/vedette"

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// A collector turns the events of one command into a result for each job. It does no I/O.
type collector struct {
	variant string
	// finished receives each result, without revision and time, and the test's output.
	finished func(r result, output transcript)
	// say receives the output that belongs to no test, such as compiler errors and each package's verdict.
	say func(text string)

	packages map[string]*packageRun // by directory
}

type packageRun struct {
	jobs      []job
	tests     map[string]*testRun // top-level tests that have started
	output    strings.Builder
	hasFailed bool // one of its tests
	hasEnded  bool
}

// testRun is a top-level test with its subtests.
type testRun struct {
	output      []event
	omitted     []skip.Reason
	explained   map[string]bool // the tests and subtests that have logged a reason
	succeeded   map[string]bool // those that have passed, or skipped with a reason
	unexplained bool            // one has skipped without a reason
	hasFailed   bool            // one has failed
	waiting     bool            // in t.Parallel
	hasEnded    bool
}

func newCollector(w work, finished func(result, transcript), say func(string)) *collector {
	c := &collector{variant: w.stage.variant, finished: finished, say: say, packages: map[string]*packageRun{}}
	for _, j := range w.jobs {
		if c.packages[j.Package] == nil {
			c.packages[j.Package] = &packageRun{tests: map[string]*testRun{}}
		}
		c.packages[j.Package].jobs = append(c.packages[j.Package].jobs, j)
	}
	return c
}

func (c *collector) add(line []byte) {
	var e event
	if json.Unmarshal(line, &e) != nil {
		c.say(string(line))
		return
	}
	dir := "."
	if e.Package != modulePath {
		dir = strings.TrimPrefix(e.Package, modulePath+"/")
	}
	switch p := c.packages[dir]; {
	case p == nil:
		c.say(e.Output)
	case e.Test != "":
		c.addToTest(dir, e)
	case e.Action == "output":
		if e.Output != "PASS\n" {
			p.output.WriteString(e.Output)
		}
	case e.Action == "pass", e.Action == "fail", e.Action == "skip":
		c.endPackage(p, e.Action == "fail")
	}
}

func (c *collector) addToTest(dir string, e event) {
	p := c.packages[dir]
	name, _, isSubtest := strings.Cut(e.Test, "/")
	t := p.tests[name]
	if t == nil {
		t = &testRun{explained: map[string]bool{}, succeeded: map[string]bool{}}
		p.tests[name] = t
	}
	t.add(e, isSubtest)
	outcome, isResult := map[string]outcome{"pass": passed, "fail": failed, "skip": skipped}[e.Action]
	if isSubtest || !isResult {
		return
	}
	if t.unexplained {
		outcome = failed
	}
	t.hasEnded = true
	p.hasFailed = p.hasFailed || outcome == failed
	c.finished(result{job: job{c.variant, dir, name}, Outcome: outcome, Seconds: e.Elapsed, Omitted: t.omitted}, t.transcript())
	t.output = nil
}

func (t *testRun) add(e event, isSubtest bool) {
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output = append(t.output, e)
		}
		if reason, found := skip.Parse(e.Output); found {
			t.explained[e.Test] = true
			if !slices.Contains(t.omitted, reason) {
				t.omitted = append(t.omitted, reason)
			}
		}
	case "pause", "cont":
		t.waiting = e.Action == "pause" && !isSubtest
	case "skip":
		rejectsInput := isSubtest && strings.HasPrefix(e.Test, "Fuzz")
		if t.explained[e.Test] || rejectsInput {
			t.succeeded[e.Test] = true
		} else {
			t.unexplained = true
			t.fail(e.Test, "has skipped without a reason; use package internal/testsupport/skip or tier")
		}
	case "pass":
		t.succeeded[e.Test] = true
	case "fail":
		t.hasFailed = true
	}
}

// transcript is the output of a test.
type transcript struct {
	whole    string
	failures string // without that of the subtests that have passed or were skipped
}

func (t *testRun) transcript() transcript {
	var whole, failures strings.Builder
	for _, e := range t.output {
		whole.WriteString(e.Output)
		if !t.succeeded[e.Test] {
			failures.WriteString(e.Output)
		}
	}
	return transcript{whole.String(), failures.String()}
}

// fail adds a line that says why the test counts as failed.
func (t *testRun) fail(test, reason string) {
	t.output = append(t.output, event{Output: "--- FAIL: " + test + " " + reason + "\n"})
}

// endPackage fails the jobs that lack a result because of a crash, a timeout or an early exit. If a test is
// to blame, those that had not begun get no result. If none is, nothing that the package reported counts.
func (c *collector) endPackage(p *packageRun, hasFailed bool) {
	p.hasEnded = true
	c.say(p.output.String())
	for _, j := range p.jobs {
		if t := p.tests[j.Test]; t != nil && !t.hasEnded && !t.waiting {
			t.hasEnded = true
			p.hasFailed = true
			t.fail(j.Test, "was running when its process ended")
			c.finished(result{job: j, Outcome: failed}, t.transcript())
		}
	}
	if p.hasFailed {
		return
	}
	for _, j := range p.jobs {
		if t := p.tests[j.Test]; hasFailed || t == nil || !t.hasEnded {
			c.finished(result{job: j, Outcome: failed, Retracts: t != nil}, transcript{})
		}
	}
}

// endFailingTests fails the running tests of which a subtest has failed. It is called on an interruption.
func (c *collector) endFailingTests() {
	for _, p := range c.packages {
		for _, j := range p.jobs {
			if t := p.tests[j.Test]; t != nil && !t.hasEnded && (t.hasFailed || t.unexplained) {
				t.hasEnded = true
				c.finished(result{job: j, Outcome: failed}, t.transcript())
			}
		}
	}
}

// end is called when the command has exited.
func (c *collector) end() {
	for _, p := range c.packages {
		if !p.hasEnded {
			c.endPackage(p, true)
		}
	}
}
