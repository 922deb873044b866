package cluster

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Slots is how many there are; a slot is a number below it.
const Slots = 16384

// Route says in one byte whether a command on a slot runs here; see [State.Route].
type Route uint8

// The bits of a Route.
const (
	// Serve: the slot is ours and closed, and the cluster is up.
	Serve Route = 1 << iota
	// Copy: the slot is our master's, and the cluster is up: clients with READONLY read here.
	Copy
)

// slots is the table of who owns what. A slot is open while its keys move from one node to
// another; only these two know of it.
type slots struct {
	routes    [Slots]Route
	owner     [Slots]*Node
	assigned  int // how many have an owner
	migrating map[int]*Node
	importing map[int]*Node

	// taken are slots whose keys have moved here, and from whom, until that one no longer claims them.
	taken map[int]*Node

	// Slots that their owner no longer claims. They stay with it, so that clients see no error,
	// until anybody else claims them.
	disowned  wire.Slots
	abandoned int // how many these are

	outdated wire.Slots // see Outdated
	held     wire.Slots // see HoldSlots
	heldFor  string
	promised map[int]uint64 // see Promise
}

func (t *slots) init() {
	t.migrating, t.importing, t.taken = map[int]*Node{}, map[int]*Node{}, map[int]*Node{}
	t.outdated = wire.Slots{}
}

// release takes all slots of a node from it.
func (t *slots) release(n *Node) {
	for slot, owner := range t.owner {
		if owner == n {
			t.set(slot, nil)
		}
	}
}

// replace lets moves from and to a node go on with another one, or end if that is nil: a replica that
// took its place has the keys that had moved.
func (t *slots) replace(n, by *Node) {
	if failpoint.Made(failpoint.EndMoves) {
		by = nil
	}
	for _, open := range []map[int]*Node{t.migrating, t.importing, t.taken} {
		for slot, other := range open {
			if other != n {
				continue
			}
			if open[slot] = by; by == nil {
				delete(open, slot)
			}
		}
	}
}

// set gives a slot to a node, or to nobody. The route is the State's.
func (t *slots) set(slot int, n *Node) {
	if old := t.owner[slot]; old != nil {
		old.slots--
		old.claims.Remove(slot)
		t.assigned--
	}
	if t.owner[slot] = n; n != nil {
		n.slots++
		n.claims.Add(slot)
		t.assigned++
	}
	t.reown(slot)
}

// disown notes that the owner of a slot no longer claims it.
func (t *slots) disown(slot int) {
	if !t.disowned.Has(slot) {
		t.disowned.Add(slot)
		t.abandoned++
	}
}

// reown notes that it does.
func (t *slots) reown(slot int) {
	if t.disowned.Has(slot) {
		t.disowned.Remove(slot)
		t.abandoned--
	}
}

// Route says whether commands on a slot run here. It is all that the usual command asks.
func (s *State) Route(slot int) Route { return s.slots.routes[slot&(Slots-1)] }

// Owner is the master of a slot, nil if it has none.
func (s *State) Owner(slot int) *Node { return s.slots.owner[slot] }

// Migrating is the node that keys of our slot are moving to, nil if it is closed.
func (s *State) Migrating(slot int) *Node { return s.slots.migrating[slot] }

// MigratingSlots lists the slots for which Migrating is not nil, in any order.
func (s *State) MigratingSlots() []int { return slices.Collect(maps.Keys(s.slots.migrating)) }

// Importing is the node that keys of a slot come from, nil if we are not importing it.
func (s *State) Importing(slot int) *Node { return s.slots.importing[slot] }

// Held are the slots of this server's shard: its own, or its master's.
func (s *State) Held() *wire.Slots { return &s.self.leader().claims }

// Outdated tells whether the keys that we have of a slot are old: another master took it, and
// they are being deleted. If it comes back meanwhile, it is not served before that is done.
func (s *State) Outdated(slot int) bool { return s.slots.outdated.Has(slot) }

// OwnsSlots reports whether this node is a master with at least one slot.
func (s *State) OwnsSlots() bool { return s.self.slots > 0 }

// OutdatedSlots lists them, in order. On a replica there are none: it waits for its master.
func (s *State) OutdatedSlots() []int { return s.slots.outdated.Without(&wire.Slots{}) }

// Outdate tells that the keys of these slots are old, as DeleteKeys does in the other direction:
// somebody began to delete them whose place this server takes.
func (s *State) Outdate(slots []int) {
	for _, slot := range slots {
		s.slots.outdated.Add(slot)
		s.changedSlot(slot)
	}
}

// Deleted must be called when the outdated keys of a slot are gone.
func (s *State) Deleted(slot int) {
	s.slots.outdated.Remove(slot)
	s.changedSlot(slot)
}

// setOwner gives a slot to a node, or to nobody.
func (s *State) setOwner(slot int, n *Node) {
	if n != s.self {
		delete(s.slots.taken, slot)
	}
	s.slots.set(slot, n)
	s.changedSlot(slot)
}

// changedSlot must be called when a slot was given to another node, opened or closed.
func (s *State) changedSlot(slot int) {
	s.slots.routes[slot] = s.route(slot)
	s.saving.due, s.standing.due = true, true
}

func (s *State) route(slot int) Route {
	owner := s.slots.owner[slot]
	switch {
	case !s.standing.up || owner == nil:
		return 0
	case owner == s.self && s.slots.migrating[slot] == nil && !s.Outdated(slot) && !s.Holds(slot):
		return Serve
	case owner == s.self.Master:
		return Copy
	}
	return 0
}

func (s *State) routeAll() {
	for slot := range s.slots.routes {
		s.slots.routes[slot] = s.route(slot)
	}
}

// Range is a run of slots with one owner, both ends included.
type Range struct {
	First, Last int
	Owner       *Node
}

func (r Range) append(b []byte) []byte {
	b = strconv.AppendInt(b, int64(r.First), 10)
	if r.Last != r.First {
		b = strconv.AppendInt(append(b, '-'), int64(r.Last), 10)
	}
	return b
}

// FormatSlots writes slots, which are in order, as 5,7-9.
func FormatSlots(slots []int) string {
	var b []byte
	for i := 0; i < len(slots); i++ {
		r := Range{First: slots[i], Last: slots[i]}
		for i+1 < len(slots) && slots[i+1] == r.Last+1 {
			i, r.Last = i+1, r.Last+1
		}
		b = append(r.append(b), ',')
	}
	return strings.TrimSuffix(string(b), ",")
}

// ParseSlots reads what FormatSlots writes.
func ParseSlots(text string) (slots []int, err error) {
	var seen wire.Slots
	for run := range strings.SplitSeq(text, ",") {
		r, err := parseRange(run)
		if err != nil {
			return nil, err
		}
		for slot := r.First; slot <= r.Last; slot++ {
			seen.Add(slot)
		}
	}
	return seen.Without(&wire.Slots{}), nil
}

// Ranges are the runs of slots that have an owner, in order: what CLUSTER SLOTS lists.
func (s *State) Ranges() (ranges []Range) {
	for slot := 0; slot < Slots; {
		first, owner := slot, s.slots.owner[slot]
		for slot < Slots && s.slots.owner[slot] == owner {
			slot++
		}
		if owner != nil {
			ranges = append(ranges, Range{First: first, Last: slot - 1, Owner: owner})
		}
	}
	return ranges
}

func (s *State) rangesByOwner() map[*Node][]Range {
	by := map[*Node][]Range{}
	for _, r := range s.Ranges() {
		by[r.Owner] = append(by[r.Owner], r)
	}
	return by
}

// appendOpen writes our open slots as CLUSTER NODES shows them.
func (s *State) appendOpen(b []byte) []byte {
	open := slices.Concat(slices.Collect(maps.Keys(s.slots.migrating)), slices.Collect(maps.Keys(s.slots.importing)))
	slices.Sort(open)
	for _, slot := range slices.Compact(open) {
		b = append(s.appendOpenSlot(append(b, " ["...), slot), ']')
	}
	return b
}

// appendOpenSlot writes 93->-ID, 77-<-ID, or the number alone if the slot is closed.
func (s *State) appendOpenSlot(b []byte, slot int) []byte {
	b = strconv.AppendInt(b, int64(slot), 10)
	if to := s.slots.migrating[slot]; to != nil {
		return append(append(b, "->-"...), to.ID...)
	}
	if from := s.slots.importing[slot]; from != nil {
		return append(append(b, "-<-"...), from.ID...)
	}
	return b
}
