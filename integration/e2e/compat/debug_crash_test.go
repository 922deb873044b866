package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// DEBUG RESTART saves and restarts the server. DEBUG CRASH-AND-RECOVER restarts it from the last save.
// The other crash subcommands exit with stack traces in the log.
func TestDebugCrashes(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t, "--save", "3600 1000")
	expectDisconnect := func(args ...string) {
		t.Helper()
		if r, err := harness.Query(p, args...); err == nil {
			t.Fatalf("%q: unexpected reply %q", args, r.Raw)
		}
	}
	checkOnlyA := func() {
		t.Helper()
		p.WaitReady()
		if r, err := harness.Query(p, "MGET", "a", "b"); err != nil || r.Raw != "*2\r\n$1\r\n1\r\n$-1\r\n" {
			t.Errorf("%q, %v, want a and not b", r.Raw, err)
		}
		if r, err := harness.Query(p, "INFO", "server"); err != nil || !strings.Contains(r.Text, fmt.Sprintf("process_id:%d\r\n", p.PID())) {
			t.Errorf("the PID changed or the server is down: %v", err)
		}
	}
	if _, err := harness.Query(p, "SET", "a", "1"); err != nil {
		t.Fatal(err)
	}
	expectDisconnect("DEBUG", "RESTART")
	checkOnlyA()
	if _, err := harness.Query(p, "SET", "b", "2"); err != nil {
		t.Fatal(err)
	}
	expectDisconnect("DEBUG", "CRASH-AND-RECOVER", "10")
	checkOnlyA()
	for _, how := range []string{"SEGFAULT", "PANIC", "ASSERT", "OOM"} {
		p := harness.StartVedette(t)
		p.MayCrash = true
		if r, err := harness.Query(p, "DEBUG", how); err == nil {
			t.Fatalf("DEBUG %s: unexpected reply %q", how, r.Raw)
		}
		select {
		case <-p.Done():
		case <-time.After(harness.WaitTimeout):
			t.Fatalf("the server survived DEBUG %s", how)
		}
		if p.State().Success() || !strings.Contains(harness.CrashReport(p.Out.String()), "goroutine ") {
			t.Errorf("after DEBUG %s: %v, and in the log\n%s", how, p.State(), p.Out)
		}
	}
}
