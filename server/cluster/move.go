package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Slots move at once: the source sends their keys while it goes on serving them, then it holds the
// slots for a moment, sends the rest, and the target takes them by a new epoch. If the source hears
// no answer, it keeps them by an even newer one. While a log decides, that gives them to the target: see
// authority_moves.go.

// CanMove is why some slots of ours cannot move to the master with this id.
func (s *State) CanMove(slots []int, to string) error {
	n, err := s.otherEnd(to)
	switch {
	case err != nil:
		return err
	case s.unsettled() != nil:
		return s.unsettled()
	case n == s.self:
		return errors.New("The slots are to move to this node, which has them")
	case !s.self.IsMaster():
		return errors.New("Slots can only be moved by the master that owns them")
	}
	return s.checkSlots(slots, func(slot int) error {
		switch {
		case s.slots.owner[slot] != s.self:
			return fmt.Errorf("I'm not the owner of hash slot %d", slot)
		case s.slots.migrating[slot] != nil:
			return fmt.Errorf("Slot %d is moving key by key", slot)
		case s.Outdated(slot):
			return fmt.Errorf("The keys that slot %d had here before are still being deleted. Try again in a moment", slot)
		}
		return nil
	})
}

// CanReceive is why some slots of the master with this id cannot move here.
func (s *State) CanReceive(slots []int, from string) error {
	n, err := s.otherEnd(from)
	switch {
	case err != nil:
		return err
	case !s.self.IsMaster():
		return errors.New("Target node is not a master")
	case s.unsettled() != nil:
		return s.unsettled()
	case !s.standing.up:
		return errors.New("The cluster is down for the target node")
	}
	return s.checkSlots(slots, func(slot int) error {
		switch {
		case s.slots.owner[slot] != n || n == s.self:
			return fmt.Errorf("Slot %d does not belong to the node that sends it", slot)
		case s.slots.importing[slot] != nil:
			return fmt.Errorf("Slot %d is moving key by key", slot)
		case s.Outdated(slot) || s.saving.shown.outdated.Has(slot): // after a restart what comes now would be deleted
			return notYet("the keys that slot %d had there before are still being deleted", slot)
		}
		return nil
	})
}

// HighestEpoch is the highest number that this server knows of.
func (s *State) HighestEpoch() uint64 { return s.highestEpoch() }

// HoldSlots makes Route send commands on some slots of ours away, while their last writes are on the
// way to the master with the id to. nil ends that.
func (s *State) HoldSlots(slots []int, to string) {
	before := s.slots.held
	s.slots.held, s.slots.heldFor = wire.Slots{}, to
	for _, slot := range slots {
		s.slots.held.Add(slot)
	}
	for _, slot := range slices.Concat(slots, before.Without(&s.slots.held)) {
		s.slots.routes[slot] = s.route(slot)
	}
}

// Holds tells whether HoldSlots named a slot.
func (s *State) Holds(slot int) bool { return s.slots.held.Has(slot) }

// ReceiveSlots makes slots ours whose keys have all come from the master with this id. The epoch is
// the one that the source has named: it must be new to everybody, so that the source can name a newer
// one if it does not hear of this.
func (s *State) ReceiveSlots(slots []int, from string, epoch uint64) error {
	if !s.VotesDecide() {
		return errLogDecides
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
	s.tell()
	return nil
}

// YieldSlots believes that the master with this id has received slots of ours by this epoch, as if its
// own packet had said so. Who obeys a log waits for that one's word.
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
	s.saving.due = true
	s.claimed(n, epoch, &claims)
}

// KeepSlots overrides the claim that the target of a failed migration may have made with this epoch. The caller
// must have checked [State.Endorsed].
func (s *State) KeepSlots(epoch uint64) {
	if s.VotesDecide() {
		s.currentEpoch = max(s.currentEpoch, epoch)
		s.newEpoch()
	}
}

// Promise tells a replica that its master may take slots by this epoch from now on: their keys are here.
// If that one dies, nobody else may have heard who has them.
func (s *State) Promise(slots []int, epoch uint64) {
	if s.slots.promised == nil {
		s.slots.promised = map[int]uint64{}
	}
	for _, slot := range slots {
		s.slots.promised[slot] = epoch
	}
	s.currentEpoch = max(s.currentEpoch, epoch)
}

// MasterYielded tells a replica that its master deletes the keys of slots, which belong to the node with this id
// by this epoch. An append-only file repeats old messages, so a newer claim of the master stands.
func (s *State) MasterYielded(slots []int, to string, epoch uint64) {
	master, owner := s.self.Master, s.Node(to)
	if master == nil || !s.VotesDecide() {
		return
	}
	for _, slot := range slots {
		delete(s.slots.promised, slot)
		if owner != nil && owner.IsMaster() && s.slots.owner[slot] == master && master.ConfigEpoch < epoch {
			s.setOwner(slot, owner)
			owner.ConfigEpoch, s.currentEpoch = max(owner.ConfigEpoch, epoch), max(s.currentEpoch, epoch)
		}
	}
}

// keepPromises takes the slots that our master may have taken at last, unless somebody has a newer claim.
func (s *State) keepPromises() {
	if s.VotesDecide() && !failpoint.Made(failpoint.BreakPromise) {
		for slot, epoch := range s.slots.promised {
			if owner := s.slots.owner[slot]; owner == nil || owner.ConfigEpoch < epoch {
				s.setOwner(slot, s.self)
			}
		}
	}
	s.slots.promised = nil
}
