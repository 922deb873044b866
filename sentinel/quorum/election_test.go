package quorum

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// A crashed leader is replaced as soon as the followers detect the crash. The first to detect it must
// wait for the others, which deny votes while they still have a leader.
func TestElectionIsQuick(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		if percentile := b.measureElections(func(*testNode) {})[45]; percentile > 100*time.Millisecond {
			t.Errorf("90th percentile election time is %v", percentile)
		}
	})
}

func TestElectionAfterPartition(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		if percentile := b.measureElections(b.isolate)[45]; percentile > raftnode.MaxLeaderSilence+100*time.Millisecond {
			t.Errorf("90th percentile election time is %v", percentile)
		}
	})
}

func (b *testCluster) isolate(n *testNode) { b.net.Isolate(n.host.IP()) }

// A commit synchronizes the followers' last contact with the leader, so they time out simultaneously.
// They must not split the vote, which would cost another election timeout.
func TestElectionAfterCommit(t *testing.T) {
	simulate(t, 5, 3, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes {
			n.disk.SetDelay(5 * time.Millisecond)
		}
		took := b.measureElections(func(leader *testNode) {
			if _, err := leader.monitor(fmt.Sprint("m", time.Now().UnixMilli())); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond) // the followers are told of the commit
			b.isolate(leader)
		})
		if percentile := took[40]; percentile > raftnode.MaxLeaderSilence+raftnode.ElectionTimeout/2 {
			t.Errorf("80th percentile election time is %v", percentile)
		}
	})
}

// measureElections kills the leader 50 times, calling beforeKill each time, and returns the election
// times in ascending order.
func (b *testCluster) measureElections(beforeKill func(leader *testNode)) []time.Duration {
	b.startAll()
	b.announceAll()
	b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	for i, n := range b.nodes { // add realistic network latency
		for _, o := range b.nodes[i+1:] {
			b.net.Delay(n.host.IP(), o.host.IP(), 200*time.Microsecond, time.Millisecond)
			b.net.Delay(o.host.IP(), n.host.IP(), 200*time.Microsecond, time.Millisecond)
		}
	}
	isLeader := func(n *testNode) bool {
		if n.q == nil {
			return false
		}
		node, _ := n.q.raft.current()
		return node != nil && node.IsLeader()
	}
	var took []time.Duration
	for range 50 {
		b.await(5*time.Second, "a leader", func() bool { return slices.ContainsFunc(b.nodes, isLeader) })
		time.Sleep(3 * time.Second)
		old := b.nodes[slices.IndexFunc(b.nodes, isLeader)]
		beforeKill(old)
		old.kill()
		start := time.Now()
		b.await(5*time.Second, "another leader", func() bool { return slices.ContainsFunc(b.nodes, isLeader) })
		took = append(took, time.Since(start))
		b.net.HealAll()
		old.start()
		old.discover(b.nodes...)
		time.Sleep(time.Second)
	}
	slices.Sort(took)
	b.t.Log("least", took[0], "median", took[25], "p90", took[45], "most", took[49])
	return took
}
