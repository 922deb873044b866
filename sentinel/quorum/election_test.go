package quorum

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A leader that dies is replaced as soon as the others have noticed: the one that notices
// first is not elected by one that still has a leader.
func TestElectionIsQuick(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		if usual := b.elections(func(*benchNode) {})[45]; usual > 100*time.Millisecond {
			t.Errorf("one election of ten takes longer than %v", usual)
		}
	})
}

func TestElectionAfterSilence(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		if usual := b.elections(b.isolate)[45]; usual > silenceLimit+100*time.Millisecond {
			t.Errorf("one election of ten takes longer than %v", usual)
		}
	})
}

func (b *bench) isolate(n *benchNode) { b.net.Isolate(n.host.IP()) }

// After a decision all followers have heard of the leader at the same instant, so they miss it at
// the same instant, too. They do not split the vote, which would cost an election timeout.
func TestElectionAfterADecision(t *testing.T) {
	simulate(t, 5, 3, func(t *testing.T, b *bench) {
		for _, n := range b.nodes {
			n.disk.SetDelay(5 * time.Millisecond)
		}
		took := b.elections(func(leader *benchNode) {
			if _, err := leader.monitor(fmt.Sprint("m", time.Now().UnixMilli())); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond) // the followers are told of the commit
			b.isolate(leader)
		})
		if usual := took[40]; usual > silenceLimit+electionTimeout/2 {
			t.Errorf("one election of five takes longer than %v", usual)
		}
	})
}

// The last of very many voters may be the only one whose log lets it win. It has its answers before
// it gives its election up.
func TestLastCandidateAsksInTime(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		node, _ := b.follower().q.cluster()
		other := node.others()[0]
		node.t.turn.Store(30)
		begun := time.Now()
		err := node.t.RequestPreVote(raft.ServerID(other.ID), target(other.ID, other.Addr),
			&raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, &raft.RequestPreVoteResponse{})
		if took := time.Since(begun); err != nil || took >= electionTimeout {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// elections kills the leader fifty times, each time after its last deed, and returns how long it took
// to replace it, the shortest time first.
func (b *bench) elections(lastDeed func(leader *benchNode)) []time.Duration {
	b.startAll()
	b.introduceAll()
	b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
	for i, n := range b.nodes { // as on any network
		for _, o := range b.nodes[i+1:] {
			b.net.Delay(n.host.IP(), o.host.IP(), 200*time.Microsecond, time.Millisecond)
			b.net.Delay(o.host.IP(), n.host.IP(), 200*time.Microsecond, time.Millisecond)
		}
	}
	leads := func(n *benchNode) bool {
		if n.q == nil {
			return false
		}
		node, _ := n.q.cluster()
		return node != nil && node.leading()
	}
	var took []time.Duration
	for range 50 {
		b.await(5*time.Second, "a leader", func() bool { return slices.ContainsFunc(b.nodes, leads) })
		time.Sleep(3 * time.Second)
		old := b.nodes[slices.IndexFunc(b.nodes, leads)]
		lastDeed(old)
		old.kill()
		begun := time.Now()
		b.await(5*time.Second, "another leader", func() bool { return slices.ContainsFunc(b.nodes, leads) })
		took = append(took, time.Since(begun))
		b.net.HealAll()
		old.start()
		old.meet(b.nodes...)
		time.Sleep(time.Second)
	}
	slices.Sort(took)
	b.t.Log("least", took[0], "median", took[25], "nine of ten", took[45], "most", took[49])
	return took
}
