package mixed

import (
	"math/bits"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

type next = *modelcheck.Next[state]

func (c spec) steps(s state, n next) {
	for candidate := range min(candidates, firstRedis+c.Sentinels-c.Vedettes) {
		c.start(s, candidate, n)
		if s.elections[candidate].epoch == 0 {
			continue
		}
		for i := range c.Sentinels {
			c.vote(s, candidate, i, n)
		}
		c.finish(s, candidate, n)
	}
	if s.settled {
		return
	}
	for i := range c.Vedettes {
		c.learn(s, i, n)
		c.expire(s, i, n)
	}
	c.repair(s, n)
	c.settle(s, n)
}

func (c spec) majority() int { return c.Sentinels/2 + 1 }

// blocking is how many Vedette sentinels must support a claim.
func (c spec) blocking() int {
	if c.Bug == raftMajorityOnly {
		return c.raftMajority()
	}
	return c.Sentinels - c.Sentinels/2
}

func (c spec) raftMajority() int { return (c.Vedettes+c.Replaced)/2 + 1 }

// hasCluster reports whether the Vedette sentinels have bootstrapped a cluster, now or before some were replaced.
func (c spec) hasCluster() bool { return c.Vedettes+c.Replaced >= c.majority() }

// raftFailsOver reports whether the live Vedette sentinels leave a settled network's failover to Raft.
func (c spec) raftFailsOver(s state) bool {
	live := c.Vedettes - bits.OnesCount8(uint8(s.down)&(1<<c.Vedettes-1))
	switch c.Bug {
	case countReplaced:
		live += c.Replaced
	case deferToAnyLeader:
		return c.hasCluster() && live >= c.raftMajority()
	}
	return c.hasCluster() && live >= max(c.raftMajority(), c.blocking())
}

// sentinelOf returns the index of a Redis candidate. The settled network's candidate is any live Redis Sentinel.
func (c spec) sentinelOf(s state, candidate int) int {
	i := c.Vedettes + candidate - firstRedis
	for i < c.Sentinels && s.down.has(i) {
		i++
	}
	return i
}

// start begins an election. Once the network has settled, there is only one, and it must succeed.
func (c spec) start(s state, candidate int, n next) {
	switch {
	case s.elections[candidate].epoch != 0, s.winner == uint8(candidate)+1:
	case s.settled:
		isNext := candidate == firstRedis && c.sentinelOf(s, candidate) < c.Sentinels
		if c.raftFailsOver(s) {
			isNext = candidate == raft
		}
		if isNext {
			c.startIn(s, candidate, c.Epochs+1, n)
		}
	case candidate == raft:
		if c.hasCluster() && c.Vedettes >= c.raftMajority() {
			c.startIn(s, candidate, max(1, s.epoch), n)
			c.startIn(s, candidate, s.epoch+1, n)
		}
	case s.winner <= raft+1:
		rival := s.elections[2*firstRedis+1-candidate].epoch
		if rival != 0 {
			c.startIn(s, candidate, rival, n)
			return
		}
		c.startIn(s, candidate, max(1, s.epoch), n)
		c.startIn(s, candidate, s.epoch+1, n)
	}
}

func (c spec) startIn(s state, candidate int, epoch uint8, n next) {
	if epoch > c.Epochs && !s.settled {
		return
	}
	s.elections[candidate].epoch = epoch
	s.epoch = max(s.epoch, epoch)
	n.Step(s, "%s starts an election in epoch %d", nameOf(candidate), epoch)
}

func nameOf(candidate int) string {
	return [...]string{"Raft", "Redis Sentinel A", "Redis Sentinel B"}[candidate]
}

func (c spec) vote(s state, candidate, i int, n next) {
	e, b := &s.elections[candidate], &s.ballots[i]
	if s.down.has(i) || e.votes.has(i) || b.knows || c.elected(s, candidate) || !c.grants(s, candidate, i) {
		return
	}
	e.votes |= 1 << i
	b.candidate, b.epoch, b.bound = uint8(candidate), e.epoch, i < c.Vedettes
	if candidate != raft && i < c.Vedettes {
		b.redisEpoch = e.epoch
	}
	n.Step(s, "sentinel %d votes for %s", i, nameOf(candidate))
}

// grants mirrors maySupportClaim and mayVoteFor in failover/votes.go, and Redis Sentinel's rule.
func (c spec) grants(s state, candidate, i int) bool {
	epoch, b := s.elections[candidate].epoch, s.ballots[i]
	switch {
	case i >= c.Vedettes:
		return candidate != raft && epoch > b.epoch
	case candidate == raft:
		barred := b.bound && b.candidate != raft && c.Bug != voteDoesNotBar
		return epoch >= b.epoch && epoch > b.redisEpoch && !barred
	case c.Bug == neverVote, s.settled && c.raftFailsOver(s):
		return false
	case b.bound && b.candidate == raft && c.Bug != supportDoesNotBar:
		return false
	}
	claimEnded := b.candidate == raft && s.elections[raft].epoch != b.epoch && s.winner != raft+1
	return epoch > b.epoch || (epoch == b.epoch && (claimEnded || c.Bug == voteTwice))
}

func (c spec) elected(s state, candidate int) bool {
	votes := bits.OnesCount8(uint8(s.elections[candidate].votes))
	if candidate == raft {
		return votes >= c.blocking()
	}
	return votes >= c.majority()
}

// finish ends an election with a promotion, or with a timeout or the loss of the candidate.
func (c spec) finish(s state, candidate int, n next) {
	t := s
	t.elections[candidate] = election{}
	if !s.settled {
		n.Step(t, "%s gives up", nameOf(candidate))
	}
	if !c.elected(s, candidate) {
		return
	}
	t.repeated = s.winner != 0
	if s.winner == 0 {
		t.winner, t.winners = uint8(candidate)+1, s.elections[candidate].votes
	}
	n.Step(t, "%s promotes a replica", nameOf(candidate))
}

// adopts reports whether a voter accepts the result of the failover.
func (c spec) adopts(s state, i int) bool { return s.winners.has(i) && c.Bug != ignoreResult }

func (c spec) learn(s state, i int, n next) {
	if c.adopts(s, i) {
		s.ballots[i] = ballot{knows: true}
		n.Step(s, "sentinel %d adopts the new master", i)
	}
}

// expire ends the bar of a vote, after a timeout or because the Raft log shows that the claim was aborted.
func (c spec) expire(s state, i int, n next) {
	b := &s.ballots[i]
	if !b.bound {
		return
	}
	if c.Bug == forgetVote {
		t := s
		t.ballots[i] = ballot{}
		n.Step(t, "sentinel %d restarts", i)
	}
	for _, e := range s.elections {
		if e.votes.has(i) {
			return
		}
	}
	b.bound = false
	s.expired = s.expired || s.winners.has(i)
	n.Step(s, "the vote of sentinel %d expires", i)
}

// repair lets a Raft leader that has missed a Redis Sentinel's failover demote the new master.
func (c spec) repair(s state, n next) {
	if s.winner <= raft+1 || !c.hasCluster() {
		return
	}
	unaware := 0
	for i := range c.Vedettes {
		if !c.adopts(s, i) {
			unaware++
		}
	}
	needed := max(c.raftMajority(), c.blocking())
	if c.Bug == repairUnheard {
		needed = c.raftMajority()
	}
	if unaware >= needed {
		s.undone = true
		n.Step(s, "the Raft leader demotes the new master")
	}
}

// settle loses a minority of the sentinels, and lets all elections and votes time out.
func (c spec) settle(s state, n next) {
	if s.winner != 0 {
		return
	}
	s.settled, s.elections = true, [candidates]election{}
	for i := range s.ballots {
		// The remaining election has a higher epoch than any vote.
		s.ballots[i] = ballot{}
	}
	for down := range set(1) << c.Sentinels {
		s.down = down
		if bits.OnesCount8(uint8(down)) <= c.Sentinels-c.majority() {
			n.Step(s, "the network settles without the sentinels %05b", down)
		}
	}
}
