package quorum

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Three sentinels started together with an unmodified sentinel.conf form one cluster within three
// seconds.
func TestThreeSentinelsForm(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.announceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// With quorum 1 each sentinel could bootstrap alone, but three started together form one cluster.
func TestQuorumOneConcurrentStart(t *testing.T) {
	simulate(t, 3, 1, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.announceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// A single sentinel bootstraps only with quorum 1, and only after five hello periods with a reachable
// data node and no peers.
func TestSingleSentinelBootstrap(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, b *testCluster) {
		n := b.nodes[0]
		n.start()
		time.Sleep(time.Minute)
		if s := n.q.Status(); s.Cluster != "" {
			t.Fatalf("formed without having seen a data node: %+v", s)
		}
		n.q.SawDataNode(true)
		time.Sleep(9 * time.Second)
		if s := n.q.Status(); s.Cluster != "" {
			t.Fatalf("formed too early: %+v", s)
		}
		b.await(3*time.Second, "formed", func() bool { return formed(n) })
	})
	simulate(t, 1, 2, func(t *testing.T, b *testCluster) {
		n := b.nodes[0]
		n.start()
		n.q.SawDataNode(true)
		time.Sleep(time.Hour)
		if s := n.q.Status(); s.Cluster != "" {
			t.Fatalf("formed below its quorum: %+v", s)
		}
	})
}

// Two sentinels that bootstrapped separately merge into one cluster when they discover each other,
// keeping the masters of both.
func TestSingleMemberClustersMerge(t *testing.T) {
	simulate(t, 2, 1, func(t *testing.T, b *testCluster) {
		b.nodes[0].file = fileState("first", 1, 0)
		b.nodes[1].file = fileState("second", 1, 0)
		b.startAll()
		b.nodes[0].q.SawDataNode(true)
		b.nodes[1].q.SawDataNode(true)
		b.await(15*time.Second, "alone", func() bool { return formed(b.nodes[0]) && formed(b.nodes[1]) })
		b.announceAll()
		b.await(10*time.Second, "together", func() bool { return formed(b.nodes...) })
		for _, n := range b.nodes {
			b.await(time.Second, "merged", func() bool { return slices.Equal(n.names(), []string{"first", "second"}) })
		}
	})
}

// Four sentinels with quorum 2 start partitioned into two pairs. Neither pair bootstraps, because it
// knows of the other from known-sentinel lines. After the partition heals, all four form one cluster.
func TestEvenSplitBlocksBootstrap(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		for _, x := range b.nodes[:2] {
			for _, y := range b.nodes[2:] {
				b.net.Cut(x.host.IP(), y.host.IP())
			}
		}
		b.startAll()
		b.announceAll()
		time.Sleep(time.Minute)
		for _, n := range b.nodes {
			if s := n.q.Status(); s.Cluster != "" {
				t.Fatalf("%d formed with one of three others: %+v", n.n, s)
			}
		}
		b.net.HealAll()
		b.await(10*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// Two pairs with different bootstrap candidates still form one cluster, because the candidate with the
// higher ID withdraws.
func TestCompetingBootstrapCandidates(t *testing.T) {
	simulate(t, 4, 3, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.nodes[0].discover(b.nodes[1])
		b.nodes[1].discover(b.nodes[0])
		b.nodes[2].discover(b.nodes[3])
		b.nodes[3].discover(b.nodes[2])
		time.Sleep(time.Minute)
		promisedTo := func(n *testNode) string { return n.q.local.Meta().Promise.Candidate[:1] }
		if promisedTo(b.nodes[1]) != "1" || promisedTo(b.nodes[3]) != "3" {
			t.Fatalf("promises: 2 to %s, 4 to %s", promisedTo(b.nodes[1]), promisedTo(b.nodes[3]))
		}
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// The sentinel with the lowest ID can receive but not send. The others must bootstrap without it and
// admit it once the one-way partition heals.
func TestOneWayVisibility(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		mute := b.nodes[0]
		for _, n := range b.nodes[1:] {
			b.net.CutOneWay(mute.host.IP(), n.host.IP())
		}
		b.startAll()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool {
			s := b.nodes[1].q.Status()
			return s.Formed && s.Cluster == b.nodes[2].q.Status().Cluster
		})
		if s := mute.q.Status(); s.Formed {
			t.Fatalf("the partitioned sentinel is formed: %+v", s)
		}
		b.net.HealAll()
		b.await(10*time.Second, "complete", func() bool { return formed(b.nodes...) })
	})
}

// Sentinels bootstrap from their known-sentinel lines even if no data node is reachable.
func TestMasterDownAtBoot(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		for _, n := range b.nodes {
			for _, o := range b.nodes {
				n.q.SawSentinel(o.id, o.addr())
			}
		}
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// One-way discovery suffices, because a handshake identifies its sender.
func TestDiscoveryThroughHandshake(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.nodes[2].discover(b.nodes[0], b.nodes[1])
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// With bootstrap-expect 3, no cluster forms until the third sentinel starts.
func TestBootstrapExpect(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes {
			n.expect = 3
		}
		b.nodes[0].start()
		b.nodes[1].start()
		b.nodes[0].discover(b.nodes[1])
		time.Sleep(time.Minute)
		if s := b.nodes[0].q.Status(); s.Cluster != "" {
			t.Fatalf("did not wait for the third: %+v", s)
		}
		b.nodes[2].start()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// A sentinel's promise to join a bootstrap candidate survives kill -9. It does not move to another
// candidate while the first may still rely on it.
func TestPromiseIsDurable(t *testing.T) {
	simulate(t, 3, 3, func(t *testing.T, b *testCluster) {
		b.nodes[0].start()
		b.nodes[2].start()
		b.nodes[0].discover(b.nodes[2])
		b.nodes[2].discover(b.nodes[0])
		time.Sleep(3 * time.Second)
		given := b.nodes[2].q.local.Meta().Promise
		if peers.MyIDOf(given.Candidate) != b.nodes[0].id {
			t.Fatalf("3 promised to %q", given.Candidate)
		}
		b.nodes[0].kill()
		b.nodes[2].kill()
		b.nodes[1].start()
		b.nodes[2].start()
		b.nodes[1].discover(b.nodes[2])
		b.nodes[2].discover(b.nodes[1])
		time.Sleep(10 * time.Second)
		if p := b.nodes[2].q.local.Meta().Promise; p != given {
			t.Fatalf("3 promised to %q while bound to %q", p.Candidate, given.Candidate)
		}
		b.await(time.Minute, "released", func() bool {
			return peers.MyIDOf(b.nodes[2].q.local.Meta().Promise.Candidate) == b.nodes[1].id
		})
	})
}

// A sentinel bootstraps a cluster and is killed before any peer joins. When it returns, it abandons
// that cluster for the one the others have formed.
func TestFounderComesBackLate(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.addLatency()
		b.startAll()
		b.announceAll()
		// i is the index of the sentinel that bootstraps the cluster. That is usually the one with the
		// lowest ID, but the peers may agree to join another one first.
		i := -1
		b.await(2*time.Second, "founded", func() bool {
			i = slices.IndexFunc(b.nodes, func(n *testNode) bool { return n.q.local.Meta().Founder == n.id })
			return i >= 0
		})
		founder, others := b.nodes[i], slices.Delete(slices.Clone(b.nodes), i, i+1)
		founder.kill()
		b.await(time.Minute, "formed without it", func() bool { return formed(others...) })
		founder.start()
		founder.discover(b.nodes...)
		others[0].discover(founder)
		b.await(10*time.Second, "complete", func() bool { return formed(b.nodes...) })
	})
}

// The Raft library persists the first term before the first entry. Bootstrap must recover from a crash
// between the two.
func TestFounderKilledAtItsFirstTerm(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		founder := b.nodes[0]
		founder.start()
		meta := *founder.q.local.Meta()
		founder.kill()
		meta.Cluster, meta.Key, meta.Founder, meta.Need = strings.Repeat("c", 40), make([]byte, 64), meta.MyID, 2
		store := founder.disk.Open().store
		check(t, store.SaveMeta(&meta))
		check(t, store.Stable.SetUint64([]byte(raftstore.KeyCurrentTerm), 1))
		b.startAll()
		b.announceAll()
		b.await(10*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// A master's initial state comes from the config file with the highest config-epoch.
func TestHighestConfigEpochWins(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		newer := fileState("m", 2, 7)
		newer.Masters[0].Addr = failover.Addr{Host: "10.0.1.2", Port: 6379}
		b.nodes[2].file = newer
		b.nodes[0].file = fileState("m", 2, 3)
		b.startAll()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		b.settle(b.nodes...)
		for _, n := range b.nodes {
			_, state := n.q.raft.current()
			m := state.Clone().Master("m")
			if m.Addr != newer.Masters[0].Addr || m.ConfigEpoch != 7 {
				t.Errorf("%d: master is %v of epoch %d", n.n, m.Addr, m.ConfigEpoch)
			}
		}
	})
}

// Changes made on a sentinel before it is in a cluster are durable, and are merged into the replicated
// state at bootstrap.
func TestUnformedChangesAreMerged(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		n := b.nodes[2]
		n.start()
		if r, err := n.monitor("extra"); err != nil || !r.OK() {
			t.Fatalf("unformed MONITOR: %+v, %v", r, err)
		}
		time.Sleep(time.Second)
		if st := n.q.Status(); st.Health() != HealthForming || st.Waits != "for other sentinels" {
			t.Errorf("before bootstrap: health %s, waiting %q", st.Health(), st.Waits)
		}
		n.kill()
		b.startAll()
		if got := n.names(); !slices.Equal(got, []string{"extra", "m"}) {
			t.Fatalf("after kill -9: %v", got)
		}
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		for _, n := range b.nodes {
			b.await(time.Second, "merged", func() bool { return slices.Equal(n.names(), []string{"extra", "m"}) })
			if st := n.q.Status(); st.Health() != HealthOK || st.Waits != "" {
				t.Errorf("after bootstrap: health %s, waiting %q", st.Health(), st.Waits)
			}
		}
	})
}

// ProposeAll returns the same results as sequential proposals, both before and after bootstrap.
func TestProposeAll(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		n := b.nodes[2]
		n.start()
		resets := func() (reasons []failover.Reason) {
			t.Helper()
			var all []failover.Command
			for _, name := range []string{"m", "nobody", "m"} {
				all = append(all, failover.Command{At: time.Now(), Body: failover.Reset{Name: name}})
			}
			results, err := n.q.ProposeAll(t.Context(), all)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range results {
				reasons = append(reasons, r.Reason)
			}
			return reasons
		}
		want := []failover.Reason{"", failover.NoSuchMaster, ""}
		if got := resets(); !slices.Equal(got, want) {
			t.Errorf("alone: %q", got)
		}
		n.kill()
		b.startAll()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if got := resets(); !slices.Equal(got, want) {
			t.Errorf("in a cluster: %q", got)
		}
	})
}

// A second sentinel with the same myid, from a copied sentinel.conf, is not admitted. The original
// remains a voter.
func TestDuplicateMyIDIsNotAdmitted(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		dup := b.nodes[3]
		dup.id = b.nodes[1].id
		three := b.nodes[:3]
		for _, n := range three {
			n.start()
		}
		for _, n := range three {
			n.discover(three...)
		}
		b.await(3*time.Second, "formed", func() bool { return formed(three...) })
		dup.start()
		dup.discover(three[0], three[2])
		time.Sleep(time.Minute)
		if !formed(three...) {
			t.Errorf("the cluster changed: %+v", three[0].q.Status())
		}
		if s := dup.q.Status(); s.Cluster != "" {
			t.Errorf("the duplicate was admitted: %+v", s)
		}
	})
}

// All sentinels restart together at new addresses, which they learn only from hello messages.
func TestAllAddressesChange(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.announceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
		b.stopAll()
		for i, n := range b.nodes { // reuse other members' old addresses
			n.host = b.net.Host([]string{"10.0.0.2", "10.0.0.3", "10.0.0.9"}[i])
		}
		b.startAll()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if r, err := b.nodes[0].monitor("later"); err != nil || !r.OK() {
			t.Errorf("MONITOR: %+v, %v", r, err)
		}
	})
}

// A peer that rejects SENTINEL RAFT counts as a Redis Sentinel. No failover may be claimed until the
// Vedette sentinels are a majority of all sentinels.
func TestForeignSentinels(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes[2:] {
			ln, err := n.host.Listen(":26379")
			if err != nil {
				t.Fatal(err)
			}
			go serveForeign(ln)
			defer n.host.Kill()
		}
		ours := b.nodes[:2]
		for _, n := range ours {
			n.start()
		}
		for _, n := range ours {
			n.discover(b.nodes...)
		}
		time.Sleep(20 * time.Second)
		s := ours[0].q.Status()
		if s.Cluster != "" || s.Foreign != 2 || !s.Minority {
			t.Errorf("two of four: %+v, want no cluster", s)
		}
		kinds := ""
		for _, p := range ours[0].q.Peers() {
			kinds += string(rune('0' + int(p.Kind)))
		}
		if kinds != "122" {
			t.Errorf("kinds of peers = %s", kinds)
		}
		// Replace the third Redis Sentinel with a Vedette sentinel.
		b.nodes[2].host.Kill()
		b.nodes[2].start()
		for _, n := range b.nodes[:3] {
			n.discover(b.nodes...)
		}
		b.await(20*time.Second, "three of four", func() bool { return formed(b.nodes[:3]...) })
		if s := ours[0].q.Status(); s.Foreign != 1 || s.Minority {
			t.Errorf("three of four: %+v", s)
		}
	})
}

// A voter that is down for longer than peer-cleanup-after is removed if at least three remain. It
// rejoins when it returns.
func TestAbsentVoterLeaves(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes {
			n.cleanup = 20 * time.Second
		}
		b.startAll()
		b.announceAll()
		b.await(15*time.Second, "formed", func() bool { return formed(b.nodes...) && votersOf(b.nodes[0]) == 5 })
		for _, gone := range b.nodes[2:] {
			gone.kill()
			b.announceRunning()
			time.Sleep(time.Minute)
		}
		b.nodes[4].start()
		b.nodes[4].discover(b.nodes[0])
		b.await(time.Minute, "three of the five left", func() bool { return votersOf(b.nodes[0]) == 3 })
		for _, n := range b.nodes[2:4] {
			n.start()
		}
		b.announceAll()
		b.await(time.Minute, "all back", func() bool { return formed(b.nodes...) && votersOf(b.nodes[0]) == 5 })
	})
}

func votersOf(n *testNode) (voters int) {
	for _, m := range n.q.Status().Members {
		if m.Voter {
			voters++
		}
	}
	return voters
}

// announceRunning delivers hello messages among all running sentinels.
func (b *testCluster) announceRunning() {
	for _, n := range b.nodes {
		for _, o := range b.nodes {
			if n.q != nil && o.q != nil {
				n.discover(o)
			}
		}
	}
}
