package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// formThree starts three sentinels and waits until they have settled as one cluster.
func (b *testCluster) formThree() {
	b.t.Helper()
	b.startAll()
	b.announceAll()
	b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	b.settle(b.nodes...)
}

// follower returns any running sentinel other than the leader.
func (b *testCluster) follower() *testNode {
	for _, n := range b.nodes {
		if n.q != nil && !n.q.Status().Leading {
			return n
		}
	}
	return nil
}

// With 1 ms of network latency, a command proposed on any sentinel is applied on all within 20 ms.
func TestCommitPropagatesQuickly(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		for _, x := range b.nodes {
			for _, y := range b.nodes {
				b.net.Delay(x.host.IP(), y.host.IP(), time.Millisecond, 0)
			}
		}
		b.formThree()
		time.Sleep(time.Second)
		for i, via := range []*testNode{b.leader(), b.follower()} {
			name := fmt.Sprintf("m%d", i)
			start := time.Now()
			if r, err := via.monitor(name); err != nil || !r.OK() {
				t.Fatalf("MONITOR: %+v, %v", r, err)
			}
			b.await(time.Second, "everywhere", func() bool {
				for _, n := range b.nodes {
					n.mu.Lock()
					_, ok := n.learnedAt[name]
					n.mu.Unlock()
					if !ok {
						return false
					}
				}
				return true
			})
			for _, n := range b.nodes {
				n.mu.Lock()
				learned := n.learnedAt[name]
				n.mu.Unlock()
				if d := learned.Sub(start); d > 20*time.Millisecond {
					t.Errorf("proposed on sentinel %d, applied on %d after %v", via.n, n.n, d)
				}
			}
		}
	})
}

// A follower with a slow disk learns of a commit as soon as it has stored the entry, without waiting
// for commitTimeout.
func TestSlowFollowerLearnsCommitPromptly(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		time.Sleep(time.Second)
		slow := b.follower()
		slow.disk.SetDelay(30 * time.Millisecond)
		start := time.Now()
		if _, err := b.leader().monitor("x"); err != nil {
			t.Fatal(err)
		}
		b.await(time.Second, "learned", func() bool { return slices.Contains(slow.names(), "x") })
		if d := time.Since(start); d < 30*time.Millisecond || d > 60*time.Millisecond {
			t.Errorf("the follower learned of the commit after %v", d)
		}
	})
}

// An idle sentinel reports a slow disk for as long as it is slow, and no longer.
func TestSlowDiskIsMeasuredAgain(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		slow := b.follower()
		slow.disk.SetDelay(raftstore.SlowWrite)
		for _, name := range []string{"x", "y", "z"} {
			if _, err := b.leader().monitor(name); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if time.Sleep(2 * progressSaveDelay); slow.q.SlowWrites() < raftstore.SlowWrite {
			t.Fatal("the slow disk is not reported")
		}
		slow.disk.SetDelay(0)
		b.await(2*slowRecheckInterval, "the end of the report", func() bool { return slow.q.SlowWrites() == 0 })
		writes := slow.q.StoreHealth().Writes
		if time.Sleep(10 * slowRecheckInterval); slow.q.StoreHealth().Writes != writes {
			t.Error("an idle sentinel writes to a healthy disk")
		}
	})
}

// A sentinel reads its own write as soon as Propose returns.
func TestProposerReadsItsWrite(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.follower()
		if _, err := n.monitor("mine"); err != nil {
			t.Fatal(err)
		}
		if got := n.names(); !slices.Contains(got, "mine") {
			t.Errorf("masters here: %v", got)
		}
	})
}

// A retried proposal is applied once and returns its original result.
func TestRepeatedProposal(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		c := failover.Command{ID: "same", At: time.Now(), Body: failover.Claim{
			Name: "m", Addr: failover.Addr{Host: "10.0.1.1", Port: 6379}, Claimant: b.nodes[0].id,
		}}
		first, err := b.nodes[0].q.Propose(t.Context(), c)
		if err != nil || !first.OK() {
			t.Fatalf("claim: %+v, %v", first, err)
		}
		second, err := b.nodes[1].q.Propose(t.Context(), c)
		if err != nil || second.Epoch != first.Epoch || !second.OK() {
			t.Errorf("retry: %+v, %v; want %+v", second, err, first)
		}
	})
}

// Without a majority, proposals fail within two seconds and reads keep working. Proposals succeed again
// once the majority is back.
func TestNoQuorum(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		b.nodes[1].kill()
		b.nodes[2].kill()
		time.Sleep(time.Second)
		n := b.nodes[0]
		start := time.Now()
		_, err := n.monitor("x")
		if !errors.Is(err, ErrNoQuorum) {
			t.Errorf("err = %v, want ErrNoQuorum", err)
		}
		if d := time.Since(start); d > 2*time.Second {
			t.Errorf("the proposal took %v to fail", d)
		}
		if got := n.names(); !slices.Equal(got, []string{"m"}) {
			t.Errorf("masters: %v", got)
		}
		if _, err := n.q.Ask(t.Context(), "renew", nil); !errors.Is(err, ErrNoQuorum) {
			t.Errorf("Ask: %v, want ErrNoQuorum", err)
		}
		b.nodes[1].start()
		b.await(5*time.Second, "a leader again", func() bool { return b.leader() != nil })
		if r, err := n.monitor("y"); err != nil || !r.OK() {
			t.Errorf("after regaining quorum: %+v, %v", r, err)
		}
	})
}

// A leader crash blocks commits for less than two seconds.
func TestLeaderDies(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.follower()
		b.leader().kill()
		start := time.Now()
		for {
			if _, err := n.monitor("after"); err == nil {
				break
			}
		}
		if d := time.Since(start); d > 2*time.Second {
			t.Errorf("no commit for %v", d)
		}
	})
}

// All sentinels observe a leader change immediately.
func TestLeaderChangeIsObservedImmediately(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		var observed [3]atomic.Bool
		for i, n := range b.nodes {
			n.logHook = func(_ zerolog.Level, message string) {
				if strings.Contains(message, "Raft leader") {
					observed[i].Store(message == "the sentinels elected a Raft leader")
				}
			}
		}
		b.formThree()
		for range 5 {
			time.Sleep(time.Second)
			for i := range observed {
				observed[i].Store(false)
			}
			old := b.leader()
			if err := old.q.HandOver(""); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond) // wait for the new leader's first heartbeat
			for i, n := range b.nodes {
				if leader := n.q.Status().Leader; leader == "" || leader == old.id || !observed[i].Load() {
					t.Errorf("%s: leader is %q, observed: %v", n.id, leader, observed[i].Load())
				}
			}
		}
	})
}

// A partitioned leader steps down within its lease. The majority keeps committing, and the old leader
// catches up after the partition heals.
func TestLeaderPartitioned(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		old := b.leader()
		for _, n := range b.nodes {
			if n != old {
				b.net.Cut(old.host.IP(), n.host.IP())
			}
		}
		time.Sleep(raftnode.LeaderLease + 150*time.Millisecond)
		if old.q.Status().Leading {
			t.Error("still leading after its lease")
		}
		n := b.follower()
		if n == old {
			n = b.nodes[(old.n)%3]
		}
		b.await(3*time.Second, "a commit by the majority", func() bool {
			_, err := n.monitor("meanwhile")
			return err == nil
		})
		b.net.HealAll()
		b.await(5*time.Second, "learned", func() bool { return slices.Contains(old.names(), "meanwhile") })
	})
}

// A leader with a hung disk gives up leadership, although it could still send heartbeats.
func TestStalledLeaderStepsDown(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		old := b.leader()
		old.disk.SetDelay(time.Minute)
		go func() { _, _ = old.monitor("stuck") }() // a write that hangs
		b.await(4*time.Second, "another leader", func() bool {
			n := b.leader()
			return n != nil && n != old || b.nodes[old.n%3].q.Status().Leading
		})
		old.disk.SetDelay(0)
	})
}

// A member that returns after a long outage catches up immediately, without waiting for the Raft
// library's backoff of up to ten seconds.
func TestReturnAfterLongAbsence(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		away := b.follower()
		away.kill()
		if r, err := b.leader().monitor("missed"); err != nil || !r.OK() {
			t.Fatalf("MONITOR: %+v, %v", r, err)
		}
		time.Sleep(3 * time.Minute) // let the backoff reach its maximum
		away.start()
		start := time.Now()
		b.await(3*time.Second, "caught up", func() bool { return slices.Contains(away.names(), "missed") })
		t.Logf("caught up after %v", time.Since(start))
	})
}

// Acknowledged commands survive kill -9 of all sentinels at any time, even with slow disks. The
// restored state is marked as Replayed.
func TestAcknowledgedSurvivesCrash(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		for _, n := range b.nodes {
			n.disk.SetDelay(10 * time.Millisecond)
		}
		var acked []string
		for round := range 6 {
			stopAt := time.Now().Add(time.Duration(100+37*round) * time.Millisecond)
			ctx, cancel := context.WithDeadline(t.Context(), stopAt)
			for i := 0; ctx.Err() == nil; i++ {
				name := fmt.Sprintf("r%d-%d", round, i)
				_, err := b.nodes[i%3].q.Propose(ctx, failover.Command{At: time.Now(), Body: failover.Monitor{
					Name: name, Addr: failover.Addr{Host: "10.0.1.9", Port: 6379}, Settings: failover.DefaultSettings(2),
				}})
				if err == nil {
					acked = append(acked, name)
				}
				if i > 5000 {
					t.Fatalf("proposals keep failing immediately: %v", err)
				}
			}
			cancel()
			b.stopAll()
			for _, n := range b.nodes {
				n.commits = nil
			}
			b.startAll()
			b.announceAll()
			b.await(10*time.Second, "back", func() bool { return formed(b.nodes...) })
			for _, n := range b.nodes {
				n.awaitReplay()
				names := n.names()
				for _, want := range acked {
					if !slices.Contains(names, want) {
						t.Fatalf("round %d, sentinel %d lost %s; it has %v", round, n.n, want, names)
					}
				}
			}
		}
		if len(acked) < 10 {
			t.Errorf("only %d acknowledged", len(acked))
		}
	})
}

// A sentinel that announced a new master does not revert to the old one when it crashes and restarts
// without a quorum.
func TestSwitchSurvivesCrash(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		old, next := failover.Addr{Host: "10.0.1.1", Port: 6379}, failover.Addr{Host: "10.0.1.2", Port: 6379}
		r, err := b.follower().q.Propose(t.Context(), failover.Command{At: time.Now(), Body: failover.Adopt{
			Name: "m", Old: old, Addr: next, ConfigEpoch: 1, Why: "redirect",
		}})
		if err != nil || !r.OK() {
			t.Fatalf("%+v, %v", r, err)
		}
		for i := range 20 { // keep the Raft log busy
			if _, err := b.nodes[i%3].monitor(fmt.Sprintf("m%d", i)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait() // let the background save of the local state run, without advancing time
		b.stopAll()
		for _, n := range b.nodes {
			n.start()
			if m := n.q.local.State().Master("m"); m == nil || m.Addr != next {
				t.Errorf("sentinel %d starts with %+v", n.n, m)
			}
		}
	})
}

// Every sentinel delivers the same commits, in Raft log order and without gaps.
func TestCommitsAreOrdered(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		for i := range 30 {
			if _, err := b.nodes[i%3].monitor(fmt.Sprintf("m%d", i)); err != nil {
				t.Fatal(err)
			}
		}
		b.settle(b.nodes...)
		var want []string
		for _, n := range b.nodes {
			var got []string
			var last uint64
			for _, c := range n.delivered() {
				m, ok := c.Command.Body.(failover.Monitor)
				if !ok || c.Index == 0 {
					continue
				}
				if c.Index <= last {
					t.Fatalf("index %d after %d", c.Index, last)
				}
				last = c.Index
				got = append(got, m.Name)
			}
			if want == nil {
				want = got
			}
			if len(got) != 30 || !slices.Equal(got, want) {
				t.Errorf("%d saw %d: %v", n.n, len(got), got)
			}
		}
	})
}

// Ask reaches the Raft leader from every sentinel, including the leader itself.
func TestAskLeader(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		for _, n := range b.nodes {
			got, err := n.q.Ask(t.Context(), "renew", []byte("m"))
			if err != nil || string(got) != "renew m" {
				t.Errorf("%d: %q, %v", n.n, got, err)
			}
		}
		if err := b.leader().q.Verify(t.Context()); err != nil {
			t.Errorf("Verify at the leader: %v", err)
		}
		if err := b.follower().q.Verify(t.Context()); err == nil {
			t.Error("Verify at a follower succeeded")
		}
	})
}

// A follower catches up from a snapshot if the leader has compacted the entries it needs.
func TestFollowerFarBehind(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		away := b.follower()
		away.kill()
		leader := b.leader()
		for i := range 400 {
			if _, err := leader.monitor(fmt.Sprintf("m%d", i%300)); err != nil {
				t.Fatal(err)
			}
		}
		node, _ := leader.q.raft.current()
		if err := node.Snapshot(); err != nil {
			t.Fatal(err)
		}
		if first, _ := leader.q.store.Logs.FirstIndex(); first < 100 {
			t.Fatalf("the log still starts at %d", first)
		}
		away.start()
		b.await(5*time.Second, "caught up", func() bool { return len(away.names()) == 301 })
	})
}
