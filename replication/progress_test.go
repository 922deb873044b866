package replication

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// newInSyncTrio returns a master whose in-sync set also has two replicas, and needs one of them.
func newInSyncTrio(t *testing.T) (w *harness, a, b *Replica) {
	w = newActiveMaster(t, 0)
	w.stream.Activate()
	a, b = w.connectSyncedReplica(2, "aa"), w.connectSyncedReplica(3, "bb")
	w.proposedSet()
	w.commitProposal(1, 1)
	return w, a, b
}

// write advances the clock by d, appends a command and returns the new offset.
func (w *harness) write(d time.Duration) Offset {
	w.now = w.now.Add(d)
	w.stream.AppendEffect(0, []byte("write"))
	return w.stream.Offset()
}

// However one replica's ACKs trickle in and its link is reopened, a write waits for it no longer than the ACK
// timeout before the master asks to remove it, and not much shorter.
func TestLaggingReplicaDelaysNoWriteBeyondTimeout(t *testing.T) {
	const step = 10 * time.Millisecond
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		w, fast, slow := newInSyncTrio(t)
		var unconfirmed []ackMark
		var oldest time.Duration
		for w.proposedSet() == "" {
			if oldest > w.noLoss.ackTimeout+2*step {
				t.Fatalf("seed %d: a write has waited for %v", seed, oldest)
			}
			unconfirmed = append(unconfirmed, ackMark{w.write(step), w.now})
			switch random.IntN(60) {
			case 0, 1:
				w.ackTo(slow, unconfirmed[random.IntN(len(unconfirmed))].offset)
			case 2:
				acked := slow.ackOffset
				slow = w.replica(3, fmt.Sprintf("PSYNC %s %d", w.stream.ID(), acked+1), slow.peer)
				w.ackTo(slow, acked)
			}
			w.ackTo(fast, w.stream.Offset())
			for oldest = 0; len(unconfirmed) > 0 && unconfirmed[0].offset <= w.Confirmed(); {
				unconfirmed = unconfirmed[1:]
			}
			if len(unconfirmed) > 0 {
				oldest = w.now.Sub(unconfirmed[0].at)
			}
		}
		if got := w.proposedSet(); got != "me aa" || oldest < w.noLoss.ackTimeout-3*step {
			t.Fatalf("seed %d: proposed %q after %v", seed, got, oldest)
		}
	}
}

// Replicas that are all far behind, but keep acknowledging, have not failed.
func TestOverloadedReplicasStayInSync(t *testing.T) {
	w, a, b := newInSyncTrio(t)
	var written []Offset
	for i := range 100 {
		written = append(written, w.write(100*time.Millisecond))
		w.ackTo(a, written[i/3])
		w.ackTo(b, written[i/3])
		w.Confirmed()
		if set, obstacle := w.proposedSet(), w.Obstacle(w.now); set != "" || obstacle != "" || w.now.Sub(w.ProgressAt(w.now)) > time.Second {
			t.Fatalf("after %d writes: proposed %q, obstacle %q, progress %v ago", i, set, obstacle, w.now.Sub(w.ProgressAt(w.now)))
		}
	}
}

// A replica that has left stays out for as long as its link loses many packets, unless it is needed.
func TestLossyReplicaStaysOut(t *testing.T) {
	for name, c := range map[string]struct {
		lossPercent       int
		healsAt, otherEnd time.Duration // when the loss ends, and the other replica's ACKs
		from, to          time.Duration // when it rejoins
	}{
		"little loss": {1, time.Hour, time.Hour, 0, time.Second},
		"heals":       {10, time.Minute, time.Hour, time.Minute, 75 * time.Second},
		"needed":      {10, time.Hour, time.Minute, time.Minute, 61 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			w, other, r := newInSyncTrio(t)
			random, left := rand.New(rand.NewPCG(1, 0)), w.now.Add(5*time.Second)
			var tcp TCPStats
			for at := -5 * time.Second; at <= c.to; at = w.now.Sub(left) {
				if at == 0 {
					w.Disconnected(r, w.now)
					w.proposedSet()
					w.commitProposal(2, 1)
					r, tcp = w.connectSyncedReplica(3, "bb"), TCPStats{}
				}
				if w.ackTo(r, w.write(100*time.Millisecond)); at < c.otherEnd {
					w.ackTo(other, w.stream.Offset())
				}
				for range 10 {
					if tcp.DeliveredBytes, tcp.Segments = tcp.DeliveredBytes+1, tcp.Segments+1; at < c.healsAt && random.IntN(100) < c.lossPercent {
						tcp.Retransmitted++
					}
				}
				if w.SampleTCP(r, tcp, w.now); w.proposedSet() != "" {
					if at < c.from {
						t.Errorf("proposed %q after %v", w.proposedSet(), at)
					}
					return
				}
			}
			t.Error("the replica is still out")
		})
	}
}

// A master that may continue alone keeps trying for a second copy, but ever less often.
func TestLossyLastReplicaBacksOff(t *testing.T) {
	w := newActiveMaster(t, 0)
	w.noLoss.losses = map[string]*linkLoss{"bb": {lossy: true}}
	r, joins := w.connectSyncedReplica(3, "bb"), 0
	for began := w.now; w.now.Sub(began) < time.Minute; {
		if w.ackTo(r, w.write(100*time.Millisecond)); w.proposedSet() == "" {
			continue
		}
		joins++
		w.commitProposal(2*joins, 0)
		w.Disconnected(r, w.now)
		w.write(time.Millisecond)
		w.proposedSet()
		w.commitProposal(2*joins+1, 0)
		r = w.connectSyncedReplica(3, "bb")
	}
	if joins < 3 || joins > 7 {
		t.Errorf("it joined %d times in a minute", joins)
	}
}

// On a slow link, a full socket accepts nothing for a long time although TCP delivers. Bytes that follow the
// large command are no progress, because the kernel of a frozen replica accepts them too.
func TestDeliveryIsProgressOnLargeCommand(t *testing.T) {
	w, other, r := newInSyncTrio(t)
	w.appendLarge(4, make([]byte, mb))
	tcp, began := TCPStats{QueuedBytes: 4 * mb}, w.now
	for w.proposedSet() == "" && w.now.Sub(began) < time.Minute {
		w.write(100 * time.Millisecond)
		read(other, 1<<10) // too slowly to overtake r
		read(r, 8*mb)
		tcp.DeliveredBytes, tcp.QueuedBytes = tcp.DeliveredBytes+mb/10, max(0, tcp.QueuedBytes-mb/10)
		w.SampleTCP(r, tcp, w.now)
	}
	if took := w.now.Sub(began); took < 4*time.Second || took > 5*time.Second {
		t.Errorf("removed after %v, although the transfer took 4s", took)
	}
}

func TestBackoffEndsAfterQuietPeriod(t *testing.T) {
	for _, patience := range []time.Duration{500 * time.Millisecond, 50 * time.Millisecond} {
		k, now := masterState{ackTimeout: patience, backoffs: map[string]*backoff{}}, time.Now()
		// The time until the next relapse and the resulting delay, in multiples of the patience.
		for _, c := range [][2]time.Duration{{0, 2}, {10, 4}, {10, 8}, {10, 16}, {20, 32}, {40, 64}, {80, 120}, {241, 2}} {
			now = now.Add(c[0] * patience)
			if k.backOff("aa", now); k.backoffs["aa"].delay != c[1]*patience {
				t.Errorf("after %v: delay %v, want %v", c[0]*patience, k.backoffs["aa"].delay, c[1]*patience)
			}
		}
	}
}

// A stall of the master neither starts nor ends its rejection of commands.
func TestStallDoesNotChangeObstacle(t *testing.T) {
	for _, silence := range []time.Duration{time.Second, 2 * time.Second} {
		w, _, _ := newInSyncTrio(t)
		w.write(0)
		w.advance(silence)
		before := w.Obstacle(w.now) != ""
		w.now = w.now.Add(3 * time.Second)
		during := w.Obstacle(w.now) != ""
		w.Turn(w.now)
		if after := w.Obstacle(w.now) != ""; before != (silence > time.Second) || during != before || after != before {
			t.Errorf("silent for %v: rejecting %v, %v and %v", silence, before, during, after)
		}
	}
}

// A master that stalls in every iteration still removes a dead replica, but not one that merely takes as long
// for each command.
func TestRepeatedStallsExcuseNoDeadReplica(t *testing.T) {
	for _, stall := range []time.Duration{stallThreshold, time.Second, 3 * time.Second} {
		w, live, dead := newInSyncTrio(t)
		var written []Offset
		for i := range 20 {
			written = append(written, w.write(stall))
			w.ackTo(live, written[max(i-2, 0)])
			if i < 10 {
				w.ackTo(dead, written[max(i-2, 0)])
			}
			if set := w.proposedSet(); i < 10 && set != "" || i >= 16 && set != "me aa" {
				t.Fatalf("after %d stalls of %v: proposed %q", i+1, stall, set)
			}
		}
	}
}

// Whatever the sizes of the commands and the speed of a replica's link, a write that the other replica has waits for
// a bounded time. A replica that the set needs stays, and causes no rejection.
func TestOvertakenMemberIsExcusedForABoundedTime(t *testing.T) {
	const step, limit = 10 * time.Millisecond, 1550 * time.Millisecond
	megabyte := make([]byte, mb)
	for seed := range uint64(100) {
		random, needed := rand.New(rand.NewPCG(seed, 1)), seed%4 == 0
		w, fast, slow := newInSyncTrio(t)
		if w.conf.Output = (OutputLimit{}); needed {
			w.noLoss.minReplicas = 2
		}
		var unacked []ackMark
		for i, size, rate := 0, 1<<random.IntN(9), 12_500<<random.IntN(8); i < 1000 && w.proposedSet() == ""; i++ {
			if i == 0 || random.IntN(30) == 0 {
				w.appendLarge(size, megabyte)
			}
			unacked = append(unacked, ackMark{w.write(step), w.now})
			read(fast, 1<<30)
			w.ackTo(fast, w.stream.Offset())
			for read(slow, rate); len(unacked) > 0 && unacked[0].offset <= slow.cursor.pos; unacked = unacked[1:] {
				w.ackTo(slow, unacked[0].offset)
			}
			if w.Confirmed(); w.Obstacle(w.now) != "" || !needed && len(unacked) > 0 && w.now.Sub(unacked[0].at) > limit {
				t.Fatalf("seed %d: a write has waited for %v; obstacle %q", seed, w.now.Sub(unacked[0].at), w.Obstacle(w.now))
			}
		}
		if got := w.proposedSet(); got != "" && (needed || got != "me aa") {
			t.Errorf("seed %d: proposed %q", seed, got)
		}
	}
}

func TestRepeatedStallsExcuseNoOvertakenReplica(t *testing.T) {
	w, fast, slow := newInSyncTrio(t)
	var written []Offset
	for i := 0; w.proposedSet() != "me aa"; i++ {
		if i > 20 {
			t.Fatal("the replica is still in sync")
		}
		written = append(written, w.write(stallThreshold))
		w.ackTo(fast, written[i])
		w.ackTo(slow, written[i/3])
	}
}
