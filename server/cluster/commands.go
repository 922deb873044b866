package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// What CLUSTER subcommands change. The text of an error is Redis's, without "ERR ".

// AddSlots gives slots without an owner to this server: all or none.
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
	s.tell()
	return nil
}

// DelSlots forgets who owns slots: all or none. Only this server forgets it.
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
		s.setOwner(slot, nil)
	}
	s.tell()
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

// FlushSlots forgets the slots of this server. keys is how many keys it has.
func (s *State) FlushSlots(keys int) error {
	if keys > 0 {
		return errors.New("DB must be empty to perform CLUSTER FLUSHSLOTS.")
	}
	for slot, owner := range s.slots.owner {
		if owner == s.self {
			s.setOwner(slot, nil)
		}
	}
	s.tell()
	return nil
}

// SetMigrating opens a slot of ours: its keys are moving to the master with this id.
func (s *State) SetMigrating(slot int, id string) error {
	if s.slots.owner[slot] != s.self {
		return fmt.Errorf("I'm not the owner of hash slot %d", slot)
	}
	to, err := s.otherEnd(id)
	if err != nil {
		return err
	}
	s.slots.migrating[slot] = to
	s.opened(slot)
	return nil
}

// SetImporting opens a slot: its keys come from the master with this id.
func (s *State) SetImporting(slot int, id string) error {
	if s.slots.owner[slot] == s.self {
		return fmt.Errorf("I'm already the owner of hash slot %d", slot)
	}
	if s.Outdated(slot) {
		return fmt.Errorf("The keys that slot %d had here are still being deleted. Try again in a moment", slot)
	}
	from, err := s.otherEnd(id)
	if err != nil {
		return err
	}
	s.slots.importing[slot] = from
	s.opened(slot)
	return nil
}

// otherEnd finds the master that a slot moves to or comes from.
func (s *State) otherEnd(id string) (*Node, error) {
	n := s.Node(id)
	switch {
	case n == nil:
		return nil, fmt.Errorf("I don't know about node %s", id)
	case !n.IsMaster():
		return nil, errors.New("Target node is not a master")
	}
	return n, nil
}

// SetStable closes a slot.
func (s *State) SetStable(slot int) {
	delete(s.slots.migrating, slot)
	delete(s.slots.importing, slot)
	s.opened(slot)
}

// SetOwner gives a slot to the master with this id, as this server sees it. keys is how many
// keys it has here: they must have moved before.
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
	s.setOwner(slot, n)
	if from := s.slots.importing[slot]; n == s.self && from != nil {
		delete(s.slots.importing, slot)
		s.slots.taken[slot] = from
		s.BumpEpoch() // so that our claim is newer than the former owner's
		s.take(slot)
	}
	if wasOurs && n != s.self && s.self.slots == 0 && s.conf.ReplicaMigration {
		s.logf("Configuration change detected. Reconfiguring myself as a replica of %s", n)
		s.follow(n)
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

// SetConfigEpoch gives this server its first config epoch, while it is alone.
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
	s.tell()
	return nil
}

// Replicate makes this server a replica of the master with this id. keys is how many keys it
// has: a replica may change its master, but a master must be empty to become one.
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
	s.follow(n)
	return nil
}

// Forget removes a node from the table of this server.
func (s *State) Forget(id string) error {
	n := s.Node(id)
	_, gone := s.forgotten[id]
	switch {
	case n == nil && gone:
		return nil // another node has told us
	case n == nil:
		return fmt.Errorf("Unknown node %s", id)
	case n == s.self:
		return errors.New("I tried hard but I can't forget myself...")
	case n == s.self.Master:
		return errors.New("Can't forget my master!")
	}
	s.forgotten[id] = s.now.Add(forgetFor)
	s.remove(n)
	for _, other := range s.nodes { // newer versions forget it, too
		if other.Flags&Extends != 0 && other.Flags&Handshake == 0 {
			p := s.gossip(wire.Pong, other)
			p.Extensions = append(p.Extensions, wire.NewForgotten(id, uint64(forgetFor/time.Second)))
			s.send(other.to, p)
		}
	}
	return nil
}

// Reset forgets all other nodes and all slots; hard, also who we are and all epochs. keys is
// how many keys this server has: of a replica the caller deletes them then, a master must have none.
func (s *State) Reset(hard bool, keys int) error {
	if s.self.IsMaster() && keys > 0 {
		return errors.New("CLUSTER RESET can't be called with master nodes containing keys")
	}
	s.endHandover()
	if !s.self.IsMaster() {
		s.self.Flags = Myself | Master
		s.self.Master, s.self.Shard = nil, s.opt.NewID()
		s.do(Lead{})
	}
	for _, n := range s.nodes {
		s.hangUp(n.to)
		s.hangUp(n.from)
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
	s.standing.due = true
	s.tell()
	return nil
}

// Meet begins to make another node known: there will be one cluster of both.
func (s *State) Meet(ip string, port, busPort int) {
	s.handshake(Address{IP: ip, Port: port, BusPort: busPort}, SendMeet)
}

// FailureReports counts the masters that do not reach the node with this id.
func (s *State) FailureReports(id string) (int, error) {
	n := s.Node(id)
	if n == nil {
		return 0, fmt.Errorf("Unknown node %s", id)
	}
	return s.reportsOf(n), nil
}
