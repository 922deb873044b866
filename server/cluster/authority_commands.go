package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// This file implements the commands that supervising sentinels send to a node. The caller must reply
// only after nodes.conf is persisted.

// Order is the fencing token in every sentinel command: the sentinel cluster's ID (Log) and the change
// number, which increases whenever supervision starts or ends.
type Order struct {
	Log    string
	Change uint64
}

// ErrNotYet is wrapped by errors for commands that may succeed if retried.
var ErrNotYet = errors.New("not yet")

func notYet(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrNotYet, fmt.Sprintf(format, args...))
}

var errStaleCommand = errors.New("This sentinel command is stale")

// checkFencingToken returns an error unless o names the sentinel cluster that supervises this node and
// the current period of supervision.
func (s *State) checkFencingToken(o Order) error {
	a := &s.authority
	switch {
	case a.supervisor == "":
		return errors.New("This node is not supervised by sentinels")
	case a.supervisor != o.Log:
		return errors.New("This node is supervised by another sentinel cluster")
	case a.change != o.Change && !failpoint.Enabled(failpoint.AnyChange):
		return errStaleCommand
	}
	return nil
}

// Obey puts this node under sentinel supervision. It stops voting and bumping its epoch, and no longer
// loses slots to claims on the cluster bus. The sentinels use its view of the slots to compute the
// initial slot map.
func (s *State) Obey(o Order) error {
	a := &s.authority
	switch {
	case a.supervisor == o.Log && a.change == o.Change:
		return nil // duplicate command
	case !isSupervisorID(o.Log) || !isSupervisedEpoch(o.Change*epochsPerChange) || o.Change > maxChange:
		return errors.New("Invalid sentinel cluster ID or change number")
	case a.supervisor != "" && a.supervisor != o.Log && !failpoint.Enabled(failpoint.AnySet):
		return errors.New("This node is supervised by another sentinel cluster")
	case o.Change <= a.change, o.Change <= s.highestEpoch()/epochsPerChange:
		return errStaleCommand
	case len(s.slots.migrating)+len(s.slots.importing) > 0:
		return errors.New("Slots are open on this node. Finish migrating them first, for example with redis-cli --cluster fix")
	}
	s.authority = authority{supervisor: o.Log, change: o.Change}
	if !failpoint.Enabled(failpoint.LateVotes) {
		s.election = election{}
	}
	s.resetManualFailover()
	clear(s.slots.importedFrom)
	s.persist.dirty, s.persist.urgent, s.health.dirty = true, true, true
	s.logf("Sentinel cluster %s now supervises this cluster (change %d)", o.Log, o.Change)
	return nil
}

// LeadBy makes this node the master of slots in a sentinel-assigned epoch, or renews its lease to serve
// them if it already has that epoch. asked is a timestamp from [State.Question], which the sentinel
// read before verifying the assignment against the Raft log. The lease runs from that time, so a
// delayed command cannot create a second master.
func (s *State) LeadBy(o Order, epoch uint64, asked time.Time, slots []int) error {
	a := &s.authority
	if a.supervisor == "" && len(slots) == 0 && s.self.IsMaster() {
		if err := s.joinAsMaster(o, epoch); err != nil {
			return err
		}
	}
	if err := s.checkFencingToken(o); err != nil {
		return err
	}
	master := s.self.shardMaster()
	contested := slices.ContainsFunc(slots, a.contested.Has)
	switch {
	case epoch/epochsPerChange != o.Change && !failpoint.Enabled(failpoint.AnyChange):
		return errors.New("Invalid epoch: it does not match the change number")
	case epoch < master.ConfigEpoch && !failpoint.Enabled(failpoint.OldOrder), contested && epoch < a.rivalEpoch && !asked.After(a.rivalSeenAt), epoch == master.ConfigEpoch && master != s.self:
		return errStaleCommand
	case asked.After(s.now) || s.since(asked) > s.leaseDuration():
		return notYet("the lease challenge has expired")
	}
	if asked.After(a.confirmedAt) {
		a.confirmedAt, s.health.dirty = asked, true
	}
	// A sentinel confirmed this master after another one claimed its slots, so that claim was stale.
	if asked.After(a.rivalSeenAt) {
		a.rivalEpoch, a.contested = 0, wire.Slots{}
	}
	if epoch == s.self.ConfigEpoch {
		return nil
	}
	s.logf("The sentinels made this node the master of %d slots in epoch %d", len(slots), epoch)
	a.rivalEpoch, a.contested, a.decisionEpoch, a.restarted = 0, wire.Slots{}, 0, false
	s.self.ConfigEpoch, s.currentEpoch = epoch, max(s.currentEpoch, epoch)
	s.assignSlots(slots)
	s.saveAndAnnounce()
	return nil
}

// assignSlots makes this node the master of exactly the given slots, which need not be sorted, and
// deletes the keys of slots that it loses. A promoted replica deletes the keys of all other slots,
// because its master may have failed before deleting migrated keys.
func (s *State) assignSlots(slots []int) {
	promoted := !s.self.IsMaster()
	if promoted {
		s.becomeMaster()
	}
	var mine [Slots]bool
	for _, slot := range slots {
		if mine[slot] = true; s.slots.owner[slot] != s.self {
			s.setOwner(slot, s.self)
		}
	}
	var lost []int
	for slot, owner := range s.slots.owner {
		switch {
		case mine[slot]:
		case owner == s.self:
			s.setOwner(slot, s.handoverTarget(slot))
			lost = append(lost, slot)
		case promoted && !failpoint.Enabled(failpoint.KeepGiven):
			lost = append(lost, slot)
		}
	}
	if len(lost) > 0 {
		s.Outdate(lost)
		s.emit(DeleteKeys{lost})
	}
}

// FollowBy makes this node a replica of node id, the shard's master in the given epoch. A node that
// joined or returned after supervision began also becomes supervised. id is empty if the sentinels have
// never reached the master; the node then keeps its current master.
func (s *State) FollowBy(o Order, epoch uint64, id string) error {
	n := s.Node(id)
	if id == "" && s.authority.supervisor == "" {
		n = s.self.Master
	}
	if n != nil && s.authority.supervisor == "" {
		if err := s.joinAsReplica(o, epoch, n); err != nil {
			return err
		}
	}
	if err := s.checkFencingToken(o); err != nil {
		return err
	}
	switch {
	case n == nil:
		return notYet("unknown node %s", id)
	case n == s.self:
		return errors.New("A node cannot replicate itself")
	case epoch < s.self.shardMaster().ConfigEpoch:
		return errStaleCommand
	case s.self.Master == n:
		return nil
	}
	s.markMaster(n)
	n.ConfigEpoch, s.currentEpoch = max(n.ConfigEpoch, epoch), max(s.currentEpoch, epoch)
	for slot, owner := range s.slots.owner {
		if owner != s.self {
			continue
		}
		s.setOwner(slot, n)
		if s.authority.rivalEpoch != epoch || !s.authority.contested.Has(slot) {
			// The slot may have migrated away from n since the failover, so let any master's claim to
			// it win.
			s.slots.disown(slot)
		}
	}
	s.authority = authority{supervisor: o.Log, change: o.Change}
	s.logf("The sentinels made this node a replica of %s", id)
	s.becomeReplicaOf(n)
	return nil
}

// joinAsMaster puts a new master without slots under the sentinels that already run the cluster's
// failovers. The node must have seen, on the cluster bus, an epoch that those sentinels assigned since
// they took control.
func (s *State) joinAsMaster(o Order, epoch uint64) error {
	switch {
	case !isSupervisorID(o.Log) || !isSupervisedEpoch(epoch) || epoch/epochsPerChange != o.Change:
		return errors.New("Invalid sentinel cluster ID, change number or epoch")
	case o.Change <= s.authority.change:
		return errStaleCommand
	case s.highestEpoch()/epochsPerChange != o.Change:
		return notYet("this node has seen no epoch with that change number")
	case s.self.slots > 0:
		return errors.New("This node already owns slots")
	}
	s.acceptSupervision(o)
	return nil
}

func (s *State) acceptSupervision(o Order) {
	s.authority = authority{supervisor: o.Log, change: o.Change}
	s.election = election{}
	s.persist.dirty, s.persist.urgent, s.health.dirty = true, true, true
	s.logf("Sentinel cluster %s supervises this cluster (change %d)", o.Log, o.Change)
}

// joinAsReplica puts this node, as a replica of n, under the sentinels that already run the cluster's
// failovers. Only one slot map is committed each time sentinels take control, so the command is genuine
// if epoch matches the one that n advertises on the cluster bus. An existing replica of n accepts any
// epoch assigned since they took control as proof, because n may have failed before receiving its own.
func (s *State) joinAsReplica(o Order, epoch uint64, n *Node) error {
	stays := s.self.Master == n && s.highestEpoch()/epochsPerChange == o.Change
	switch {
	case !isSupervisorID(o.Log) || !isSupervisedEpoch(epoch) || epoch/epochsPerChange != o.Change:
		return errors.New("Invalid sentinel cluster ID, change number or epoch")
	case o.Change <= s.authority.change:
		return errStaleCommand
	case n.ConfigEpoch != epoch && !stays:
		return notYet("node %s is not known to be a master in that epoch", n.ID)
	case s.self.slots > 0:
		return notYet("this node owns slots and has seen no newer claim to them")
	}
	s.acceptSupervision(o)
	return nil
}

// Last is the final role, epoch and slots that the sentinels assign to a node when they stop
// supervising the cluster.
type Last struct {
	Decided bool   // whether the sentinels had committed a slot map
	Epoch   uint64 // epoch in which this node is a master; 0 if it is not one
	Slots   []int  // slots that this node owns in Epoch
}

// Free ends the sentinels' control of failovers. Elections resume, using epochs above all those that
// the sentinels assigned. o.Change is the sequence number of this switch, which is even for a switch to
// elections. A master that missed its final epoch and slots takes them from last.
func (s *State) Free(o Order, last Last) error {
	a := &s.authority
	switch {
	case isSupervisedEpoch(o.Change*epochsPerChange) || o.Change > maxChange:
		return errors.New("Invalid change number")
	case a.supervisor == "":
		// No sentinels supervise this node, but record the command's sequence number anyway, so that a
		// delayed command to start supervision (Obey) is rejected.
		if o.Change > a.change {
			a.change = o.Change
			s.persist.dirty, s.persist.urgent = true, true
		}
		return nil
	case a.supervisor != o.Log:
		return errors.New("This node is supervised by another sentinel cluster")
	case o.Change <= a.change:
		return errStaleCommand
	}
	if last.Epoch > s.self.shardMaster().ConfigEpoch && !failpoint.Enabled(failpoint.FreeForgets) {
		s.self.ConfigEpoch = last.Epoch
		s.assignSlots(last.Slots)
	}
	s.endSupervision(o.Change, last.Decided && !failpoint.Enabled(failpoint.FreeForgets))
	return nil
}

// FreeByHand ends supervision at an operator's request, for when the sentinels are permanently lost.
// The cluster tools match the text of its error.
func (s *State) FreeByHand() error {
	if s.VotesDecide() {
		return errors.New("No sentinels lead this cluster")
	}
	last := max(s.authority.change, s.highestEpoch()/epochsPerChange)
	// Switches of failover mode are numbered, and even numbers mean that elections choose the masters.
	// Advance to the next even number.
	s.endSupervision(last+2-last%2, !failpoint.Enabled(failpoint.FreeByHand))
	return nil
}

func (s *State) endSupervision(change uint64, raise bool) {
	s.authority = authority{change: change}
	if raise {
		s.currentEpoch = max(s.currentEpoch, change*epochsPerChange+1)
	}
	s.logf("Sentinel supervision has ended and failover elections are enabled again (change %d)", change)
	s.health.dirty = true
	s.saveAndAnnounce()
}
