package peers

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A replica that catches up replays the hello messages in its master's backlog. Those of a former member may be
// signed with a retired secret, and do not show that the sentinel still runs.
func TestOnlyARunningSentinelIsReportedAsRejected(t *testing.T) {
	const second = time.Second
	for _, c := range []struct {
		name     string
		pauses   []time.Duration // before each hello message
		reported bool
	}{
		{"one message", []time.Duration{0}, false},
		{"a replay", slices.Repeat([]time.Duration{time.Millisecond}, 300), false},
		{"two replicas restart", []time.Duration{0, 0, 3 * second, 0}, false},
		{"a rolling restart", []time.Duration{0, 0, 10 * second, 0, 10 * second, 0, 10 * second, 0}, false},
		{"a running sentinel", []time.Duration{0, 2 * second, 2 * second, 2 * second}, true},
		{"a running sentinel pauses", []time.Duration{0, 2 * second, 2 * second, 2 * second, 30 * second}, true},
		{"a replay after it has stopped", []time.Duration{0, 2 * second, 2 * second, 2 * second, 2 * rejectedPeerTTL, 0}, false},
		{"replays do not prolong the report", []time.Duration{0, 2 * second, 2 * second, 2 * second, 50 * second, 50 * second}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := newTestTable(t)
				installKeys(t, table, "00")
				var published []string
				changed := false
				table.cfg.Changed = func() { changed = true }
				for _, pause := range c.pauses {
					time.Sleep(pause)
					if at, _ := table.Heard(idOf("d"), "d:1", "text", "0"); at != "" {
						t.Fatalf("a message with the wrong code yielded the address %s", at)
					}
					if changed {
						published, changed = table.Summary().Rejected, false
					}
				}
				rejected := table.Summary().Rejected
				if reported := slices.Equal(rejected, []string{"d:1"}); reported != c.reported {
					t.Errorf("rejected: %v", rejected)
				}
				if c.reported && !slices.Equal(published, rejected) {
					t.Error("the table did not announce the change")
				}
				if table.otherSecretsLocked() != 1 {
					t.Error("bootstrap would not wait for the sender")
				}
			})
		})
	}
}

func TestARejectedHandshakeIsReportedImmediately(t *testing.T) {
	table := newTestTable(t)
	installKeys(t, table, "00")
	if table.acceptsHandshake(handshakeOf("d", 3)) {
		t.Fatal("an unauthenticated handshake was accepted")
	}
	if rejected := table.Summary().Rejected; !slices.Equal(rejected, []string{"d:1"}) {
		t.Errorf("rejected: %v", rejected)
	}
}
