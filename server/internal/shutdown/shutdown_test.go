package shutdown

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/looptest"
	"github.com/vedette-ha/vedette/server/internal/pauses"
)

// recorder is a Host that records the steps.
type recorder struct {
	steps     []string
	diskFails bool
}

func (*recorder) HasSentinels() bool           { return true }
func (*recorder) DisconnectMaster()            {}
func (*recorder) ResumeLink()                  {}
func (*recorder) ApplyActions()                {}
func (*recorder) WakeReplicas()                {}
func (r *recorder) NotifySentinels(string) int { r.steps = append(r.steps, "notify"); return 1 }
func (r *recorder) Persist(config.ShutdownOn) bool {
	r.steps = append(r.steps, "persist")
	return !r.diskFails
}
func (r *recorder) Exiting()  { r.steps = append(r.steps, "exit") }
func (r *recorder) Canceled() { r.steps = append(r.steps, "cancel") }

func TestSequence(t *testing.T) {
	const never = time.Minute
	for name, tc := range map[string]struct {
		opt       config.ShutdownOn
		ackAfter  time.Duration
		diskFails bool
		steps     string
		took      time.Duration
	}{
		"waits for the replica":        {0, time.Second, false, "persist exit", time.Second},
		"gives up at shutdown-timeout": {0, never, false, "persist exit", 10 * time.Second},
		"NOW":                          {config.ShutdownNow, never, false, "persist exit", 0},
		"stays up if the save fails":   {0, time.Second, true, "persist cancel", 12 * time.Second},
		"the sentinels do not respond": {config.ShutdownFailover, 0, false, "notify persist exit", handoverTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, log, h := looptest.New(t), zerolog.Nop(), &recorder{diskFails: tc.diskFails}
			repl, paused := replication.NewNode(replication.Config{}, replication.Options{}), pauses.New(l, func() {})
			repl.Monitor()
			repl.Stream().Activate()
			r, err := repl.Sync(replication.Caller{}, replication.Peer{}, looptest.Command(l, fmt.Sprint("PSYNC ", repl.Stream().ID(), " 1")).Args, l.Now())
			if err != nil {
				t.Fatal(err)
			}
			repl.Stream().Append([]byte("write"))
			l.After(tc.ackAfter, func() { _, _ = repl.Replconf(r, new(replication.Peer), looptest.Command(l, "ACK 5").Args, l.Now()) })
			s := New(h, config.New(), &log, l, repl, paused, nil)
			if s.Begin(tc.opt); paused.Any() != (tc.opt == 0) {
				t.Errorf("%s: paused is %t", name, paused.Any())
			}
			looptest.Run(l, 12*time.Second)
			if steps, took := strings.Join(h.steps, " "), l.Mono().Round(100*time.Millisecond); steps != tc.steps || took != tc.took {
				t.Errorf("%s: %s after %v, want %s after %v", name, steps, took, tc.steps, tc.took)
			}
			if l.Stopped == tc.diskFails || tc.diskFails && (paused.Any() || s.Pending()) {
				t.Errorf("%s: stopped %t, paused %t", name, l.Stopped, paused.Any())
			}
		})
	}
}
