package replication

import (
	"fmt"
	"testing"
	"time"
)

// newSiteMaster returns a master in zone 1, whose standby site is zone 3.
func newSiteMaster(t *testing.T, minReplicas int, mode string) *harness {
	w := newHarness(t, func(c *Config) { c.Zone, c.DisklessDelay, c.FlowControl, c.Output.Soft = 1, 0, "yes", mb })
	w.execNoLoss(fmt.Sprintf("LEAD 1 %[1]s 0 %[2]d 500 confirm me:1=%[1]s SITES %[3]s,3", w.noLoss.copyID, minReplicas, mode), "")
	return w
}

// Standbys join only for a switch, and only together, however many bytes are in flight.
func TestStandbyAdmission(t *testing.T) {
	for _, tc := range []struct {
		mode    string
		lags    [2]Offset // in steps of 100 ms
		members int
	}{{"async", [2]Offset{0, 0}, 1}, {"async", [2]Offset{1, 9}, 1}, {"switching", [2]Offset{1, 9}, 1}, {"switching", [2]Offset{1, 1}, 3}} {
		w := newSiteMaster(t, 0, tc.mode)
		standbys := []*Replica{w.online(7), w.online(8)}
		for range 20 {
			w.stream.Append(make([]byte, mb/4))
			for i, r := range standbys {
				r.copyID, r.peer.zone = fmt.Sprint(i), 3
				read(r, 1000)
				w.ackTo(r, w.stream.Offset()-tc.lags[i]*mb/4)
			}
			w.advance(100 * time.Millisecond)
			if w.Turn(w.now); tc.members == 1 && (w.Throttled() || !w.Alone()) {
				t.Fatalf("%+v: clients wait", tc)
			}
		}
		if len(w.noLoss.members) != tc.members {
			t.Errorf("%+v: %d members", tc, len(w.noLoss.members))
		}
	}
}

func TestStandbyYieldsItsFullSync(t *testing.T) {
	w := newSiteMaster(t, 1, "async")
	w.opt.Preempt = func() {}
	far := Peer{EOF: true, nextCopyID: "f", zone: 3}
	w.replica(7, "PSYNC ? -1", far)
	w.busy = true
	local := w.replica(8, "PSYNC ? -1", Peer{EOF: true, nextCopyID: "a", zone: 1})
	w.advance(time.Second)
	w.wantLog("Interrupting the full sync of the standby")
	standby := w.replica(7, "PSYNC ? -1", far)
	w.busy = false
	if w.Turn(w.now); local.sync == nil || standby.sync == local.sync {
		t.Error("the local replica did not get the next snapshot for itself")
	}
}
