package replication

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/rope"
)

const mb = 1 << 20

// appendLarge appends one command of the given size in MB. All its pieces are the same megabyte.
func (w *harness) appendLarge(size int, megabyte []byte) {
	var b rope.Buffer
	for range size {
		b.Share(megabyte)
	}
	w.stream.AppendBuffer(&b, true)
}

// read consumes up to n bytes of a replica's output, as its socket would.
func read(r *Replica, n int) {
	for p := r.Next(); n > 0 && len(p) > 0; p = r.Next() {
		r.Advance(min(n, len(p)))
		n -= min(n, len(p))
	}
}

// A replica that makes progress on a command beyond the output limit stays connected and in sync for much
// longer than the ACK timeout, unless it is overtaken. One that stops leaves the in-sync set in bounded time.
func TestProgressOnLargeCommand(t *testing.T) {
	const size, never = 300, time.Duration(0)
	for name, c := range map[string]struct {
		readsMB          int           // it reads this much, at 50 MB/s
		syncTakes        time.Duration // then acknowledges after this time
		repeatsAck       bool
		removedBy, notBy time.Duration
	}{
		"slow link":               {size, time.Millisecond, false, never, time.Minute},
		"applies silently":        {size, 2 * time.Second, false, never, time.Minute},
		"slow disk":               {size, 20 * time.Second, true, never, time.Minute},
		"frozen before":           {0, never, false, 700 * time.Millisecond, 400 * time.Millisecond},
		"frozen while receiving":  {100, never, false, 2700 * time.Millisecond, 2 * time.Second},
		"frozen while applying":   {size, never, false, 11500 * time.Millisecond, 10 * time.Second},
		"disk hangs, replica not": {size, never, true, 45 * time.Second, 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			w := newActiveMaster(t, 0)
			w.stream.Activate()
			other, r := w.connectSyncedReplica(2, "aa"), w.connectSyncedReplica(3, "bb")
			w.proposedSet()
			w.commitProposal(1, 1)
			began, before := w.now, w.stream.Offset()
			w.appendLarge(size, make([]byte, mb))
			var received time.Time
			for readMB := 0; w.now.Sub(began) < 50*time.Second; w.advance(100 * time.Millisecond) {
				read(other, mb/2) // too slowly to overtake r
				switch {
				case readMB < c.readsMB:
					read(r, 5*mb+100)
					readMB, received = readMB+5, w.now
				case c.syncTakes != never && w.now.Sub(received) >= c.syncTakes:
					read(r, mb)
					read(other, 1<<30)
					w.ackTo(other, w.stream.Offset())
					w.ackTo(r, w.stream.Offset())
				case c.repeatsAck:
					w.ackTo(r, before)
				}
				if took := w.now.Sub(began); w.proposedSet() != "" {
					if took < c.notBy || took > c.removedBy || len(w.replicas) != 2 {
						t.Errorf("removed after %v, with %d replicas connected", took, len(w.replicas))
					}
					return
				}
			}
			if c.removedBy != never {
				t.Error("the replica is still in sync")
			}
		})
	}
}

// The backlog lets go of a huge command as soon as it needs only the end of it.
func TestBacklogReleasesLargeCommand(t *testing.T) {
	s := NewStream(mb, seqIDs())
	s.Activate()
	c, _ := s.Open(0)
	value := make([]byte, 16*mb)
	value[15*mb] = 7
	var b rope.Buffer
	b.Share(value)
	s.AppendBuffer(&b, true)
	if p := c.Next(); len(p) != len(value) || &p[0] != &value[0] {
		t.Fatal("the command was copied")
	}
	c.Advance(len(value))
	again, ok := s.Open(15 * mb)
	if !ok || again.Next()[0] != 7 || s.Memory() > 2*mb {
		t.Errorf("the backlog holds %d bytes from offset %d", s.Memory(), s.Start())
	}
}

// With flow control, a replica that reads at any steady rate is never dropped, and writers never wait long.
// A frozen replica delays them for at most the stall timeout, and is then dropped as before.
func TestFlowControl(t *testing.T) {
	const tick = 10 * time.Millisecond
	for name, c := range map[string]struct {
		setting       string
		noLoss        bool
		readKB        int           // per tick; writers offer 200 KB
		freezes       time.Duration // 0 means never
		dropped, wait bool
	}{
		"slow replica":         {"yes", false, 100, 0, false, true},
		"very slow replica":    {"yes", false, 5, 0, false, true},
		"fast replica":         {"yes", false, 300, 0, false, false},
		"freezes when lagging": {"yes", false, 100, 3 * time.Second, true, true},
		"auto, asynchronous":   {"auto", false, 100, 0, true, false},
		"auto, in sync":        {"auto", true, 100, 0, false, true},
		"off, no-loss":         {"no", true, 100, 0, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newHarness(t, nil)
			if c.noLoss {
				w = newActiveMaster(t, 0)
			}
			w.conf.FlowControl, w.conf.Output = c.setting, OutputLimit{Hard: 8 * mb, Soft: 4 * mb, SoftFor: time.Second}
			r, write := w.online(2), make([]byte, 10<<10)
			if c.noLoss {
				r.copyID = "aa"
				w.ackTo(r, w.stream.Offset())
				w.proposedSet()
				w.commitProposal(1, 1)
			}
			var longest, waited time.Duration
			for at := time.Duration(0); at < 6*time.Second && len(w.replicas) > 0; at += tick {
				if waited += tick; !w.Throttled() {
					waited = 0
				}
				for i := 0; i < 20 && !w.Throttled(); i++ {
					w.stream.Append(write)
				}
				if c.freezes == 0 || at < c.freezes {
					read(r, c.readKB<<10)
				}
				longest, w.now = max(longest, waited), w.now.Add(tick)
				w.Turn(w.now)
			}
			wrote, limit := int(w.stream.Offset()), 100*time.Millisecond
			if c.freezes != 0 {
				limit = flowStallTimeout
			}
			if dropped := len(w.replicas) == 0; dropped != c.dropped || longest > limit {
				t.Errorf("dropped: %v; longest wait: %v", dropped, longest)
			}
			if slowed := wrote < 600*200<<10; !c.dropped && (slowed != c.wait || wrote < 600*min(c.readKB, 200)<<10*9/10) {
				t.Errorf("writers got %d KB through", wrote>>10)
			}
		})
	}
}

// Some writes never wait, such as expirations. The output limit still bounds their memory.
func TestOutputLimitAppliesToUnthrottledWrites(t *testing.T) {
	w := newHarness(t, nil)
	w.conf.FlowControl, w.conf.Output = "yes", OutputLimit{Hard: 8 * mb}
	r, write := w.online(2), make([]byte, 200<<10)
	for len(w.replicas) > 0 {
		if r.Pending() > 2*w.conf.Output.Hard {
			t.Fatalf("the master keeps %d bytes for the replica", r.Pending())
		}
		w.stream.Append(write)
		read(r, 5<<10)
		w.now = w.now.Add(10 * time.Millisecond)
		w.Turn(w.now)
	}
}
