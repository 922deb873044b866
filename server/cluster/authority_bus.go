package cluster

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// This file handles slot claims on the cluster bus under sentinel supervision. The bus still propagates
// slot ownership, but only a sentinel command can take slots away from a supervised master.

// learnSlotsSupervised updates the slot map from the slots that n advertises, while sentinels run the
// failovers. Unlike learnSlots, it never bumps this node's epoch, even on an epoch collision.
func (s *State) learnSlotsSupervised(l *Link, n *Node, p *wire.Packet) {
	if n.shardMaster().claims == p.Slots && s.slots.numDisowned == 0 {
		return
	}
	if n.IsMaster() {
		s.applyClaim(n, p.ConfigEpoch, s.filterClaim(p.ConfigEpoch, &p.Slots))
	}
	s.sendUpdateIfStale(l, n, p)
}

// handleUpdate applies the claim in an UPDATE packet, after passing it through filterClaim.
func (s *State) handleUpdate(c *wire.Claim) {
	if c.Owner == s.self.ID {
		return
	}
	rest := *c
	rest.Slots = *s.filterClaim(c.ConfigEpoch, &c.Slots)
	s.applyUpdate(&rest)
}

// filterClaim returns the slots that another master's claim is allowed to win. A master supervised by
// sentinels excludes its own slots. If those are claimed with a higher epoch, it stops serving, since
// the sentinels may have replaced it.
func (s *State) filterClaim(epoch uint64, claims *wire.Slots) *wire.Slots {
	if s.authority.supervisor == "" || !s.self.IsMaster() || failpoint.Enabled(failpoint.BusTakes) {
		return claims
	}
	rest, ours := *claims, wire.Slots{}
	for slot, owner := range s.slots.owner {
		if owner == s.self && claims.Has(slot) {
			rest.Remove(slot)
			// A claim to a slot that we are handing over is the expected result of the migration, not a
			// conflict.
			if !s.Holds(slot) || s.authority.decisionEpoch == 0 {
				ours.Add(slot)
			}
		}
	}
	bySentinels := epoch/epochsPerChange == s.authority.change && epoch%epochsPerAssignment == 0
	if ours != (wire.Slots{}) && epoch > s.self.ConfigEpoch && (bySentinels || !s.hasAssignment()) {
		s.fenceForRival(epoch, &ours)
	}
	return &rest
}
