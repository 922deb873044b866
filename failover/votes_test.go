package failover

import (
	"strings"
	"testing"
	"time"
)

// newMixedFixture returns s1 of five sentinels. s2 and s3 are Raft voters too, and r4 and r5 are Redis Sentinels. There
// is no Raft leader yet.
func newMixedFixture(t *testing.T) *fixture {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2, addr3))
	b.leader("s2")
	for _, id := range []string{"s2", "s3", "r4", "r5"} {
		b.step(Peer{At: b.now, ID: id, Addr: peerAddr(id), Foreign: id[0] == 'r', Masters: []string{"m"}})
		b.step(LinkUp{At: b.now, Node: Node{Sentinel: id}})
		b.step(PingReply{At: b.now, Node: Node{Sentinel: id}, Reply: ReplyPong})
	}
	return b
}

func peerAddr(id string) Addr { return Addr{Host: "10.0.1." + id[1:], Port: 26379} }

func (b *fixture) leader(id string) {
	b.step(Quorum{At: b.now, Formed: true, Leader: id, Voters: []string{"s1", "s2", "s3"}})
}

func (b *fixture) loseRaftMajority() {
	b.leader("")
	b.now = b.now.Add(CutOffAfter + time.Millisecond)
}

// expectVote requests a vote, and checks whether it is granted.
func (b *fixture) expectVote(candidate string, epoch uint64, want bool) {
	b.t.Helper()
	b.step(VoteRequest{At: b.now, Addr: addr1, Epoch: epoch, Candidate: candidate})
	_, vote := b.m.Vote(addr1, epoch)
	if granted := vote.Candidate == candidate && vote.Epoch == epoch; granted != want {
		b.t.Errorf("vote for %s in epoch %d: granted = %v, last vote %+v", candidate, epoch, granted, vote)
	}
}

func TestVotes(t *testing.T) {
	for name, run := range map[string]func(*fixture){
		"one per epoch": func(b *fixture) {
			b.expectVote("r4", 1, true)
			b.expectVote("r5", 1, false)
			b.expectVote("r4", 1, true)
			b.expectVote("r5", 2, true)
			b.expectVote("r4", 1, false)
		},
		"only for a known Redis Sentinel": func(b *fixture) {
			b.expectVote("r6", 1, false)
			b.expectVote("s2", 1, false)
		},
		"not while Raft can fail over": func(b *fixture) {
			b.leader("s2")
			b.expectVote("r4", 1, false)
		},
		"not in no-loss mode": func(b *fixture) {
			b.commit(Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}})
			b.expectVote("r4", 1, false)
		},
		"not while failovers are paused": func(b *fixture) {
			b.commit(Pause{Name: "m"})
			b.expectVote("r4", 1, false)
		},
		"not in an epoch that sentinel.conf may have voted in": func(b *fixture) {
			b.step(SavedVotes{At: b.now, Epoch: 3})
			b.expectVote("r4", 3, false)
			b.expectVote("r4", 4, true)
		},
		"a vote bars a claim until it times out": func(b *fixture) {
			b.expectVote("r4", 1, true)
			b.now = b.now.Add(6 * time.Minute)
			b.expectVote(RaftCandidate, 2, false)
			b.now = b.now.Add(10 * time.Second)
			b.expectVote(RaftCandidate, 1, false)
			b.expectVote(RaftCandidate, 2, true)
		},
		"a saved vote bars a claim too": func(b *fixture) {
			b.step(SavedVotes{At: b.now, Votes: map[string]Vote{"m": {Candidate: "r4", Epoch: 1, RedisEpoch: 1, At: b.now.Add(-time.Minute)}}})
			b.expectVote("r5", 1, false)
			b.expectVote(RaftCandidate, 2, false)
		},
		"a claim bars a vote until it ends": func(b *fixture) {
			b.commit(Claim{Name: "m", Addr: addr1, Claimant: "s2"})
			b.expectVote(RaftCandidate, 1, true)
			b.expectVote("r4", 2, false)
			b.commit(Abort{Stand: b.m.Agreed().Master("m").Claim.Precondition("m"), Why: "not-elected"})
			b.expectVote("r4", 1, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newMixedFixture(t)
			b.loseRaftMajority()
			run(b)
		})
	}
}

// A Raft majority of two is not enough among five sentinels.
func TestClaimNeedsSupport(t *testing.T) {
	b := newMixedFixture(t)
	b.leader("s1")
	b.commit(Claim{Name: "m", Addr: addr1, Claimant: "s1", Manual: true})
	w := b.m.watch("m")
	for _, id := range []string{"s1", "s2", "s3"} {
		if ok, _ := w.Supported(); ok {
			t.Fatalf("supported without %s", id)
		}
		b.step(SupportReply{At: b.now, Sent: b.now, From: "s3", Master: "m", Candidate: "r4", Epoch: 1})
		b.step(SupportReply{At: b.now, Sent: b.now, From: id, Master: "m", Candidate: RaftCandidate, Epoch: 1})
	}
	if ok, _ := w.Supported(); !ok {
		t.Error("not supported by three of five")
	}
	b.now = b.now.Add(supportLifetime)
	b.step(Tick{At: b.now})
	if ok, _ := w.Supported(); ok {
		t.Error("still supported after the votes have expired")
	}
}

func TestUnsupportedClaimIsAborted(t *testing.T) {
	b := newMixedFixture(t)
	b.leader("s1")
	b.commit(Claim{Name: "m", Addr: addr1, Claimant: "s1", Manual: true})
	for end := b.now.Add(supportTimeout + time.Second); b.now.Before(end); b.now = b.now.Add(supportRetry) {
		b.step(Renewed{At: b.now, Sent: b.now, Master: "m", Epoch: 1, OK: true})
		b.step(Tick{At: b.now})
	}
	for _, a := range b.all {
		if p, ok := a.(Propose); ok {
			if abort, ok := p.Command.Body.(Abort); !ok || abort.Why != "not-elected" {
				t.Fatalf("first proposal: %+v", p.Command.Body)
			}
			return
		}
	}
	t.Error("nothing was proposed")
}

// A voter follows the Redis Sentinel that it elected, although Raft has regained its majority and has a claim.
func TestVoterAdoptsResult(t *testing.T) {
	b := newMixedFixture(t)
	b.loseRaftMajority()
	b.expectVote("r4", 2, true)
	b.leader("s2")
	b.commit(Claim{Name: "m", Addr: addr1, Claimant: "s2"})
	hello := Hello{At: b.now, ID: "r4", Addr: peerAddr("r4"), CurrentEpoch: 2, Name: "m", Master: addr2, ConfigEpoch: 2}
	for _, want := range []string{"not-elected", "foreign"} {
		b.step(hello)
		if got := formatActions[Propose](b.got); !strings.Contains(got, want) {
			t.Fatalf("proposed %q, want %s", got, want)
		}
		for _, a := range b.got {
			if p, ok := a.(Propose); ok {
				b.log++
				b.step(Committed{At: b.now, Index: b.log, Command: p.Command})
			}
		}
	}
	if got := b.m.Agreed().Master("m").Addr; got != addr2 {
		t.Errorf("master = %v", got)
	}
}

// A voter that has restarted without a Raft majority follows the result from its saved state.
func TestRestartedVoterAdoptsResult(t *testing.T) {
	b := newFixture(t, &Agreed{Cluster: "c", Masters: formCommand("m", addr1, addr2).Masters})
	b.step(Quorum{At: b.now, Formed: true, Behind: true, Voters: []string{"s1", "s2"}})
	b.step(SavedVotes{At: b.now, Votes: map[string]Vote{"m": {Candidate: "r3", Epoch: 1, RedisEpoch: 1, At: b.now}}})
	b.step(Hello{At: b.now, ID: "r3", Addr: peerAddr("r3"), CurrentEpoch: 1, Name: "m", Master: addr2, ConfigEpoch: 1})
	b.step(Quorum{At: b.now, Formed: true, Behind: true, Leader: "s2", Voters: []string{"s1", "s2"}})
	if master := b.m.Agreed().Master("m"); master == nil || master.Addr != addr2 {
		t.Errorf("master = %+v", master)
	}
}

func TestRepairAwaitsHellosAmongRedisSentinels(t *testing.T) {
	b := newMixedFixture(t)
	hello := func(id string, epoch uint64) {
		b.step(Hello{At: b.now, ID: id, Addr: peerAddr(id), Name: "m", Master: addr1, ConfigEpoch: epoch})
	}
	w := b.m.watch("m")
	hello("s2", 0)
	hello("s3", 1)
	if w.mayRepair() {
		t.Error("may repair although a voter knows a newer master")
	}
	hello("s3", 0)
	if !w.mayRepair() {
		t.Error("may not repair although three of five agree")
	}
}
