package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// election is how a replica takes the place of its failed master: with the votes of most
// masters. Redis waits at least half a second first, so that all have heard of the failure. We
// tell them, and ask in the same breath: on each connection the packets arrive in this order.
type election struct {
	since  time.Time // when it could have begun; zero: there is no reason for one
	epoch  uint64    // that votes are asked for; 0: none yet
	asked  time.Time
	retry  time.Time // when to start over if too few have voted
	voters []*Node
	warned bool // that our data are too old
}

const (
	// rankDelay keeps the replicas of a master apart: the one with the newest data goes first.
	rankDelay = 50 * time.Millisecond
	// shardDelay is how long to wait for each other failed master that comes first: of two
	// elections at once each may win too few votes.
	shardDelay = 500 * time.Millisecond
	// siblingDelay is how long to leave the field to another replica that asks for votes.
	siblingDelay = time.Second
)

// voteTime is how long votes count. A master votes for another replica of the same master only
// after the same time.
func (s *State) voteTime() time.Duration { return max(2*s.conf.NodeTimeout, 2*time.Second) }

// backoff returns a random delay, so that replicas that have split the vote do not retry together.
func (s *State) backoff() time.Duration {
	return shardDelay + time.Duration(s.roll(int(shardDelay.Milliseconds())))*time.Millisecond
}

// stand is the part of a replica: it begins an election when there is reason to.
func (s *State) stand() {
	m, e := s.self.Master, &s.election
	if m == nil || m.slots == 0 || s.leaving.on || !s.handover.ready && (m.Flags&Failed == 0 && !s.masterStale() || s.conf.NoFailover) {
		s.election = election{}
		return
	}
	if !s.handover.ready && !s.masterStale() && s.tooOld() {
		return
	}
	if e.epoch != 0 && s.now.After(e.retry) {
		s.election = election{} // too few voted: again
	}
	if e.since.IsZero() {
		e.since = s.now
	}
	if e.epoch != 0 || !s.handover.ready && s.since(e.since) < s.patience(m) {
		return
	}
	s.currentEpoch++
	e.epoch, e.asked, e.retry = s.currentEpoch, s.now, s.now.Add(s.voteTime()+s.backoff())
	s.saving.due, s.saving.urgent, s.saving.next.request = true, true, true
	s.logf("Starting a failover election for epoch %d.", e.epoch)
}

func (s *State) masterStale() bool { return s.opt.MasterStale != nil && s.opt.MasterStale() }

// tooOld tells whether we have been without our master for too long to take its place.
func (s *State) tooOld() bool {
	age := s.opt.Silence() - s.conf.NodeTimeout
	if f := time.Duration(s.conf.ValidityFactor); f == 0 || age <= s.conf.ReplPingPeriod+f*s.conf.NodeTimeout {
		return false
	}
	if !s.election.warned {
		s.election.warned = true
		s.warnf("Currently unable to failover: Disconnected from master for longer than allowed. Please check the 'cluster-replica-validity-factor' configuration option.")
	}
	return true
}

// patience is how long those go first who have more right to be elected.
func (s *State) patience(master *Node) (d time.Duration) {
	offset := s.opt.Offset()
	for _, r := range s.Replicas(master) {
		if r != s.self && r.Flags&(Failed|Suspect|NoFailover) == 0 && (r.Offset > offset || r.Offset == offset && r.ID < s.self.ID) {
			d += rankDelay + min(2*r.roundTrip, siblingDelay) // its request must reach us and the voters first
			if r.Offset > offset && s.masterStale() {
				d += siblingDelay // it notices a stale master only when it next reconnects
			}
		}
	}
	first := map[*Node]bool{} // failed masters before ours that can be replaced
	for _, r := range s.nodes {
		if m := r.Master; m != nil && m.ID < master.ID && m.slots > 0 && m.Flags&Failed != 0 && r.Flags&(Failed|Suspect) == 0 {
			first[m] = true
		}
	}
	return d + time.Duration(len(first))*shardDelay
}

// requestVotes asks all nodes: the epoch is on disk now.
func (s *State) requestVotes() {
	m := s.self.Master
	if m == nil || s.election.epoch == 0 {
		return
	}
	p := s.packet(wire.AuthRequest)
	for _, epoch := range s.slots.promised { // the voters may know our master by this epoch already
		p.ConfigEpoch = max(p.ConfigEpoch, epoch)
	}
	if m.Flags&Failed != 0 {
		s.broadcast(s.failPacket(m), nil)
	}
	if s.handover.ready || s.masterStale() {
		p.Marks |= wire.Forced
	}
	s.broadcast(p, nil)
}

// voted counts a vote for us.
func (s *State) voted(by *Node, p *wire.Packet) {
	e := &s.election
	if e.epoch == 0 || p.CurrentEpoch < e.epoch || !by.IsMaster() || by.slots == 0 ||
		s.since(e.asked) > s.voteTime() || slices.Contains(e.voters, by) {
		return
	}
	if e.voters = append(e.voters, by); len(e.voters) < s.quorum() {
		return
	}
	s.logf("Failover election won: I'm the new master.")
	s.self.ConfigEpoch = max(s.self.ConfigEpoch, e.epoch)
	s.logf("configEpoch set to %d after successful failover", s.self.ConfigEpoch)
	s.lead()
}

// vote answers a replica that wants to take the place of its master, if we agree.
func (s *State) vote(r *Node, p *wire.Packet) {
	m := r.Master
	if m != nil && m == s.self.Master && s.election.epoch == 0 {
		s.election.since = s.now.Add(siblingDelay)
	}
	if e := &s.election; e.epoch != 0 && m != s.self.Master && p.CurrentEpoch >= e.epoch && s.masterStale() {
		e.retry = s.now.Add(s.backoff()) // masters that restart together cause elections in the same epoch
	}
	if !s.self.IsMaster() || s.self.slots == 0 {
		return
	}
	refuse := func(why string) { s.warnf("Failover auth denied to %s: %s", r.ID, why) }
	switch {
	case p.CurrentEpoch < s.currentEpoch:
		refuse("its epoch is old")
	case s.lastVoteEpoch >= s.currentEpoch && !failpoint.Made(failpoint.SecondVote):
		refuse("already voted in this epoch")
	case r.IsMaster() || m == nil:
		refuse("it is a master, or its master is not known")
	case m.Flags&Failed == 0 && p.Marks&wire.Forced == 0:
		refuse("its master is up")
	case (m.votedFor != r || p.Marks&wire.Forced == 0) && s.since(m.votedAt) < 2*s.conf.NodeTimeout && !failpoint.Made(failpoint.SecondVote):
		refuse("another replica of its master had a vote a moment ago")
	case s.hasNewer(p):
		refuse("a slot that it claims has a newer owner")
	default:
		m.votedAt, m.votedFor, m.votedEpoch = s.now, r, s.currentEpoch
		s.lastVoteEpoch = s.currentEpoch
		s.saving.due, s.saving.urgent = true, true
		if failpoint.Made(failpoint.EarlyVote) {
			s.send(r.to, s.packet(wire.AuthAck))
		}
		s.saving.next.votes = append(s.saving.next.votes, r)
		s.logf("Failover auth granted to %s for epoch %d", r, s.currentEpoch)
	}
}

// hasNewer tells whether a slot of a packet has an owner with a newer claim.
func (s *State) hasNewer(p *wire.Packet) bool {
	for slot, owner := range s.slots.owner {
		if owner != nil && p.Slots.Has(slot) && owner.ConfigEpoch > p.ConfigEpoch && !s.slots.disowned.Has(slot) {
			return true
		}
	}
	return false
}
