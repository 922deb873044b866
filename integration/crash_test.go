package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// DEBUG RESTART saves and restarts the server. DEBUG CRASH-AND-RECOVER restarts it from the last save.
// The other crash subcommands exit with stack traces in the log.
func TestDebugCrashes(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--save", "3600 1000")
	expectDisconnect := func(args ...string) {
		t.Helper()
		if r, err := query(p, args...); err == nil {
			t.Fatalf("%q: unexpected reply %q", args, r.raw)
		}
	}
	checkOnlyA := func() {
		t.Helper()
		p.waitReady()
		if r, err := query(p, "MGET", "a", "b"); err != nil || r.raw != "*2\r\n$1\r\n1\r\n$-1\r\n" {
			t.Errorf("%q, %v, want a and not b", r.raw, err)
		}
		if r, err := query(p, "INFO", "server"); err != nil || !strings.Contains(r.text, fmt.Sprintf("process_id:%d\r\n", p.PID())) {
			t.Errorf("the PID changed or the server is down: %v", err)
		}
	}
	if _, err := query(p, "SET", "a", "1"); err != nil {
		t.Fatal(err)
	}
	expectDisconnect("DEBUG", "RESTART")
	checkOnlyA()
	if _, err := query(p, "SET", "b", "2"); err != nil {
		t.Fatal(err)
	}
	expectDisconnect("DEBUG", "CRASH-AND-RECOVER", "10")
	checkOnlyA()
	for _, how := range []string{"SEGFAULT", "PANIC", "ASSERT", "OOM"} {
		p := startVedette(t)
		if r, err := query(p, "DEBUG", how); err == nil {
			t.Fatalf("DEBUG %s: unexpected reply %q", how, r.raw)
		}
		select {
		case <-p.Done():
		case <-time.After(waitTimeout):
			t.Fatalf("the server survived DEBUG %s", how)
		}
		if p.State().Success() || !strings.Contains(p.out.String(), "goroutine ") {
			t.Errorf("after DEBUG %s: %v, and in the log\n%s", how, p.State(), p.out)
		}
	}
}
