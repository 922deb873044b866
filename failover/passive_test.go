package failover

import (
	"strings"
	"testing"
	"time"
)

// newPassiveFixture returns a voter whose two peers were replaced by Redis Sentinels.
func newPassiveFixture(t *testing.T) *fixture {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2", "s3"}})
	for i, id := range []string{"s2", "s3"} {
		b.step(Peer{At: b.now, ID: id, Addr: Addr{Host: "10.0.1.1", Port: 26380 + i}, Foreign: true})
		b.step(LinkUp{At: b.now, Node: Node{Sentinel: id}})
		b.step(PingReply{At: b.now, Node: Node{Sentinel: id}, Reply: ReplyPong})
	}
	b.step(Quorum{At: b.now, Formed: true, Voters: []string{"s1", "s2", "s3"}})
	return b
}

func (b *fixture) hello(epoch uint64, master Addr) *fixture {
	return b.step(Hello{At: b.now, ID: "s2", Addr: Addr{Host: "10.0.1.1", Port: 26380}, CurrentEpoch: epoch, Name: "m",
		Master: master, ConfigEpoch: epoch})
}

// Without a Raft quorum, a sentinel adopts the master chosen by a majority of Redis Sentinels, although
// it cannot commit the change.
func TestPassiveModeAdoptsSwitch(t *testing.T) {
	b := newPassiveFixture(t)
	b.hello(5, addr2)
	if got := b.m.Agreed().Master("m").Addr; got != addr1 {
		t.Fatalf("adopted %v before CutOffAfter", got)
	}
	b.now = b.now.Add(CutOffAfter + time.Second)
	b.hello(5, addr2)
	if got := b.m.Agreed().Master("m").Addr; got != addr2 {
		t.Fatalf("switch not adopted: master = %v", got)
	}
	if !strings.Contains(formatActions[Publish](b.got), "+switch-master m 10.0.0.1 6379 10.0.0.2 6379") {
		t.Errorf("missing +switch-master in\n%s", formatActions[Publish](b.got))
	}
}

// When the Raft quorum returns, the sentinel proposes the master address that it adopted from Redis
// Sentinels, and returns to the replicated state without publishing the change again.
func TestPassiveModeEndsWithQuorum(t *testing.T) {
	b := newPassiveFixture(t)
	b.now = b.now.Add(CutOffAfter + time.Second)
	b.hello(5, addr2)
	b.step(Quorum{At: b.now, Formed: true, Leader: "s3", Voters: []string{"s1", "s2", "s3"}})
	if !strings.Contains(formatActions[Propose](b.got), "adopt") && !strings.Contains(formatActions[Propose](b.got), "foreign") {
		t.Errorf("proposed %q, want Adopt", formatActions[Propose](b.got))
	}
	if got := b.m.Agreed().Master("m").Addr; got != addr2 {
		t.Errorf("master reverted to %v", got)
	}
	b.commit(Adopt{Name: "m", Old: addr1, Addr: addr2, ConfigEpoch: 5, Why: "foreign", Source: "s1"})
	if got := b.m.Agreed(); got.Master("m").Addr != addr2 || got.Index == 0 || b.m.passive != nil {
		t.Errorf("did not return to the replicated state: %+v", got)
	}
	if strings.Contains(formatActions[Publish](b.got), "+switch-master") {
		t.Errorf("duplicate +switch-master in\n%s", formatActions[Publish](b.got))
	}
}

// If a master address adopted from Redis Sentinels is not committed in time, the sentinel reverts to
// the address in the replicated state.
func TestPassiveModeRevertsUncommittedSwitch(t *testing.T) {
	b := newPassiveFixture(t)
	b.now = b.now.Add(CutOffAfter + time.Second)
	b.hello(5, addr2)
	b.step(Quorum{At: b.now, Formed: true, Leader: "s3", Voters: []string{"s1", "s2", "s3"}})
	b.now = b.now.Add(baseProposalTimeout)
	b.step(Tick{At: b.now})
	if got := b.m.Agreed().Master("m").Addr; got != addr1 {
		t.Errorf("kept the uncommitted address %v", got)
	}
}
