package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// This file changes slot ownership during atomic slot migration. The source streams the keys while it
// keeps serving them, then briefly pauses the slots and sends the remaining writes. The target claims
// the slots with a new epoch. If the source gets no reply, it keeps them by taking a higher epoch
// still. Under supervision the sentinels reassign the slots instead; see authority_migration.go.

// CanMove returns an error if this node cannot migrate slots to the master whose ID is to.
func (s *State) CanMove(slots []int, to string) error {
	n, err := s.migrationPeer(to)
	switch {
	case err != nil:
		return err
	case s.checkAuthorityStable() != nil:
		return s.checkAuthorityStable()
	case n == s.self:
		return errors.New("The target node must differ from the source node")
	case !s.self.IsMaster():
		return errors.New("Slots can only be migrated by the master that owns them")
	}
	return s.checkSlots(slots, func(slot int) error {
		switch {
		case s.slots.owner[slot] != s.self:
			return fmt.Errorf("I'm not the owner of hash slot %d", slot)
		case s.slots.migrating[slot] != nil:
			return fmt.Errorf("Slot %d is already being migrated key by key", slot)
		case s.Outdated(slot):
			return fmt.Errorf("Stale keys of slot %d are still being deleted. Try again in a moment", slot)
		}
		return nil
	})
}

// CanReceive returns an error if this node cannot import slots from the master whose ID is from.
func (s *State) CanReceive(slots []int, from string) error {
	n, err := s.migrationPeer(from)
	switch {
	case err != nil:
		return err
	case !s.self.IsMaster():
		return errors.New("Target node is not a master")
	case s.checkAuthorityStable() != nil:
		return s.checkAuthorityStable()
	case !s.health.up:
		return errors.New("The target node reports that the cluster is down")
	}
	return s.checkSlots(slots, func(slot int) error {
		switch {
		case s.slots.owner[slot] != n || n == s.self:
			return fmt.Errorf("Slot %d does not belong to the source node", slot)
		case s.slots.importing[slot] != nil:
			return fmt.Errorf("Slot %d is already being migrated key by key", slot)
		// nodes.conf may still mark the slot's keys for deletion, from when this node lost the slot. A
		// restart would then delete the imported keys too.
		case s.Outdated(slot) || s.persist.saved.outdated.Has(slot):
			return notYet("stale keys of slot %d are still being deleted on the target", slot)
		}
		return nil
	})
}

// HighestEpoch returns the highest current or config epoch known to this node.
func (s *State) HighestEpoch() uint64 { return s.highestEpoch() }

// HoldSlots pauses slots, so that Route no longer reports Serve, while their final writes are sent to
// the master whose ID is to. It replaces the previous set; nil unpauses all slots.
func (s *State) HoldSlots(slots []int, to string) {
	before := s.slots.paused
	s.slots.paused, s.slots.pausedFor = wire.Slots{}, to
	for _, slot := range slots {
		s.slots.paused.Add(slot)
	}
	for _, slot := range slices.Concat(slots, before.Without(&s.slots.paused)) {
		s.slots.routes[slot] = s.route(slot)
	}
}

// Holds reports whether slot is paused by HoldSlots.
func (s *State) Holds(slot int) bool { return s.slots.paused.Has(slot) }

// ReceiveSlots takes ownership of slots whose keys have all been imported from the given master. The
// source chooses epoch, which must exceed all known epochs, so that it can override the claim with a
// higher one if our reply is lost. The source matches the text of the stale-epoch error.
func (s *State) ReceiveSlots(slots []int, from string, epoch uint64) error {
	if !s.VotesDecide() {
		return errSupervised
	}
	if err := s.CanReceive(slots, from); err != nil {
		return err
	}
	if highest := s.highestEpoch(); epoch <= highest || epoch > maxEpoch {
		return fmt.Errorf("Epoch %d is not newer than %d", epoch, highest)
	}
	for _, slot := range slots {
		s.setOwner(slot, s.self)
	}
	s.currentEpoch, s.self.ConfigEpoch = epoch, epoch
	s.saveAndAnnounce()
	return nil
}

// YieldSlots records that the migration target now owns slots in the given epoch, as if its claim had
// arrived on the bus. It does nothing if sentinels run the failovers, because they then reassign the
// slots too.
func (s *State) YieldSlots(slots []int, to string, epoch uint64) {
	n := s.Node(to)
	if n == nil || !s.VotesDecide() {
		return
	}
	claims := n.claims
	for _, slot := range slots {
		claims.Add(slot)
	}
	s.currentEpoch = max(s.currentEpoch, epoch)
	n.ConfigEpoch = max(n.ConfigEpoch, epoch)
	s.persist.dirty = true
	s.applyClaim(n, epoch, &claims)
}

// KeepSlots keeps this master's slots after a failed migration. The target may have claimed them in
// epoch, so it raises the config epoch above that. A majority of the masters must first have confirmed
// this master's slots; see [State.Endorsed].
func (s *State) KeepSlots(epoch uint64) {
	if s.VotesDecide() {
		s.currentEpoch = max(s.currentEpoch, epoch)
		s.newEpoch()
	}
}

// Promise records on a replica that its master has imported slots and may now claim them in the given
// epoch. If the master fails, this replica may be the only node that knows of the claim.
func (s *State) Promise(slots []int, epoch uint64) {
	if s.slots.staged == nil {
		s.slots.staged = map[int]uint64{}
	}
	for _, slot := range slots {
		s.slots.staged[slot] = epoch
	}
	s.currentEpoch = max(s.currentEpoch, epoch)
}

// MasterYielded records on a replica that its master is deleting the keys of slots that another node
// won in the given epoch. AOF replay repeats old messages, so a newer claim by the master takes
// precedence.
func (s *State) MasterYielded(slots []int, to string, epoch uint64) {
	master, owner := s.self.Master, s.Node(to)
	if master == nil || !s.VotesDecide() {
		return
	}
	for _, slot := range slots {
		delete(s.slots.staged, slot)
		if owner != nil && owner.IsMaster() && s.slots.owner[slot] == master && master.ConfigEpoch < epoch {
			s.setOwner(slot, owner)
			owner.ConfigEpoch, s.currentEpoch = max(owner.ConfigEpoch, epoch), max(s.currentEpoch, epoch)
		}
	}
}

// claimStagedSlots is called on promotion. It takes the slots that the former master had imported (see
// Promise), unless another node claims them with a higher epoch.
func (s *State) claimStagedSlots() {
	if s.VotesDecide() && !failpoint.Enabled(failpoint.BreakPromise) {
		for slot, epoch := range s.slots.staged {
			if owner := s.slots.owner[slot]; owner == nil || owner.ConfigEpoch < epoch {
				s.setOwner(slot, s.self)
			}
		}
	}
	s.slots.staged = nil
}
