package quorum

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// awaitCommit proposes through n until it has applied the entry, and returns how long that took.
func (b *testCluster) awaitCommit(n *testNode, limit time.Duration) time.Duration {
	b.t.Helper()
	start := time.Now()
	b.await(limit, "committed", func() bool {
		_, _ = n.monitor("new") // the proposal may be committed despite an error
		return slices.Contains(n.names(), "new")
	})
	return time.Since(start)
}

// An election succeeds even if all disks become slow when the leader dies. In half of the cases their
// latencies differ.
func TestElectionOnSlowDisks(t *testing.T) {
	for _, write := range []time.Duration{400 * time.Millisecond, 2 * time.Second, 8 * time.Second} {
		for seed := range 8 {
			t.Run(fmt.Sprint(write, " ", seed), func(t *testing.T) {
				simulate(t, 3+seed&2, 2, func(t *testing.T, b *testCluster) {
					b.formAll()
					time.Sleep(3 * time.Second)
					r, old, survivor := rand.New(rand.NewPCG(uint64(seed), uint64(write))), b.leader(), b.follower()
					for _, n := range b.nodes {
						n.disk.SetDelay(write >> (seed & 1 * r.IntN(6)))
					}
					if seed&4 != 0 {
						// Drop packets, so that followers cannot detect the crash from refused
						// connections.
						b.net.Isolate(old.host.IP())
					}
					old.kill()
					t.Logf("%.1f writes", float64(b.awaitCommit(survivor, 60*write))/float64(write))
				})
			})
		}
	}
}

// A commit takes the latency of one disk write, and a leader keeps its role if its disk is no slower
// than the followers'.
func TestLeaderAndFollowersWriteInParallel(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formAll()
		time.Sleep(3 * time.Second)
		const write = 1500 * time.Millisecond
		for _, n := range b.nodes {
			n.disk.SetDelay(write)
		}
		leader := b.leader()
		term := leader.q.Status().Term
		if took := b.awaitCommit(leader, time.Minute); took != write || leader.q.Status().Term != term {
			t.Errorf("the commit took %v: %+v", took, leader.q.Status())
		}
	})
}

// The leader crashes before writing an entry that the followers have already stored. All sentinels must
// end up with that entry.
func TestLeaderCrashesBeforeItsWrite(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formAll()
		time.Sleep(3 * time.Second)
		old, follower := b.leader(), b.follower()
		old.disk.SetDelay(time.Minute)
		go func() { _, _ = old.monitor("early") }()
		time.Sleep(100 * time.Millisecond)
		if slices.Contains(follower.names(), "early") {
			t.Error("applied before it was committed")
		}
		old.kill()
		old.disk.SetDelay(0)
		old.start()
		b.awaitCommit(old, 10*time.Second)
		b.settle(b.nodes...)
		for _, n := range b.nodes {
			if !slices.Equal(n.names(), []string{"early", "first", "m", "new"}) {
				t.Errorf("%d has %v", n.n, n.names())
			}
		}
	})
}

// With a longer election timeout, a round trip may exceed the default lease and RPC timeout.
func TestConfiguredElectionTimeout(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formAll()
		time.Sleep(3 * time.Second)
		for _, n := range b.nodes {
			n.q.SetElectionTimeout(10 * time.Second)
			for _, to := range b.nodes {
				b.net.Delay(n.host.IP(), to.host.IP(), 600*time.Millisecond, 0)
			}
		}
		time.Sleep(time.Second)
		b.awaitCommit(b.nodes[0], 5*time.Minute)
		term := b.nodes[0].q.Status().Term
		time.Sleep(20 * time.Second)
		if st := b.nodes[0].q.Status(); st.Term != term || st.Leader == "" {
			t.Errorf("the leader of term %d did not last: %+v", term, st)
		}
	})
}
