package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// election is the state of a replica's failover election, which needs votes from a majority of the
// masters. Redis first waits at least 500 ms for the FAIL message to propagate. This node instead sends
// FAIL immediately before the vote request, relying on in-order delivery on each link.
type election struct {
	since       time.Time // start of the election delay; zero if no election is needed
	epoch       uint64    // epoch of the vote request; 0 until the election starts
	requestedAt time.Time
	retryAt     time.Time // when to restart the election if no majority is reached
	voters      []*Node
	// warned is true once this replica has logged that its data is not fit for a failover.
	warned bool
}

const (
	// rankDelay staggers the replicas of one master, so that the one with the highest offset starts
	// first.
	rankDelay = 50 * time.Millisecond
	// shardDelay is the extra delay per failed master with a lower node ID. Concurrent elections could
	// split the vote.
	shardDelay = 500 * time.Millisecond
	// siblingDelay is how long to postpone our election when another replica of the same master
	// requests votes.
	siblingDelay = time.Second
)

// voteTimeout returns how long after a vote request votes are accepted. It matches the time a master
// waits before voting for another replica of the same master.
func (s *State) voteTimeout() time.Duration { return max(2*s.conf.NodeTimeout, 2*time.Second) }

// backoff returns a random delay, so that replicas that have split the vote do not retry together.
func (s *State) backoff() time.Duration {
	return shardDelay + time.Duration(s.randIntN(int(shardDelay.Milliseconds())))*time.Millisecond
}

// maybeStartElection starts an election on a replica if a failover is needed and the election delay has
// passed.
func (s *State) maybeStartElection() {
	m, e := s.self.Master, &s.election
	if m == nil || m.slots == 0 || s.shutdown.active || !s.manualFailover.ready && (m.Flags&Failed == 0 && !s.masterStale() || s.conf.NoFailover) {
		s.election = election{}
		return
	}
	if !s.manualFailover.ready && !s.masterStale() && (s.barred() || s.dataTooOld()) {
		return
	}
	if e.epoch != 0 && s.now.After(e.retryAt) {
		s.election = election{} // no majority, so start over
	}
	if e.since.IsZero() {
		e.since = s.now
	}
	if e.epoch != 0 || !s.manualFailover.ready && s.since(e.since) < s.electionDelay(m) {
		return
	}
	s.currentEpoch++
	e.epoch, e.requestedAt, e.retryAt = s.currentEpoch, s.now, s.now.Add(s.voteTimeout()+s.backoff())
	s.persist.dirty, s.persist.urgent, s.persist.next.requestVotes = true, true, true
	s.logf("Starting a failover election for epoch %d.", e.epoch)
}

func (s *State) masterStale() bool { return s.opt.MasterStale != nil && s.opt.MasterStale() }

func (s *State) unfit() error {
	if s.opt.Unfit == nil {
		return nil
	}
	return s.opt.Unfit()
}

func (s *State) distrusts(r *Node) bool {
	return r.Master == s.self && s.opt.Distrusts != nil && s.opt.Distrusts(r)
}

// barred reports whether this replica must not replace its failed master, and abandons its election if so.
// It may still replace a master that restarted with older data, which would otherwise overwrite it.
func (s *State) barred() bool {
	err := s.unfit()
	if err == nil {
		return false
	}
	if !s.election.warned {
		s.warnf("Currently unable to failover: %s. CLUSTER FAILOVER FORCE promotes it without the missing writes.", err)
	}
	s.election = election{warned: true}
	return true
}

// dataTooOld reports whether this replica has been disconnected from its master for longer than
// cluster-replica-validity-factor allows.
func (s *State) dataTooOld() bool {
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

// electionDelay returns how long to wait before requesting votes, so that better-ranked replicas and
// other failed shards go first.
func (s *State) electionDelay(master *Node) (d time.Duration) {
	offset := s.opt.Offset()
	if s.unfit() != nil {
		d += 2 * siblingDelay // every other replica goes first
	}
	for _, r := range s.Replicas(master) {
		if r != s.self && r.Flags&(Failed|Suspect|NoFailover) == 0 && (r.Offset > offset || r.Offset == offset && r.ID < s.self.ID) {
			// Replica r ranks ahead of this one. Allow time for its vote request to reach this node and
			// the voters.
			d += rankDelay + min(2*r.roundTrip, siblingDelay)
			if r.Offset > offset && s.masterStale() {
				// Give replica r more time to start its election. It notices only on its next reconnect
				// that the master restarted with older data than its replicas.
				d += siblingDelay
			}
		}
	}
	// first holds the failed masters whose shards hold their elections before ours: those with a lower
	// node ID than our master and a healthy replica.
	first := map[*Node]bool{}
	for _, r := range s.nodes {
		if m := r.Master; m != nil && m.ID < master.ID && m.slots > 0 && m.Flags&Failed != 0 && r.Flags&(Failed|Suspect) == 0 {
			first[m] = true
		}
	}
	return d + time.Duration(len(first))*shardDelay
}

// requestVotes broadcasts the vote request. It is called once the election epoch is persisted.
func (s *State) requestVotes() {
	m := s.self.Master
	if m == nil || s.election.epoch == 0 {
		return
	}
	p := s.packet(wire.AuthRequest)
	// Our master may have claimed imported slots with a higher epoch. Voters that know that epoch would
	// reject a lower one.
	for _, epoch := range s.slots.staged {
		p.ConfigEpoch = max(p.ConfigEpoch, epoch)
	}
	if m.Flags&Failed != 0 {
		s.broadcast(s.failPacket(m), nil)
	}
	if s.manualFailover.ready || s.masterStale() {
		p.Marks |= wire.Forced
	}
	s.broadcast(p, nil)
}

// handleVote counts a vote for this replica and promotes it once it has a majority.
func (s *State) handleVote(by *Node, p *wire.Packet) {
	e := &s.election
	if e.epoch == 0 || p.CurrentEpoch < e.epoch || !by.IsMaster() || by.slots == 0 ||
		s.since(e.requestedAt) > s.voteTimeout() || slices.Contains(e.voters, by) {
		return
	}
	if e.voters = append(e.voters, by); len(e.voters) < s.quorum() {
		return
	}
	s.logf("Failover election won: I'm the new master.")
	s.self.ConfigEpoch = max(s.self.ConfigEpoch, e.epoch)
	s.logf("configEpoch set to %d after successful failover", s.self.ConfigEpoch)
	s.becomeMaster()
}

// handleVoteRequest decides whether to vote for replica r. The vote is sent after it is persisted.
func (s *State) handleVoteRequest(r *Node, p *wire.Packet) {
	m := r.Master
	if m != nil && m == s.self.Master && s.election.epoch == 0 {
		s.election.since = s.now.Add(siblingDelay)
	}
	if e := &s.election; e.epoch != 0 && m != s.self.Master && p.CurrentEpoch >= e.epoch && s.masterStale() {
		// Retry after a random delay. Masters that restart together cause elections in the same epoch,
		// which split the vote.
		e.retryAt = s.now.Add(s.backoff())
	}
	if !s.self.IsMaster() || s.self.slots == 0 {
		return
	}
	refuse := func(reason string) { s.warnf("Failover auth denied to %s: %s", r.ID, reason) }
	switch {
	case p.CurrentEpoch < s.currentEpoch:
		refuse("its epoch is stale")
	case s.lastVoteEpoch >= s.currentEpoch && !failpoint.Enabled(failpoint.SecondVote):
		refuse("already voted in this epoch")
	case r.IsMaster() || m == nil:
		refuse("it is a master, or its master is not known")
	case m.Flags&Failed == 0 && p.Marks&wire.Forced == 0:
		refuse("its master is up")
	case r.distrustedBy == m && p.Marks&wire.Forced == 0:
		refuse("its master reported that it may have diverged")
	case (m.votedFor != r || p.Marks&wire.Forced == 0) && s.since(m.votedAt) < 2*s.conf.NodeTimeout && !failpoint.Enabled(failpoint.SecondVote):
		refuse("already voted for a replica of its master recently")
	case s.hasNewerOwner(p):
		refuse("a slot that it claims has a newer owner")
	default:
		m.votedAt, m.votedFor, m.votedEpoch = s.now, r, s.currentEpoch
		s.lastVoteEpoch = s.currentEpoch
		s.persist.dirty, s.persist.urgent = true, true
		if failpoint.Enabled(failpoint.EarlyVote) {
			s.send(r.outbound, s.packet(wire.AuthAck))
		}
		s.persist.next.votes = append(s.persist.next.votes, r)
		s.logf("Failover auth granted to %s for epoch %d", r, s.currentEpoch)
	}
}

// hasNewerOwner reports whether any slot claimed in p has an owner with a higher config epoch.
func (s *State) hasNewerOwner(p *wire.Packet) bool {
	for slot, owner := range s.slots.owner {
		if owner != nil && p.Slots.Has(slot) && owner.ConfigEpoch > p.ConfigEpoch && !s.slots.disowned.Has(slot) {
			return true
		}
	}
	return false
}
