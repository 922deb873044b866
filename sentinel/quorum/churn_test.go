package quorum

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// partition isolates the given sentinels from the rest and heals earlier partitions.
func (b *testCluster) partition(some ...*testNode) {
	for _, x := range b.nodes {
		for _, y := range b.nodes {
			if slices.Contains(some, x) != slices.Contains(some, y) {
				b.net.Cut(x.host.IP(), y.host.IP())
			}
		}
	}
	for _, x := range b.nodes {
		for _, y := range b.nodes {
			if slices.Contains(some, x) == slices.Contains(some, y) {
				b.net.Heal(x.host.IP(), y.host.IP())
			}
		}
	}
}

// formAll starts all sentinels, and returns the ID of their cluster.
func (b *testCluster) formAll() string {
	b.t.Helper()
	b.startAll()
	b.runFor(5 * time.Second)
	if reason := b.checkCommits("first"); reason != "" {
		b.t.Fatal(reason)
	}
	b.settle(b.nodes...)
	return b.nodes[0].q.Status().Cluster
}

// wantConverged heals all partitions and checks that all sentinels converge on the same state in the
// given cluster ("" for any).
func (b *testCluster) wantConverged(cluster string) {
	b.t.Helper()
	b.net.HealAll()
	b.runFor(20 * time.Second)
	b.await(time.Second, "united", func() bool { return formed(b.nodes...) })
	if reason := b.checkCommits("last"); reason != "" {
		b.t.Fatal(reason)
	}
	b.settle(b.nodes...)
	for _, n := range b.nodes {
		if cluster != "" && n.q.Status().Cluster != cluster {
			b.t.Errorf("sentinel %d is in a new cluster", n.n)
		}
		if got, want := n.names(), b.nodes[0].names(); !slices.Equal(got, want) || !slices.Contains(got, "first") {
			b.t.Errorf("sentinel %d has masters %v, the first sentinel has %v", n.n, got, want)
		}
	}
}

// A minority crashes repeatedly and returns with a wiped disk and possibly a new myid or address. The
// cluster must survive.
func TestCrashLoop(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, size := rand.New(rand.NewPCG(seed, 0)), 3+int(seed%3)
			simulate(t, size, 2, func(t *testing.T, b *testCluster) {
				cluster, faulty := b.formAll(), r.Perm(size)[:(size-1)/2]
				for round := range 8 {
					n := b.nodes[faulty[r.IntN(len(faulty))]]
					n.kill()
					n.disk.Erase()
					if r.IntN(4) > 0 {
						n.resetIdentity(round)
					}
					if r.IntN(2) == 0 {
						n.host.PowerOff()
						n.host = b.net.Host(fmt.Sprintf("10.0.9.%d", round+1))
					}
					n.start()
					b.runFor(time.Duration(r.Int64N(int64(4 * time.Second))))
				}
				if size == 4 {
					// Wait for the cleanup period, during which an unresponsive fifth voter stays in
					// the Raft configuration.
					b.runFor(DefaultCleanupAfter)
				}
				b.wantConverged(cluster)
			})
		})
	}
}

// One of five sentinels is down while three others get new disks, one at a time. Its stale
// configuration suggests that the majority is lost, but it must keep its Raft log and catch up.
func TestOutdatedMemberCatchesUp(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes {
			n.cleanup = -1
		}
		cluster, leader := b.formAll(), b.leader()
		others := slices.DeleteFunc(slices.Clone(b.nodes), func(n *testNode) bool { return n == leader })
		absent := others[0]
		server := absent.q.local.Meta().ServerID()
		absent.kill()
		for _, n := range others[1:] {
			n.kill()
			n.disk.Erase()
			n.start()
			b.runFor(10 * time.Second)
		}
		b.net.Cut(absent.host.IP(), b.leader().host.IP())
		absent.start()
		b.runFor(15 * time.Second)
		b.wantConverged(cluster)
		if absent.q.local.Meta().ServerID() != server {
			t.Error("the outdated member discarded its Raft log")
		}
	})
}

func TestTwoTakeoversConverge(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		b.formAll()
		b.partition(b.nodes[:2]...)
		b.runFor(5 * time.Second)
		check(t, b.nodes[0].q.TakeOver(t.Context()))
		check(t, b.nodes[2].q.TakeOver(t.Context()))
		b.runFor(10 * time.Second)
		if !formed(b.nodes[:2]...) || !formed(b.nodes[2:]...) {
			t.Fatal("the halves are not two clusters")
		}
		b.wantConverged(min(b.nodes[0].q.Status().Cluster, b.nodes[2].q.Status().Cluster))
	})
}

// Two of five sentinels lose their disks behind a partition and bootstrap a cluster of their own. They
// must give it up when the partition heals.
func TestMinorityClusterYields(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		cluster := b.formAll()
		b.bootstrapInPartition(b.nodes[:2])
		elsewhere := failover.Addr{Host: "10.0.1.2", Port: 6379}
		_, err := b.nodes[0].q.Propose(t.Context(), failover.Command{
			Body: failover.Adopt{Name: "m", Old: b.nodes[0].file.Masters[0].Addr, Addr: elsewhere, ConfigEpoch: 9},
		})
		check(t, err)
		time.Sleep(20 * time.Second)
		b.wantConverged(cluster)
		if _, state := b.nodes[4].q.raft.current(); state.Clone().Master("m").Addr == elsewhere {
			t.Error("the minority has deposed the master")
		}
	})
}

// A sentinel acknowledges Raft entries, loses them when its disk is restored from a snapshot, and then
// votes for a peer that missed them during a partition. If that peer is the old leader, one term has
// two leaders. The cluster must still converge.
func TestRolledBackVoter(t *testing.T) {
	for away := range 3 {
		for _, entries := range [][2]int{{1, 0}, {5, 2}, {2, 5}, {1400, 1}} {
			if away > 0 && entries[0] > 100 {
				continue
			}
			t.Run(fmt.Sprint(away, entries), func(t *testing.T) {
				simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
					b.formAll()
					stale, restored, witness := b.nodes[away], b.nodes[(away+1)%3], b.nodes[(away+2)%3]
					snapshot := restored.disk.Copy()
					propose := func(n *testNode, count int) {
						b.runFor(5 * time.Second)
						for range count {
							_, err := n.monitor(fmt.Sprint("by", n.n))
							check(t, err)
						}
					}
					b.partition(stale)
					propose(witness, entries[0])
					// Allow time for a long Raft log to be compacted.
					b.runFor(time.Duration(entries[0]) * 50 * time.Millisecond)
					restored.kill()
					restored.disk = snapshot
					b.partition(witness)
					restored.start()
					propose(stale, entries[1])
					b.wantConverged(stale.q.Status().Cluster)
				})
			})
		}
	}
}

// The sentinel that bootstrapped the cluster is restored to a disk snapshot in which it is the only
// voter, and elects itself. The cluster must converge without a healthy sentinel discarding its Raft
// log.
func TestRolledBackToSoleVoter(t *testing.T) {
	simulate(t, 3, 1, func(t *testing.T, b *testCluster) {
		founder := b.nodes[0]
		founder.start()
		b.runFor(15 * time.Second)
		founder.kill()
		snapshot := founder.disk.Copy()
		founder.start()
		b.nodes[1].start()
		b.runFor(5 * time.Second)
		b.stopAll()
		cluster := b.formAll()
		b.partition(founder)
		founder.kill()
		founder.disk = snapshot
		for range 5 { // each start raises the founder's Raft term
			founder.kill()
			founder.start()
			b.runFor(2 * time.Second)
		}
		server := b.nodes[1].q.local.Meta().ServerID()
		b.wantConverged(cluster)
		if b.nodes[1].q.local.Meta().ServerID() != server {
			t.Error("a healthy sentinel has discarded its log")
		}
	})
}

// Two wiped sentinels discover each other and bootstrap before they learn of three unreachable peers.
// They must dissolve their minority cluster.
func TestPrematureBootstrap(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		cluster, two := b.formAll(), b.nodes[:2]
		b.bootstrapInPartition(two)
		b.runFor(10 * time.Second)
		for _, n := range two {
			if s := n.q.Status(); s.Leader != "" {
				t.Errorf("two of five sentinels have a leader: %+v", s)
			}
		}
		b.wantConverged(cluster)
	})
}

func (b *testCluster) bootstrapInPartition(some []*testNode) {
	b.partition(some...)
	for _, n := range some {
		n.kill()
		n.resetIdentity(0)
	}
	for _, n := range some {
		n.start()
		n.discover(some...)
	}
	b.await(10*time.Second, "a second cluster", func() bool { return formed(some...) })
}

// Two of four voters are removed in quick succession, one of them with a conflicting Raft log. A follower still has
// their last handshakes, which report a leader and four voters. It must not take them for a competing cluster.
func TestTwoRemovedVotersAreNoRivalCluster(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		b.formAll()
		leader := b.leader()
		followers := slices.DeleteFunc(slices.Clone(b.nodes), func(n *testNode) bool { return n == leader })
		healthy, removed := followers[0], followers[1:]
		server := healthy.q.local.Meta().ServerID()
		for _, n := range b.nodes { // no routine handshake is due during the removals
			n.q.peers.ScheduleHandshakes()
		}
		time.Sleep(100 * time.Millisecond)

		last := removed[0].q.prober.LocalHandshake()
		last.Applied.Digest++
		text, err := json.Marshal(last)
		check(t, err)
		_, err = healthy.q.prober.HandleHello("", text)
		check(t, err)
		for _, n := range removed {
			n.kill()
			check(t, leader.q.RemoveAbsent(t.Context()))
		}
		leader.q.peers.ScheduleHandshakes() // the follower learns that the leader counts two voters
		time.Sleep(10 * time.Second)

		if healthy.q.local.Meta().ServerID() != server || !formed(leader, healthy) {
			t.Errorf("the healthy follower left its cluster: %+v", healthy.q.Status())
		}
	})
}
