package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLaggingOutsider(t *testing.T) {
	for _, setting := range []string{"auto", "no", "yes"} {
		w := newRetainer(t)
		w.conf.FlowControl = setting
		w.execNoLoss(fmt.Sprintf("LEAD 1 %[1]s 0 0 500 confirm me:1=%[1]s", w.noLoss.copyID), "")
		r, throttled := w.online(7), false
		for range 40 {
			if throttled = throttled || w.Throttled(); !w.Throttled() {
				w.stream.Append(make([]byte, mb))
			}
			read(r, 1000)
			w.ackTo(r, r.cursor.pos)
			w.advance(100 * time.Millisecond)
			if w.runJobs(); len(w.replicas) == 0 {
				t.Fatalf("%s: the replica was disconnected", setting)
			}
		}
		reported := strings.Contains(string(w.AppendInfo(nil, w.now)), "repl_throttled_by:10.0.0.2:7")
		if want := setting == "yes"; throttled != want || reported != want || !want && w.stream.Memory() > 8*mb {
			t.Errorf("%s: throttled %v, reported %v, with %d bytes in memory", setting, throttled, reported, w.stream.Memory())
		}
		if len(w.AwaitedReplicas()) > 0 {
			t.Errorf("%s: operations wait for the replica", setting)
		}
	}
}

func TestFullSyncsOfAnOutsiderBackOff(t *testing.T) {
	w := newActiveMaster(t, 0)
	w.conf.Output, w.conf.DisklessDelay = OutputLimit{Hard: mb}, 0
	overrun := func() {
		w.stream.Append(make([]byte, 2*mb))
		w.Turn(w.now)
	}
	wantDelay := func(want time.Duration) {
		t.Helper()
		for began := w.now; ; w.advance(time.Second) {
			if r, err := w.Sync(Caller{Addr: "10.0.0.2:1"}, Peer{Port: 7}, splitArgs("PSYNC ? -1"), w.now); err == nil {
				if w.Disconnected(r, w.now); w.now.Sub(began) != want {
					t.Fatalf("the full sync waited for %v, want %v", w.now.Sub(began), want)
				}
				return
			}
		}
	}
	for _, seconds := range []time.Duration{0, 10, 20, 40, 80, 160, 300, 300} {
		w.online(7)
		overrun()
		wantDelay(seconds * time.Second)
	}
	w.online(7)
	w.advance(time.Second) // it has caught up
	overrun()
	wantDelay(0)
	w.online(7)
	overrun()
	w.noLoss.minReplicas = 1 // writes need it
	wantDelay(0)
}
