package systemd

import (
	"os"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// Keep-alives are sent while the event loop runs, and stop when it stalls, so that systemd kills the
// process.
func TestWatchdogTracksEventLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p heartbeat
		messages := make(chan string, 100)
		end := startWatchdog(&p, 20*time.Second, func(s string) { messages <- s })
		defer end()
		runFor := func(d time.Duration, running bool) (sent []string) {
			for until := time.Now().Add(d); time.Now().Before(until); time.Sleep(time.Second) {
				if running {
					p.beat()
				}
			}
			synctest.Wait()
			for len(messages) > 0 {
				sent = append(sent, <-messages)
			}
			return sent
		}
		const more = "EXTEND_TIMEOUT_USEC=60000000"
		if got := runFor(11*time.Second, true); !slices.Equal(got, []string{more, more}) {
			t.Errorf("while loading: %q", got)
		}
		p.ready.Store(true)
		if got := runFor(10*time.Second, true); !slices.Equal(got, []string{"WATCHDOG=1", "WATCHDOG=1"}) {
			t.Errorf("while serving: %q", got)
		}
		runFor(5*time.Second, false) // drain the keep-alive for the last iteration
		if got := runFor(time.Minute, false); len(got) > 0 {
			t.Errorf("while the event loop is stalled: %q", got)
		}
	})
}

func TestWatchdogPeriod(t *testing.T) {
	for _, tt := range []struct {
		usec, pid string
		want      time.Duration
	}{
		{"", "", 0}, {"x", "", 0}, {"-1", "", 0},
		{"30000000", "", 30 * time.Second},
		{"30000000", strconv.Itoa(os.Getpid()), 30 * time.Second},
		{"30000000", "1", 0},
	} {
		t.Setenv("WATCHDOG_USEC", tt.usec)
		t.Setenv("WATCHDOG_PID", tt.pid)
		if got := watchdogPeriod(); got != tt.want {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}
