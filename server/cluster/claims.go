package cluster

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// learnSlots compares the slots that a node claims, for itself or its master, with what we
// know. Of two claims the one with the higher config epoch wins.
func (s *State) learnSlots(l *Link, n *Node, p *wire.Packet) {
	s.insist(n, p)
	if leader := n.leader(); leader.claims != p.Slots || s.slots.abandoned > 0 {
		if n.IsMaster() {
			s.claimed(n, p.ConfigEpoch, &p.Slots)
		}
		s.correct(l, n, p)
	}
	s.resolveCollision(n, p)
}

// insist keeps slots whose keys have moved here. Their former owner may not have heard of that, and
// still claim them, by now with a newer epoch since it took other slots: then the keys would be lost.
func (s *State) insist(n *Node, p *wire.Packet) {
	if failpoint.Made(failpoint.YieldTaken) {
		return
	}
	older := false
	for slot, from := range s.slots.taken {
		if from != n || !n.IsMaster() {
			continue
		}
		if !p.Slots.Has(slot) {
			delete(s.slots.taken, slot)
		} else if p.ConfigEpoch >= s.self.ConfigEpoch {
			older = true
		}
	}
	if older {
		s.logf("Node %s still claims slots that have moved here: my claim gets a new epoch", n)
		s.newEpoch()
	}
}

// newEpoch makes our claim to our slots the newest.
func (s *State) newEpoch() {
	s.currentEpoch = s.highestEpoch() + 1
	s.self.ConfigEpoch = s.currentEpoch
	s.tell()
}

// correct tells a node of a newer claim to slots that it believes to be its own.
func (s *State) correct(l *Link, n *Node, p *wire.Packet) {
	for slot, owner := range s.slots.owner {
		if owner == nil || owner == n || !p.Slots.Has(slot) || owner.ConfigEpoch <= p.ConfigEpoch || s.slots.disowned.Has(slot) {
			continue
		}
		c := &wire.Claim{Owner: owner.ID, ConfigEpoch: owner.ConfigEpoch, Slots: s.claimedBy(owner.claims)}
		if owner == s.self {
			if s.saving.shown.master != "" {
				return // our promotion is not on disk yet
			}
			c.ConfigEpoch, c.Slots = s.saving.shown.epoch, s.saving.shown.slots
		}
		update := s.packet(wire.Update)
		update.Claim = c
		s.send(l, update)
		return
	}
}

// claimedBy returns claims without the slots that their owner does not claim itself any more.
func (s *State) claimedBy(claims wire.Slots) wire.Slots {
	if s.slots.abandoned > 0 {
		for slot := range Slots {
			if s.slots.disowned.Has(slot) {
				claims.Remove(slot)
			}
		}
	}
	return claims
}

// update handles a newer claim that somebody told us of.
func (s *State) update(c *wire.Claim) {
	n := s.Node(c.Owner)
	if n == nil || n == s.self || n.ConfigEpoch >= c.ConfigEpoch || c.ConfigEpoch > maxEpoch || s.takesForOtherShard(n, c) {
		return
	}
	s.promote(n)
	n.ConfigEpoch = c.ConfigEpoch
	s.saving.due = true
	s.claimed(n, c.ConfigEpoch, &c.Slots)
}

// takesForOtherShard reports whether a claim would move slots of this master to another shard. An UPDATE is not
// enough for that: its slots may be older than its epoch, and include some that have migrated here since.
func (s *State) takesForOtherShard(n *Node, c *wire.Claim) bool {
	if n.Master == s.self || n.Shard == "" || s.self.Shard == "" || n.Shard == s.self.Shard {
		return false
	}
	return len(s.self.claims.Without(&c.Slots)) < s.self.slots
}

// claimed gives a master the slots that it claims, where the claim is newer than what we know.
func (s *State) claimed(n *Node, epoch uint64, claims *wire.Slots) {
	if epoch < n.replacedIn && s.VotesDecide() {
		return // it is about to follow its successor, and would discard the keys of any slot that it wins
	}
	leader := s.self.leader()
	var lost []int // of ours, or of our master's
	total := 0
	for slot, owner := range s.slots.owner {
		if !claims.Has(slot) {
			if owner == n {
				s.slots.disown(slot) // it stays with n until somebody else wants it
			}
			continue
		}
		total++
		if owner == n {
			s.slots.reown(slot)
			continue
		}
		if s.slots.importing[slot] != nil && owner != nil { // that is for whoever moves it to decide
			continue
		}
		if owner != nil && !s.slots.disowned.Has(slot) && owner.ConfigEpoch >= epoch && !failpoint.Made(failpoint.OldClaim) {
			continue
		}
		if s.halfMigrated(slot, n) {
			s.warnf("Node %s has claimed slot %d before all its keys were migrated. Keeping them for redis-cli --cluster fix", n, slot)
			s.slots.importing[slot] = n
		} else if owner == leader {
			lost = append(lost, slot)
			if failpoint.Made(failpoint.DeleteOwn) {
				continue
			}
		}
		if owner != nil && owner == n.promotedFrom && n.promotedAt.Equal(s.now) {
			owner.replacedIn = epoch
		}
		delete(s.slots.migrating, slot)
		s.setOwner(slot, n)
	}
	if len(lost) > 0 {
		s.lost(lost, n, total)
	}
}

// halfMigrated reports whether this node still has keys of a slot that it is migrating to n. They exist nowhere
// else, so n's claim does not make them outdated.
func (s *State) halfMigrated(slot int, n *Node) bool {
	return s.slots.migrating[slot] == n && s.opt.HasKeys != nil && s.opt.HasKeys(slot)
}

// lost follows the loss of slots that were ours, or our master's, to n, which claims that many
// in total.
func (s *State) lost(slots []int, n *Node, total int) {
	leader := s.self.leader()
	follows := s.conf.ReplicaMigration || total == len(slots)
	if s.named() { // a shard without slots is one all the same: only who takes the master's place is followed
		follows = n.Shard != "" && n.Shard == s.self.Shard
	}
	// Slots that our successor does not claim have migrated away since it was elected.
	replaced := s.VotesDecide() && n.promotedFrom == s.self && n.promotedAt.Equal(s.now)
	if (leader.slots == 0 && follows || replaced) && !s.holdsKeysOf(n) {
		s.logf("Configuration change detected. Reconfiguring myself as a replica of %s", n)
		s.follow(n)
		return
	}
	if leader == s.self {
		s.Outdate(slots)
		s.do(DeleteKeys{slots})
	}
}

// holdsKeysOf reports whether this node has keys of an open slot that n owns. Replicating n would discard them.
func (s *State) holdsKeysOf(n *Node) bool {
	for slot := range s.slots.importing {
		if s.slots.owner[slot] == n && n.Shard != s.self.Shard && s.opt.HasKeys != nil && s.opt.HasKeys(slot) {
			return true
		}
	}
	return false
}

// followHigher follows the master of our master, if that became a replica.
func (s *State) followHigher() {
	m := s.self.Master
	if m != nil && m.Master != nil && m.Master != s.self {
		s.logf("My master is a replica now. Reconfiguring myself as a replica of %s", m.Master)
		s.follow(m.Master)
	}
}

// follow makes this server a replica of n.
func (s *State) follow(n *Node) {
	s.endHandover()
	s.slots.release(s.self)
	clear(s.slots.migrating)
	clear(s.slots.importing)
	clear(s.slots.taken)
	s.slots.promised = nil
	s.slots.outdated = wire.Slots{} // all our keys are replaced
	s.self.Flags = s.self.Flags&^(Master|MigrateTo) | Replica
	s.self.Master = n
	n.Flags |= MigrateTo
	s.election = election{}
	s.adoptShard()
	s.routeAll()
	s.standing.due = true
	s.tell()
	s.do(Follow{n})
}

// lead makes this server the master of the slots that its master had.
func (s *State) lead() {
	old := s.self.Master
	s.self.Flags = s.self.Flags&^Replica | Master
	s.self.Master = nil
	if old != nil {
		for slot, owner := range s.slots.owner {
			if owner == old {
				s.setOwner(slot, s.self)
			}
		}
	}
	s.keepPromises()
	s.endHandover()
	s.election = election{}
	s.routeAll()
	s.tell()
	s.do(Lead{})
	s.judge()
}
