package quorum

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// split separates some sentinels from all others, and ends earlier partitions.
func (b *bench) split(some ...*benchNode) {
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
func (b *bench) formAll() string {
	b.t.Helper()
	b.startAll()
	b.live(5 * time.Second)
	if why := b.decides("first"); why != "" {
		b.t.Fatal(why)
	}
	return b.nodes[0].q.Status().Cluster
}

// wantUnited heals all partitions, and checks that the sentinels end up in that cluster, or in any if it
// is "", with the same state.
func (b *bench) wantUnited(cluster string) {
	b.t.Helper()
	b.net.HealAll()
	b.live(20 * time.Second)
	b.await(time.Second, "united", func() bool { return formed(b.nodes...) })
	if why := b.decides("last"); why != "" {
		b.t.Fatal(why)
	}
	time.Sleep(time.Second)
	for _, n := range b.nodes {
		if cluster != "" && n.q.Status().Cluster != cluster {
			b.t.Errorf("sentinel %d is in a new cluster", n.n)
		}
		if got, want := n.names(), b.nodes[0].names(); !slices.Equal(got, want) || !slices.Contains(got, "first") {
			b.t.Errorf("sentinel %d knows %v, the first one %v", n.n, got, want)
		}
	}
}

// A minority crashes over and over, with any disk, myid and address. The others never lose their cluster.
func TestCrashLoop(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, size := rand.New(rand.NewPCG(seed, 0)), 3+int(seed%3)
			simulate(t, size, 2, func(t *testing.T, b *bench) {
				cluster, faulty := b.formAll(), r.Perm(size)[:(size-1)/2]
				for round := range 8 {
					n := b.nodes[faulty[r.IntN(len(faulty))]]
					n.kill()
					n.disk.Erase()
					if r.IntN(4) > 0 {
						n.renew(round)
					}
					if r.IntN(2) == 0 {
						n.host.PowerOff()
						n.host = b.net.Host(fmt.Sprintf("10.0.9.%d", round+1))
					}
					n.start()
					b.live(time.Duration(r.Int64N(int64(4 * time.Second))))
				}
				if size == 4 {
					b.live(DefaultCleanupAfter) // a silent fifth voter stays that long
				}
				b.wantUnited(cluster)
			})
		})
	}
}

// One of five is off while three others get new disks in turn. By its own log the cluster is lost.
func TestOutdatedMemberCatchesUp(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		for _, n := range b.nodes {
			n.cleanup = -1
		}
		cluster, leader := b.formAll(), b.leader()
		others := slices.DeleteFunc(slices.Clone(b.nodes), func(n *benchNode) bool { return n == leader })
		absent := others[0]
		server := absent.q.readMeta().serverID()
		absent.kill()
		for _, n := range others[1:] {
			n.kill()
			n.disk.Erase()
			n.start()
			b.live(10 * time.Second)
		}
		b.net.Cut(absent.host.IP(), b.leader().host.IP())
		absent.start()
		b.live(15 * time.Second)
		b.wantUnited(cluster)
		if absent.q.readMeta().serverID() != server {
			t.Error("it has discarded its log")
		}
	})
}

func TestTwoTakeoversUnite(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
		b.formAll()
		b.split(b.nodes[:2]...)
		b.live(5 * time.Second)
		check(t, b.nodes[0].q.TakeOver(t.Context()))
		check(t, b.nodes[2].q.TakeOver(t.Context()))
		b.live(10 * time.Second)
		if !formed(b.nodes[:2]...) || !formed(b.nodes[2:]...) {
			t.Fatal("the halves are not two clusters")
		}
		b.wantUnited(min(b.nodes[0].q.Status().Cluster, b.nodes[2].q.Status().Cluster))
	})
}

// Two of five lose their disks behind a partition, and bootstrap a cluster of their own.
func TestMinorityClusterYields(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		cluster := b.formAll()
		b.bootstrapApart(b.nodes[:2])
		elsewhere := failover.Addr{Host: "10.0.1.2", Port: 6379}
		_, err := b.nodes[0].q.Propose(t.Context(), failover.Command{
			Body: failover.Adopt{Name: "m", Old: b.nodes[0].file.Masters[0].Addr, Addr: elsewhere, ConfigEpoch: 9},
		})
		check(t, err)
		time.Sleep(20 * time.Second)
		b.wantUnited(cluster)
		if _, state := b.nodes[4].q.cluster(); state.clone().Master("m").Addr == elsewhere {
			t.Error("the minority has deposed the master")
		}
	})
}

// A sentinel acknowledges entries, is restored from a disk snapshot, and elects a leader that lacks them.
// If the old leader is the one that was away, there are two leaders for one term.
func TestRolledBackVoter(t *testing.T) {
	for away := range 3 {
		for _, entries := range [][2]int{{1, 0}, {5, 2}, {2, 5}, {1400, 1}} {
			if away > 0 && entries[0] > 100 {
				continue
			}
			t.Run(fmt.Sprint(away, entries), func(t *testing.T) {
				simulate(t, 3, 2, func(t *testing.T, b *bench) {
					b.formAll()
					stale, restored, witness := b.nodes[away], b.nodes[(away+1)%3], b.nodes[(away+2)%3]
					snapshot := restored.disk.Copy()
					propose := func(n *benchNode, count int) {
						b.live(5 * time.Second)
						for range count {
							_, err := n.monitor(fmt.Sprint("by", n.n))
							check(t, err)
						}
					}
					b.split(stale)
					propose(witness, entries[0])
					b.live(time.Duration(entries[0]) * 50 * time.Millisecond) // long logs are compacted
					restored.kill()
					restored.disk = snapshot
					b.split(witness)
					restored.start()
					propose(stale, entries[1])
					b.wantUnited(stale.q.Status().Cluster)
				})
			})
		}
	}
}

// The founder is restored to the time when it was the only voter, and elects itself.
func TestRolledBackToSoleVoter(t *testing.T) {
	simulate(t, 3, 1, func(t *testing.T, b *bench) {
		founder := b.nodes[0]
		founder.start()
		b.live(15 * time.Second)
		founder.kill()
		snapshot := founder.disk.Copy()
		founder.start()
		b.nodes[1].start()
		b.live(5 * time.Second)
		b.stopAll()
		cluster := b.formAll()
		b.split(founder)
		founder.kill()
		founder.disk = snapshot
		for range 5 { // each start raises its term
			founder.kill()
			founder.start()
			b.live(2 * time.Second)
		}
		server := b.nodes[1].q.readMeta().serverID()
		b.wantUnited(cluster)
		if b.nodes[1].q.readMeta().serverID() != server {
			t.Error("a healthy sentinel has discarded its log")
		}
	})
}

// Two wiped sentinels hear of each other first, and of the three that they cannot reach a moment later.
func TestPrematureBootstrap(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		cluster, two := b.formAll(), b.nodes[:2]
		b.bootstrapApart(two)
		b.live(10 * time.Second)
		for _, n := range two {
			if s := n.q.Status(); s.Leader != "" {
				t.Errorf("two of five can decide: %+v", s)
			}
		}
		b.wantUnited(cluster)
	})
}

func (b *bench) bootstrapApart(some []*benchNode) {
	b.split(some...)
	for _, n := range some {
		n.kill()
		n.renew(0)
	}
	for _, n := range some {
		n.start()
		n.meet(some...)
	}
	b.await(10*time.Second, "a second cluster", func() bool { return formed(some...) })
}

// On one CPU, the owner of a Quorum always asks about a new peer before the first greeting has started.
func TestNewPeerIsNotAbsent(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		time.Sleep(2 * DefaultCleanupAfter)
		q, id := b.nodes[0].q, strings.Repeat("9", 40)
		q.mu.Lock()
		q.peerLocked(id)
		q.mu.Unlock()
		if q.ForgetAbsent(id) {
			t.Fatal("it was forgotten before it could reply")
		}
		if time.Sleep(DefaultCleanupAfter); !q.ForgetAbsent(id) {
			t.Error("it is remembered although it has never replied")
		}
	})
}
