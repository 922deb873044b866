package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// This file implements the CLUSTER subcommands that change state. Error texts match Redis's, without
// the "ERR " prefix.

// AddSlots assigns unassigned slots to this node. On error, nothing changes.
func (s *State) AddSlots(slots []int) error {
	if err := s.checkSlots(slots, func(slot int) error {
		if s.slots.owner[slot] != nil {
			return fmt.Errorf("Slot %d is already busy", slot)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, slot := range slots {
		delete(s.slots.importing, slot)
		s.setOwner(slot, s.self)
	}
	s.saveAndAnnounce()
	return nil
}

// DelSlots marks slots as unassigned in this node's view only. On error, nothing changes.
func (s *State) DelSlots(slots []int) error {
	if err := s.checkSlots(slots, func(slot int) error {
		if s.slots.owner[slot] == nil {
			return fmt.Errorf("Slot %d is already unassigned", slot)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, slot := range slots {
		s.recordSplit(slot, false)
		s.setOwner(slot, nil)
	}
	s.saveAndAnnounce()
	return nil
}

func (s *State) checkSlots(slots []int, each func(slot int) error) error {
	var seen [Slots]bool
	for _, slot := range slots {
		if slot < 0 || slot >= Slots {
			return errors.New("Invalid or out of range slot")
		}
		if err := each(slot); err != nil {
			return err
		}
		if seen[slot] {
			return fmt.Errorf("Slot %d specified multiple times", slot)
		}
		seen[slot] = true
	}
	return nil
}

// FlushSlots unassigns all slots of this node. keys is the node's key count, which must be 0.
func (s *State) FlushSlots(keys int) error {
	if keys > 0 {
		return errors.New("DB must be empty to perform CLUSTER FLUSHSLOTS.")
	}
	for slot, owner := range s.slots.owner {
		if owner == s.self {
			s.setOwner(slot, nil)
		}
	}
	s.saveAndAnnounce()
	return nil
}

// SetMigrating marks one of this node's slots as migrating to the master with the given ID.
func (s *State) SetMigrating(slot int, id string) error {
	if s.slots.owner[slot] != s.self {
		return fmt.Errorf("I'm not the owner of hash slot %d", slot)
	}
	to, err := s.migrationPeer(id)
	if err != nil {
		return err
	}
	s.slots.migrating[slot] = to
	s.persistOpenSlot(slot)
	return nil
}

// SetImporting marks a slot as importing from the master with the given ID.
func (s *State) SetImporting(slot int, id string) error {
	if s.slots.owner[slot] == s.self {
		return fmt.Errorf("I'm already the owner of hash slot %d", slot)
	}
	if s.Outdated(slot) {
		return fmt.Errorf("Stale keys of slot %d are still being deleted. Try again in a moment", slot)
	}
	from, err := s.migrationPeer(id)
	if err != nil {
		return err
	}
	s.slots.importing[slot] = from
	s.persistOpenSlot(slot)
	return nil
}

// migrationPeer looks up the source or target of a slot migration, which must be a master.
func (s *State) migrationPeer(id string) (*Node, error) {
	n := s.Node(id)
	switch {
	case n == nil:
		return nil, fmt.Errorf("I don't know about node %s", id)
	case !n.IsMaster():
		return nil, errors.New("Target node is not a master")
	}
	return n, nil
}

// SetStable clears the migrating and importing state of a slot.
func (s *State) SetStable(slot int) {
	delete(s.slots.migrating, slot)
	delete(s.slots.importing, slot)
	s.persistOpenSlot(slot)
}

// SetOwner implements CLUSTER SETSLOT NODE: it assigns a slot to master id in this node's view. keys is
// the number of local keys in the slot, which must be 0 to give the slot away.
func (s *State) SetOwner(slot int, id string, keys int) error {
	n := s.Node(id)
	switch {
	case n == nil:
		return fmt.Errorf("Unknown node %s", id)
	case !n.IsMaster():
		return errors.New("Target node is not a master")
	case s.slots.owner[slot] == s.self && n != s.self && keys > 0:
		return fmt.Errorf("Can't assign hashslot %d to a different node while I still hold keys for this hash slot.", slot)
	}
	if keys == 0 {
		delete(s.slots.migrating, slot)
	}
	wasOurs := s.slots.owner[slot] == s.self
	if n == s.self {
		s.recordSplit(slot, s.slots.importing[slot] != nil)
	}
	s.setOwner(slot, n)
	if from := s.slots.importing[slot]; n == s.self && from != nil {
		delete(s.slots.importing, slot)
		s.slots.importedFrom[slot] = from
		s.BumpEpoch() // so that our claim to the slot beats the former owner's
		s.persistImportedSlot(slot)
	}
	if wasOurs && n != s.self && s.self.slots == 0 && s.conf.ReplicaMigration {
		s.logf("Configuration change detected. Reconfiguring myself as a replica of %s", n)
		s.becomeReplicaOf(n)
	}
	return nil
}

// BumpEpoch gives this server a new config epoch, if it does not have the highest already.
func (s *State) BumpEpoch() (epoch uint64, bumped bool) {
	highest := s.highestEpoch()
	if s.self.ConfigEpoch != 0 && s.self.ConfigEpoch == highest {
		return highest, false
	}
	s.newEpoch()
	return s.currentEpoch, true
}

func (s *State) highestEpoch() uint64 {
	highest := s.currentEpoch
	for _, n := range s.nodes {
		highest = max(highest, n.ConfigEpoch)
	}
	return highest
}

// SetConfigEpoch sets the initial config epoch of a node that knows no other nodes.
func (s *State) SetConfigEpoch(epoch int64) error {
	switch {
	case epoch < 0:
		return fmt.Errorf("Invalid config epoch specified: %d", epoch)
	case len(s.nodes) > 1:
		return errors.New("The user can assign a config epoch only when the node does not know any other node.")
	case s.self.ConfigEpoch != 0:
		return errors.New("Node config epoch is already non-zero")
	}
	s.self.ConfigEpoch = uint64(epoch)
	s.currentEpoch = max(s.currentEpoch, s.self.ConfigEpoch)
	s.saveAndAnnounce()
	return nil
}

// Replicate makes this node a replica of master id. keys is the node's key count: a replica may always
// switch masters, but a master must be empty.
func (s *State) Replicate(id string, keys int) error {
	n := s.Node(id)
	switch {
	case n == nil:
		return fmt.Errorf("Unknown node %s", id)
	case n == s.self:
		return errors.New("Can't replicate myself")
	case !n.IsMaster():
		return errors.New("I can only replicate a master, not a replica.")
	case s.self.IsMaster() && (s.self.slots > 0 || keys > 0):
		return errors.New("To set a master the node must be empty and without assigned slots.")
	}
	s.becomeReplicaOf(n)
	return nil
}

// Forget removes a node from this node's node table.
func (s *State) Forget(id string) error {
	n := s.Node(id)
	_, gone := s.forgotten[id]
	switch {
	case n == nil && gone:
		return nil // already forgotten through gossip
	case n == nil:
		return fmt.Errorf("Unknown node %s", id)
	case n == s.self:
		return errors.New("I tried hard but I can't forget myself...")
	case n == s.self.Master:
		return errors.New("Can't forget my master!")
	}
	s.forgotten[id] = s.now.Add(forgetTTL)
	s.remove(n)
	// Tell the other nodes to forget the node too, if they support cluster bus extensions.
	for _, other := range s.nodes {
		if other.Flags&Extends != 0 && other.Flags&Handshake == 0 {
			p := s.gossip(wire.Pong, other)
			p.Extensions = append(p.Extensions, wire.NewForgotten(id, uint64(forgetTTL/time.Second)))
			s.send(other.outbound, p)
		}
	}
	return nil
}

// Reset forgets all other nodes and all slot assignments. A hard reset also generates a new node ID and
// zeroes the epochs. keys is the node's key count: a master must be empty, and on a replica the caller
// deletes the keys afterward.
func (s *State) Reset(hard bool, keys int) error {
	if s.self.IsMaster() && keys > 0 {
		return errors.New("CLUSTER RESET can't be called with master nodes containing keys")
	}
	s.resetManualFailover()
	if !s.self.IsMaster() {
		s.self.Flags = Myself | Master
		s.self.Master, s.self.Shard = nil, s.opt.NewID()
		s.emit(Lead{})
	}
	for _, n := range s.nodes {
		s.closeLink(n.outbound)
		s.closeLink(n.inbound)
	}
	for slot := range Slots {
		s.slots.set(slot, nil)
	}
	s.slots.init()
	s.nodes = []*Node{s.self}
	if hard {
		s.currentEpoch, s.lastVoteEpoch, s.self.ConfigEpoch = 0, 0, 0
		s.authority = authority{}
		s.self.ID, s.self.Shard = s.opt.NewID(), s.opt.NewID()
	}
	s.routeAll()
	s.health.dirty = true
	s.saveAndAnnounce()
	return nil
}

// Meet starts a handshake with the node at the given address, joining the two clusters.
func (s *State) Meet(ip string, port, busPort int) {
	s.startHandshake(Address{IP: ip, Port: port, BusPort: busPort}, SendMeet)
}

// FailureReports returns the number of masters that report node id as unreachable.
func (s *State) FailureReports(id string) (int, error) {
	n := s.Node(id)
	if n == nil {
		return 0, fmt.Errorf("Unknown node %s", id)
	}
	return s.failureReportCount(n), nil
}
