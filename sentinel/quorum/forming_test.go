package quorum

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Three sentinels started at once with an unchanged sentinel.conf are one cluster
// within three seconds.
func TestThreeSentinelsForm(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.introduceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// With quorum 1 each of them could form alone; started at once they do not.
func TestQuorumOneThreeAtOnce(t *testing.T) {
	simulate(t, 3, 1, func(t *testing.T, b *bench) {
		b.startAll()
		b.introduceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// A sentinel alone forms only with quorum 1, and only after it has looked for
// others for five hello periods while a data node answered.
func TestAlone(t *testing.T) {
	simulate(t, 1, 1, func(t *testing.T, b *bench) {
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
	simulate(t, 1, 2, func(t *testing.T, b *bench) {
		n := b.nodes[0]
		n.start()
		n.q.SawDataNode(true)
		time.Sleep(time.Hour)
		if s := n.q.Status(); s.Cluster != "" {
			t.Fatalf("formed below its quorum: %+v", s)
		}
	})
}

// Two that formed alone, because they could not see each other, become one cluster
// when they meet, and nothing either monitors is lost.
func TestTwoAloneMeet(t *testing.T) {
	simulate(t, 2, 1, func(t *testing.T, b *bench) {
		b.nodes[0].file = fileState("first", 1, 0)
		b.nodes[1].file = fileState("second", 1, 0)
		b.startAll()
		b.nodes[0].q.SawDataNode(true)
		b.nodes[1].q.SawDataNode(true)
		b.await(15*time.Second, "alone", func() bool { return formed(b.nodes[0]) && formed(b.nodes[1]) })
		b.introduceAll()
		b.await(10*time.Second, "together", func() bool { return formed(b.nodes...) })
		for _, n := range b.nodes {
			b.await(time.Second, "merged", func() bool { return slices.Equal(n.names(), []string{"first", "second"}) })
		}
	})
}

// Four sentinels, quorum 2, split into two pairs from the start: as long as each
// pair knows of the other (known-sentinel lines) none forms; then all four do.
func TestTwoAgainstTwo(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
		for _, x := range b.nodes[:2] {
			for _, y := range b.nodes[2:] {
				b.net.Cut(x.host.IP(), y.host.IP())
			}
		}
		b.startAll()
		b.introduceAll()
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

// Pairs that have promised themselves to different candidates when they meet still
// become one cluster: the candidate with the greater id steps back.
func TestPromisedApart(t *testing.T) {
	simulate(t, 4, 3, func(t *testing.T, b *bench) {
		b.startAll()
		b.nodes[0].meet(b.nodes[1])
		b.nodes[1].meet(b.nodes[0])
		b.nodes[2].meet(b.nodes[3])
		b.nodes[3].meet(b.nodes[2])
		time.Sleep(time.Minute)
		promisedTo := func(n *benchNode) string { return n.q.readMeta().Promise.Candidate[:1] }
		if promisedTo(b.nodes[1]) != "1" || promisedTo(b.nodes[3]) != "3" {
			t.Fatalf("promises: 2 to %s, 4 to %s", promisedTo(b.nodes[1]), promisedTo(b.nodes[3]))
		}
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// The sentinel with the smallest id hears everybody but nothing it sends arrives.
// It is nobody's candidate; the others form, and take it in when it can be heard.
func TestOneWayVisibility(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		mute := b.nodes[0]
		for _, n := range b.nodes[1:] {
			b.net.CutOneWay(mute.host.IP(), n.host.IP())
		}
		b.startAll()
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool {
			s := b.nodes[1].q.Status()
			return s.Formed && s.Cluster == b.nodes[2].q.Status().Cluster
		})
		if s := mute.q.Status(); s.Formed {
			t.Fatalf("the mute sentinel is formed: %+v", s)
		}
		b.net.HealAll()
		b.await(10*time.Second, "complete", func() bool { return formed(b.nodes...) })
	})
}

// No data node answers when the sentinels start: the known-sentinel lines suffice.
func TestMasterDownAtBoot(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		for _, n := range b.nodes {
			for _, o := range b.nodes {
				n.q.SawSentinel(o.id, o.addr())
			}
		}
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// It is enough that one of two sentinels hears of the other.
func TestGreetingIntroduces(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.nodes[2].meet(b.nodes[0], b.nodes[1])
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// bootstrap-expect waits for all of them.
func TestBootstrapExpect(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		for _, n := range b.nodes {
			n.expect = 3
		}
		b.nodes[0].start()
		b.nodes[1].start()
		b.nodes[0].meet(b.nodes[1])
		time.Sleep(time.Minute)
		if s := b.nodes[0].q.Status(); s.Cluster != "" {
			t.Fatalf("did not wait for the third: %+v", s)
		}
		b.nodes[2].start()
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// A promise survives kill -9, and is not given to another candidate while the first
// may still count on it.
func TestPromiseIsDurable(t *testing.T) {
	simulate(t, 3, 3, func(t *testing.T, b *bench) {
		b.nodes[0].start()
		b.nodes[2].start()
		b.nodes[0].meet(b.nodes[2])
		b.nodes[2].meet(b.nodes[0])
		time.Sleep(3 * time.Second)
		given := b.nodes[2].q.readMeta().Promise
		if myIDOf(given.Candidate) != b.nodes[0].id {
			t.Fatalf("3 promised to %q", given.Candidate)
		}
		b.nodes[0].kill()
		b.nodes[2].kill()
		b.nodes[1].start()
		b.nodes[2].start()
		b.nodes[1].meet(b.nodes[2])
		b.nodes[2].meet(b.nodes[1])
		time.Sleep(10 * time.Second)
		if p := b.nodes[2].q.readMeta().Promise; p != given {
			t.Fatalf("3 promised to %q while bound to %q", p.Candidate, given.Candidate)
		}
		b.await(time.Minute, "released", func() bool {
			return myIDOf(b.nodes[2].q.readMeta().Promise.Candidate) == b.nodes[1].id
		})
	})
}

// A founder killed before anybody joined, and back only after the others have
// formed without it, gives its cluster up.
func TestFounderComesBackLate(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.slow()
		b.startAll()
		b.introduceAll()
		i := -1 // usually the smallest id, but another one may have had its promises sooner
		b.await(2*time.Second, "founded", func() bool {
			i = slices.IndexFunc(b.nodes, func(n *benchNode) bool { return n.q.readMeta().Founder == n.id })
			return i >= 0
		})
		founder, others := b.nodes[i], slices.Delete(slices.Clone(b.nodes), i, i+1)
		founder.kill()
		b.await(time.Minute, "formed without it", func() bool { return formed(others...) })
		founder.start()
		founder.meet(b.nodes...)
		others[0].meet(founder)
		b.await(10*time.Second, "complete", func() bool { return formed(b.nodes...) })
	})
}

// The library stores the first term before the first entry. A founder that is killed between the two
// starts again.
func TestFounderKilledAtItsFirstTerm(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		founder := b.nodes[0]
		founder.start()
		meta := *founder.q.readMeta()
		founder.kill()
		meta.Cluster, meta.Key, meta.Founder, meta.Need = strings.Repeat("c", 40), make([]byte, 64), meta.MyID, 2
		store := founder.disk.Open()
		check(t, store.saveMeta(&meta))
		check(t, store.stable.SetUint64([]byte(keyCurrentTerm), 1))
		b.startAll()
		b.introduceAll()
		b.await(10*time.Second, "formed", func() bool { return formed(b.nodes...) })
	})
}

// The first state of a master is that of the file with the highest config-epoch.
func TestHighestConfigEpochWins(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		newer := fileState("m", 2, 7)
		newer.Masters[0].Addr = failover.Addr{Host: "10.0.1.2", Port: 6379}
		b.nodes[2].file = newer
		b.nodes[0].file = fileState("m", 2, 3)
		b.startAll()
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		for _, n := range b.nodes {
			_, state := n.q.cluster()
			m := state.clone().Master("m")
			if m.Addr != newer.Masters[0].Addr || m.ConfigEpoch != 7 {
				t.Errorf("%d: master is %v of epoch %d", n.n, m.Addr, m.ConfigEpoch)
			}
		}
	})
}

// What an unformed sentinel was told is durable, and is part of the cluster's state
// when it forms.
func TestUnformedChangesAreMerged(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		n := b.nodes[2]
		n.start()
		if r, err := n.monitor("extra"); err != nil || !r.OK() {
			t.Fatalf("unformed MONITOR: %+v, %v", r, err)
		}
		time.Sleep(time.Second)
		if st := n.q.Status(); st.Health() != HealthForming || st.Waits != "for other sentinels" {
			t.Errorf("alone it is %s and waits %q", st.Health(), st.Waits)
		}
		n.kill()
		b.startAll()
		if got := n.names(); !slices.Equal(got, []string{"extra", "m"}) {
			t.Fatalf("after kill -9: %v", got)
		}
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		for _, n := range b.nodes {
			b.await(time.Second, "merged", func() bool { return slices.Equal(n.names(), []string{"extra", "m"}) })
			if st := n.q.Status(); st.Health() != HealthOK || st.Waits != "" {
				t.Errorf("formed it is %s and waits %q", st.Health(), st.Waits)
			}
		}
	})
}

// Many changes at once have the results of one after the other, before there is a cluster and after.
func TestProposeAll(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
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
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if got := resets(); !slices.Equal(got, want) {
			t.Errorf("in a cluster: %q", got)
		}
	})
}

// A copied sentinel.conf brings a second sentinel with the same myid. It is not
// admitted, and the first keeps its vote.
func TestTwinIsNotAdmitted(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
		twin := b.nodes[3]
		twin.id = b.nodes[1].id
		three := b.nodes[:3]
		for _, n := range three {
			n.start()
		}
		for _, n := range three {
			n.meet(three...)
		}
		b.await(3*time.Second, "formed", func() bool { return formed(three...) })
		twin.start()
		twin.meet(three[0], three[2])
		time.Sleep(time.Minute)
		if !formed(three...) {
			t.Errorf("the cluster changed: %+v", three[0].q.Status())
		}
		if s := twin.q.Status(); s.Cluster != "" {
			t.Errorf("the twin was admitted: %+v", s)
		}
	})
}

// All sentinels come back at once with new addresses, which only hellos tell.
func TestAllAddressesChange(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.introduceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
		b.stopAll()
		for i, n := range b.nodes { // each gets the address another one had
			n.host = b.net.Host([]string{"10.0.0.2", "10.0.0.3", "10.0.0.9"}[i])
		}
		b.startAll()
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if r, err := b.nodes[0].monitor("later"); err != nil || !r.OK() {
			t.Errorf("MONITOR: %+v, %v", r, err)
		}
	})
}

// A sentinel that answers SENTINEL RAFT by an error is foreign: it is counted, and
// as long as ours are no majority of all, nothing may be claimed.
func TestForeignSentinels(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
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
			n.meet(b.nodes...)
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
		// The third is replaced by one of ours.
		b.nodes[2].host.Kill()
		b.nodes[2].start()
		for _, n := range b.nodes[:3] {
			n.meet(b.nodes...)
		}
		b.await(20*time.Second, "three of four", func() bool { return formed(b.nodes[:3]...) })
		if s := ours[0].q.Status(); s.Foreign != 1 || s.Minority {
			t.Errorf("three of four: %+v", s)
		}
	})
}

// A voter that is away for longer than peer-cleanup-after loses its vote while at least
// three remain, and joins again when it is back.
func TestAbsentVoterLeaves(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		for _, n := range b.nodes {
			n.cleanup = 20 * time.Second
		}
		b.startAll()
		b.introduceAll()
		b.await(15*time.Second, "formed", func() bool { return formed(b.nodes...) && votersOf(b.nodes[0]) == 5 })
		for _, gone := range b.nodes[2:] {
			gone.kill()
			b.introduceRunning()
			time.Sleep(time.Minute)
		}
		b.nodes[4].start()
		b.nodes[4].meet(b.nodes[0])
		b.await(time.Minute, "three of the five left", func() bool { return votersOf(b.nodes[0]) == 3 })
		for _, n := range b.nodes[2:4] {
			n.start()
		}
		b.introduceAll()
		b.await(time.Minute, "all back", func() bool { return formed(b.nodes...) && votersOf(b.nodes[0]) == 5 })
	})
}

func votersOf(n *benchNode) (voters int) {
	for _, m := range n.q.Status().Members {
		if m.Voter {
			voters++
		}
	}
	return voters
}

// introduceRunning repeats the hellos of those who run.
func (b *bench) introduceRunning() {
	for _, n := range b.nodes {
		for _, o := range b.nodes {
			if n.q != nil && o.q != nil {
				n.meet(o)
			}
		}
	}
}
