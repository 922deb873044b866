package cluster

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A config epoch covers all slots of a master. A master that bumps its epoch with a stale view
// therefore wins back every slot that it has lost without noticing, and the rightful owner deletes
// acknowledged writes. In an election, the voters prevent this. For atomic migrations and epoch
// collisions, a master checks with a majority of the masters by PING: a PONG endorses its claim unless
// the sender knows of a conflicting claim.

const (
	// endorsementTTL is how long another master's PONG counts as confirmation that this node owns its
	// slots, measured from the PING.
	endorsementTTL = time.Second
	// endorsementRetry is the minimum time between two PINGs that ask one node to confirm our slots for
	// the same epoch.
	endorsementRetry = 50 * time.Millisecond
)

// endorsement records a PING that asked another master to confirm this node's slot claim.
type endorsement struct {
	at    time.Time
	epoch uint64
	// disputed is true if the peer objected to our slot claim, with an UPDATE or with a PONG flagged
	// Disputed.
	disputed bool
}

// Endorsed reports whether a majority of the masters recently confirmed this master's slots, so that it
// may raise its config epoch or hand over slots. It sends PINGs for the missing confirmations, so a
// caller that gets false can ask again a round trip later.
func (s *State) Endorsed() bool {
	if s.self.slots == 0 || !s.VotesDecide() {
		return true
	}
	epoch, count := s.self.ConfigEpoch, 1
	for _, n := range s.nodes {
		if n == s.self || !n.IsMaster() || n.slots == 0 {
			continue
		}
		e, renew := n.endorsement, endorsementTTL/2
		if e.disputed {
			renew = endorsementRetry
		} else if e.epoch == epoch && s.since(e.at) < endorsementTTL {
			count++
		}
		if n.PingSent.IsZero() && s.persist.saved.epoch == epoch && (e.epoch != epoch || s.since(e.at) >= renew) {
			s.ping(n)
		}
	}
	return count >= s.quorum() && s.manualFailover.replica == nil && !s.challenged(s.self)
}

// challenged reports whether a replica of master may be winning an election with this node's vote.
func (s *State) challenged(master *Node) bool {
	return master.ConfigEpoch < master.votedEpoch && s.since(master.votedAt) <= s.voteTimeout()
}

// disputes reports whether this node refuses to confirm that n owns the slots that it advertises in the
// PING p.
func (s *State) disputes(n *Node, p *wire.Packet) bool {
	if n == nil || !n.IsMaster() || !s.VotesDecide() {
		return false
	}
	if s.challenged(n) || n.Flags&Failed != 0 && len(s.Replicas(n)) > 0 {
		return true
	}
	if p.Slots == n.claims {
		return false
	}
	for _, slot := range p.Slots.Without(&n.claims) {
		if owner := s.slots.owner[slot]; owner != nil && owner.ConfigEpoch >= p.ConfigEpoch {
			return true
		}
	}
	return false
}

// resolveCollision gives this master a new config epoch if n has the same one. Normally the master with
// the lower ID does so. If both claim the same slots, either may try, because a majority may confirm
// only one of them (see Endorsed).
func (s *State) resolveCollision(n *Node, p *wire.Packet) {
	if !n.IsMaster() || !s.self.IsMaster() || n.ConfigEpoch != s.self.ConfigEpoch {
		return
	}
	if s.slots.pausedFor != "" {
		// Keep the current epoch. A higher one would win back the slots that are being handed over to a
		// migration target.
		return
	}
	rival := p.ConfigEpoch == s.self.ConfigEpoch && len(s.self.claims.Without(&p.Slots)) < s.self.slots
	if (s.self.ID < n.ID || rival) && s.Endorsed() {
		s.newEpoch()
		s.warnf("configEpoch collision with node %s, updating my configEpoch to %d", n.ID, s.self.ConfigEpoch)
	}
}
