package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// The orders of sentinels. Each names the log that it comes from and the change that it belongs to. The
// caller answers when nodes.conf is on disk.

// Order is what all of them say.
type Order struct {
	Log    string
	Change uint64
}

// ErrNotYet comes with an order that may succeed if it is given again.
var ErrNotYet = errors.New("not yet")

func notYet(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrNotYet, fmt.Sprintf(format, args...))
}

var errOldOrder = errors.New("This order is outdated")

// belongs returns why an order of the change that this node obeys is refused, nil if it is not.
func (s *State) belongs(o Order) error {
	a := &s.authority
	switch {
	case a.log == "":
		return errors.New("This node obeys no sentinels")
	case a.log != o.Log:
		return errors.New("This node obeys other sentinels")
	case a.change != o.Change && !failpoint.Made(failpoint.AnyChange):
		return errOldOrder
	}
	return nil
}

// Obey is the promise to follow a log from now on: this node votes no more, gives itself no epoch,
// and loses no slots by the bus. What it knows of the slots counts for the map that the log decides.
func (s *State) Obey(o Order) error {
	a := &s.authority
	switch {
	case a.log == o.Log && a.change == o.Change:
		return nil // it was told already
	case !isLog(o.Log) || !ofLog(o.Change*changeEpochs) || o.Change > maxChange:
		return errors.New("Invalid id of sentinels, or number of a change")
	case a.log != "" && a.log != o.Log && !failpoint.Made(failpoint.AnySet):
		return errors.New("This node obeys other sentinels")
	case o.Change <= a.change, o.Change <= s.highestEpoch()/changeEpochs:
		return errOldOrder
	case len(s.slots.migrating)+len(s.slots.importing) > 0:
		return errors.New("Slots are open here. Finish their moves first: redis-cli --cluster fix does it")
	}
	s.authority = authority{log: o.Log, change: o.Change}
	if !failpoint.Made(failpoint.LateVotes) {
		s.election = election{}
	}
	s.endHandover()
	clear(s.slots.taken)
	s.saving.due, s.saving.urgent, s.standing.due = true, true, true
	s.logf("The sentinels %s lead this cluster from now on (change %d)", o.Log, o.Change)
	return nil
}

// LeadBy makes this node the master of these slots, in an epoch that the log gave it. If it is that
// already, it may go on. asked is its newest Question that the sentinel had seen before it made sure
// that the log still says so: an order that was on its way for long makes no second master.
func (s *State) LeadBy(o Order, epoch uint64, asked time.Time, slots []int) error {
	a := &s.authority
	if a.log == "" && len(slots) == 0 && s.self.IsMaster() {
		if err := s.enter(o, epoch); err != nil {
			return err
		}
	}
	if err := s.belongs(o); err != nil {
		return err
	}
	leader := s.self.leader()
	contested := slices.ContainsFunc(slots, a.contested.Has)
	switch {
	case epoch/changeEpochs != o.Change && !failpoint.Made(failpoint.AnyChange):
		return errors.New("Invalid epoch: it is not of this change")
	case epoch < leader.ConfigEpoch && !failpoint.Made(failpoint.OldOrder), contested && epoch < a.rival && !asked.After(a.doubted), epoch == leader.ConfigEpoch && leader != s.self:
		return errOldOrder
	case asked.After(s.now) || s.since(asked) > s.trust():
		return notYet("the question that this answers is too old")
	}
	if asked.After(a.confirmed) {
		a.confirmed, s.standing.due = asked, true
	}
	if asked.After(a.doubted) { // the log has not named the rival: somebody had told us of slots that it has no more
		a.rival, a.contested = 0, wire.Slots{}
	}
	if epoch == s.self.ConfigEpoch {
		return nil
	}
	s.logf("The sentinels have made this node the master of %d slots, in epoch %d", len(slots), epoch)
	a.rival, a.contested, a.asked, a.restarted = 0, wire.Slots{}, 0, false
	s.self.ConfigEpoch, s.currentEpoch = epoch, max(s.currentEpoch, epoch)
	s.hold(slots)
	s.tell()
	return nil
}

// hold makes this node the master of these slots, in any order. The keys of others that it had are old. A
// replica may have keys of any slot: its master gave them away, and did not come to delete them.
func (s *State) hold(slots []int) {
	promoted := !s.self.IsMaster()
	if promoted {
		s.lead()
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
			s.setOwner(slot, s.successor(slot))
			lost = append(lost, slot)
		case promoted && !failpoint.Made(failpoint.KeepGiven):
			lost = append(lost, slot)
		}
	}
	if len(lost) > 0 {
		s.Outdate(lost)
		s.do(DeleteKeys{lost})
	}
}

// FollowBy makes this node a replica of the node with this id, which leads its shard in this epoch. One
// that obeys nobody yet, as it joined or came back after the masters had promised, obeys from now on.
// Sentinels that have never reached its master know no id: then it stays with the master that it has.
func (s *State) FollowBy(o Order, epoch uint64, id string) error {
	n := s.Node(id)
	if id == "" && s.authority.log == "" {
		n = s.self.Master
	}
	if n != nil && s.authority.log == "" {
		if err := s.join(o, epoch, n); err != nil {
			return err
		}
	}
	if err := s.belongs(o); err != nil {
		return err
	}
	switch {
	case n == nil:
		return notYet("node %s is not known here", id)
	case n == s.self:
		return errors.New("A node cannot follow itself")
	case epoch < s.self.leader().ConfigEpoch:
		return errOldOrder
	case s.self.Master == n:
		return nil
	}
	s.promote(n)
	n.ConfigEpoch, s.currentEpoch = max(n.ConfigEpoch, epoch), max(s.currentEpoch, epoch)
	for slot, owner := range s.slots.owner {
		if owner != s.self {
			continue
		}
		s.setOwner(slot, n)
		if s.authority.rival != epoch || !s.authority.contested.Has(slot) {
			s.slots.disown(slot) // others may have got it since: whoever claims it has it
		}
	}
	s.authority = authority{log: o.Log, change: o.Change}
	s.logf("The sentinels have made this node a replica of %s", id)
	s.follow(n)
	return nil
}

// enter has a new master without slots obey a log that governs already: the bus has told of its epochs.
func (s *State) enter(o Order, epoch uint64) error {
	switch {
	case !isLog(o.Log) || !ofLog(epoch) || epoch/changeEpochs != o.Change:
		return errors.New("Invalid id of sentinels, number of a change, or epoch")
	case o.Change <= s.authority.change:
		return errOldOrder
	case s.highestEpoch()/changeEpochs != o.Change:
		return notYet("nothing of that change is known here")
	case s.self.slots > 0:
		return errors.New("This node has slots by itself")
	}
	s.submit(o)
	return nil
}

func (s *State) submit(o Order) {
	s.authority = authority{log: o.Log, change: o.Change}
	s.election = election{}
	s.saving.due, s.saving.urgent, s.standing.due = true, true, true
	s.logf("The sentinels %s lead this cluster (change %d)", o.Log, o.Change)
}

// join has this node obey a log that governs already. That this one does is proved by the epoch that it
// gave to n, which the bus has told us: there is one map for each change. A replica of n takes any epoch of
// that change as proof, since n may have died before it heard of its own.
func (s *State) join(o Order, epoch uint64, n *Node) error {
	stays := s.self.Master == n && s.highestEpoch()/changeEpochs == o.Change
	switch {
	case !isLog(o.Log) || !ofLog(epoch) || epoch/changeEpochs != o.Change:
		return errors.New("Invalid id of sentinels, number of a change, or epoch")
	case o.Change <= s.authority.change:
		return errOldOrder
	case n.ConfigEpoch != epoch && !stays:
		return notYet("node %s does not lead in that epoch, as far as is known here", n.ID)
	case s.self.slots > 0:
		return notYet("this node has slots, and has not heard of a newer owner")
	}
	s.submit(o)
	return nil
}

// Last is what the log said of a node when its change ended.
type Last struct {
	Decided bool   // it had named masters
	Epoch   uint64 // in which this node leads; 0: it does not
	Slots   []int  // then
}

// Free ends the obedience: votes decide again, in epochs above all that the log gave. o.Change is that of
// the end. A master that has not heard of its last epoch hears of it now.
func (s *State) Free(o Order, last Last) error {
	a := &s.authority
	switch {
	case ofLog(o.Change*changeEpochs) || o.Change > maxChange:
		return errors.New("Invalid number of a change")
	case a.log == "":
		if o.Change > a.change { // it never promised anything: an order to do so may still be on its way
			a.change = o.Change
			s.saving.due, s.saving.urgent = true, true
		}
		return nil
	case a.log != o.Log:
		return errors.New("This node obeys other sentinels")
	case o.Change <= a.change:
		return errOldOrder
	}
	if last.Epoch > s.self.leader().ConfigEpoch && !failpoint.Made(failpoint.FreeForgets) {
		s.self.ConfigEpoch = last.Epoch
		s.hold(last.Slots)
	}
	s.free(o.Change, last.Decided && !failpoint.Made(failpoint.FreeForgets))
	return nil
}

// FreeByHand is Free for an operator whose sentinels are gone for good.
func (s *State) FreeByHand() error {
	if s.VotesDecide() {
		return errors.New("No sentinels lead this cluster")
	}
	last := max(s.authority.change, s.highestEpoch()/changeEpochs)
	s.free(last+2-last%2, !failpoint.Made(failpoint.FreeByHand)) // the next even one
	return nil
}

func (s *State) free(change uint64, raise bool) {
	s.authority = authority{change: change}
	if raise {
		s.currentEpoch = max(s.currentEpoch, change*changeEpochs+1)
	}
	s.logf("Votes decide again who leads in this cluster (change %d)", change)
	s.standing.due = true
	s.tell()
}
