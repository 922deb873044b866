package cluster

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// learnSlots reconciles the local slot map with the slots that n advertises for itself or its master.
// The higher config epoch wins.
func (s *State) learnSlots(l *Link, n *Node, p *wire.Packet) {
	s.endSplits(n, p)
	s.defendImportedSlots(n, p)
	if master := n.shardMaster(); master.claims != p.Slots || s.slots.numDisowned > 0 {
		if n.IsMaster() {
			s.applyClaim(n, p.ConfigEpoch, &p.Slots)
		}
		s.sendUpdateIfStale(l, n, p)
	}
	s.resolveCollision(n, p)
}

// defendImportedSlots bumps our epoch if n could win back slots that were migrated from it to this
// node. n may have missed the end of the migration and raised its epoch for other slots. Accepting its
// claim would lose the keys.
func (s *State) defendImportedSlots(n *Node, p *wire.Packet) {
	if failpoint.Enabled(failpoint.YieldTaken) {
		return
	}
	older := false
	for slot, from := range s.slots.importedFrom {
		if from != n || !n.IsMaster() {
			continue
		}
		if !p.Slots.Has(slot) {
			delete(s.slots.importedFrom, slot)
		} else if p.ConfigEpoch >= s.self.ConfigEpoch {
			older = true
		}
	}
	if older {
		s.logf("Node %s still claims slots that were migrated to this node. Bumping my configEpoch", n)
		s.newEpoch()
	}
}

// newEpoch gives this node a config epoch above all known epochs and announces it.
func (s *State) newEpoch() {
	s.currentEpoch = s.highestEpoch() + 1
	s.self.ConfigEpoch = s.currentEpoch
	s.saveAndAnnounce()
}

// sendUpdateIfStale sends n an UPDATE if it advertises a slot whose owner has a higher config epoch.
func (s *State) sendUpdateIfStale(l *Link, n *Node, p *wire.Packet) {
	for slot, owner := range s.slots.owner {
		if owner == nil || owner == n || !p.Slots.Has(slot) || owner.ConfigEpoch <= p.ConfigEpoch || s.slots.disowned.Has(slot) {
			continue
		}
		c := &wire.Claim{Owner: owner.ID, ConfigEpoch: owner.ConfigEpoch, Slots: s.withoutDisowned(owner.claims)}
		if owner == s.self {
			if s.persist.saved.master != "" {
				// This node is still a replica in nodes.conf. It must not advertise a promotion that a
				// crash could undo.
				return
			}
			c.ConfigEpoch, c.Slots = s.persist.saved.epoch, s.advertisedSlots()
		}
		update := s.packet(wire.Update)
		update.Claim = c
		s.send(l, update)
		return
	}
}

// withoutDisowned returns claims minus the slots that their owner no longer advertises.
func (s *State) withoutDisowned(claims wire.Slots) wire.Slots {
	if s.slots.numDisowned > 0 {
		for slot := range Slots {
			if s.slots.disowned.Has(slot) {
				claims.Remove(slot)
			}
		}
	}
	return claims
}

// applyUpdate applies a claim relayed by a third node, if it is newer than the owner's known config
// epoch.
func (s *State) applyUpdate(c *wire.Claim) {
	n := s.Node(c.Owner)
	if n == nil || n == s.self || n.ConfigEpoch >= c.ConfigEpoch || c.ConfigEpoch > maxEpoch || s.takesForOtherShard(n, c) {
		return
	}
	s.markMaster(n)
	n.ConfigEpoch = c.ConfigEpoch
	s.persist.dirty = true
	s.applyClaim(n, c.ConfigEpoch, &c.Slots)
}

// takesForOtherShard reports whether claim c would move slots of this master to another shard. An
// UPDATE packet is not trusted to do that: its slot bitmap may be older than its epoch, and include
// slots that have since migrated to this node.
func (s *State) takesForOtherShard(n *Node, c *wire.Claim) bool {
	if n.Master == s.self || n.Shard == "" || s.self.Shard == "" || n.Shard == s.self.Shard {
		return false
	}
	return len(s.self.claims.Without(&c.Slots)) < s.self.slots
}

// applyClaim assigns to master n each claimed slot for which no equal or newer claim is known.
func (s *State) applyClaim(n *Node, epoch uint64, claims *wire.Slots) {
	if epoch < n.replacedIn && s.VotesDecide() {
		// n's replica replaced it in a later epoch. n is about to be demoted, and would discard the
		// keys of any slot that it wins.
		return
	}
	master := s.self.shardMaster()
	var lost []int // slots lost by our shard
	total := 0
	for slot, owner := range s.slots.owner {
		if !claims.Has(slot) {
			if owner == n {
				s.slots.disown(slot) // n remains the owner until another node claims the slot
			}
			continue
		}
		total++
		if owner == n {
			s.slots.reown(slot)
			continue
		}
		// The resharding tool sets the owner of an importing slot, with CLUSTER SETSLOT.
		if s.slots.importing[slot] != nil && owner != nil {
			continue
		}
		if owner != nil && !s.slots.disowned.Has(slot) && owner.ConfigEpoch >= epoch && !failpoint.Enabled(failpoint.OldClaim) {
			continue
		}
		if s.halfMigrated(slot, n) {
			s.warnf("Node %s has claimed slot %d before all its keys were migrated. Keeping them for redis-cli --cluster fix", n, slot)
			s.slots.importing[slot] = n
		} else if owner == master {
			lost = append(lost, slot)
			if failpoint.Enabled(failpoint.DeleteOwn) {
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
		s.handleLostSlots(lost, n, total)
	}
}

// handleLostSlots reacts to our shard losing slots to n, by replicating n or by deleting their keys.
// total is the number of slots that n claims.
func (s *State) handleLostSlots(slots []int, n *Node, total int) {
	master := s.self.shardMaster()
	follows := s.conf.ReplicaMigration || total == len(slots)
	// Sentinels allow a shard to have no slots, so replicate n only if it is the new master of our own
	// shard.
	if s.hasAssignment() {
		follows = n.Shard != "" && n.Shard == s.self.Shard
	}
	// If our own replica was just elected, replicate it even if it claims only some of our slots. The
	// remaining slots have migrated away since its election.
	replaced := s.VotesDecide() && n.promotedFrom == s.self && n.promotedAt.Equal(s.now)
	if (master.slots == 0 && follows || replaced) && !s.holdsKeysOf(n) {
		s.logf("Configuration change detected. Reconfiguring myself as a replica of %s", n)
		s.becomeReplicaOf(n)
		return
	}
	if master == s.self {
		s.Outdate(slots)
		s.emit(DeleteKeys{slots})
	}
}

// holdsKeysOf reports whether this node has keys of a migrating or importing slot that n owns.
// Replicating n would discard them.
func (s *State) holdsKeysOf(n *Node) bool {
	for slot := range s.slots.importing {
		if s.slots.owner[slot] == n && n.Shard != s.self.Shard && s.hasKeys(slot) {
			return true
		}
	}
	return false
}

// avoidChainedReplication switches to our master's master if our master has become a replica.
func (s *State) avoidChainedReplication() {
	m := s.self.Master
	if m != nil && m.Master != nil && m.Master != s.self {
		s.logf("My master is a replica now. Reconfiguring myself as a replica of %s", m.Master)
		s.becomeReplicaOf(m.Master)
	}
}

func (s *State) becomeReplicaOf(n *Node) {
	s.resetManualFailover()
	s.slots.release(s.self)
	clear(s.slots.migrating)
	clear(s.slots.importing)
	clear(s.slots.importedFrom)
	clear(s.slots.split)
	s.slots.staged = nil
	s.slots.outdated = wire.Slots{} // the full sync replaces all keys
	s.self.Flags = s.self.Flags&^(Master|MigrateTo) | Replica
	s.self.Master = n
	n.Flags |= MigrateTo
	s.election = election{}
	s.adoptShard()
	s.routeAll()
	s.health.dirty = true
	s.saveAndAnnounce()
	s.emit(Follow{n})
}

// becomeMaster promotes this node and takes over the slots of its former master.
func (s *State) becomeMaster() {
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
	s.claimStagedSlots()
	s.resetManualFailover()
	s.election = election{}
	s.routeAll()
	s.saveAndAnnounce()
	s.emit(Lead{})
	s.updateHealth()
}
