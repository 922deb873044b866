package cluster

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Slots is the number of hash slots.
const Slots = 16384

// Route is a bit set that says whether commands on a slot can execute locally; see [State.Route].
type Route uint8

// The bits of a Route.
const (
	// Serve means that this node owns the slot, the slot is stable, and the cluster is up.
	Serve Route = 1 << iota
	// Copy means that our master owns the slot and the cluster is up, so READONLY clients may read
	// locally.
	Copy
)

// slotTable holds the owner and migration state of each slot. A slot is open while it is migrating or
// importing, which only the source and the target know.
type slotTable struct {
	routes    [Slots]Route
	owner     [Slots]*Node
	assigned  int // number of slots that have an owner
	migrating map[int]*Node
	importing map[int]*Node

	// importedFrom maps each slot migrated to this node to its previous owner, until that node stops
	// claiming it.
	importedFrom map[int]*Node

	split map[int]splitSlot // see split_slots.go

	// disowned holds the slots that their owner no longer advertises. They stay assigned to it until
	// another node claims them, so that clients see no errors.
	disowned    wire.Slots
	numDisowned int

	outdated  wire.Slots // lost slots whose keys are being deleted; see Outdated
	paused    wire.Slots // slots paused at the end of a migration; see HoldSlots
	pausedFor string
	// staged maps each slot that our master imported to the epoch in which the master may claim it; see
	// Promise.
	staged map[int]uint64
}

func (t *slotTable) init() {
	t.migrating, t.importing, t.importedFrom = map[int]*Node{}, map[int]*Node{}, map[int]*Node{}
	t.split, t.outdated = map[int]splitSlot{}, wire.Slots{}
}

// release unassigns all slots of n.
func (t *slotTable) release(n *Node) {
	for slot, owner := range t.owner {
		if owner == n {
			t.set(slot, nil)
		}
	}
}

// replacePeer redirects migrations to or from n to its promoted replica by, which has the migrated
// keys. If by is nil, the migrations are canceled.
func (t *slotTable) replacePeer(n, by *Node) {
	if failpoint.Enabled(failpoint.EndMoves) {
		by = nil
	}
	for slot, split := range t.split {
		if split.with == n {
			if t.split[slot] = (splitSlot{by, split.since}); by == nil {
				delete(t.split, slot)
			}
		}
	}
	for _, open := range []map[int]*Node{t.migrating, t.importing, t.importedFrom} {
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

// set assigns slot to n, or unassigns it if n is nil. The caller must update the route.
func (t *slotTable) set(slot int, n *Node) {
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

// disown records that the owner of slot no longer advertises it.
func (t *slotTable) disown(slot int) {
	if !t.disowned.Has(slot) {
		t.disowned.Add(slot)
		t.numDisowned++
	}
}

// reown records that the owner of slot advertises it again.
func (t *slotTable) reown(slot int) {
	if t.disowned.Has(slot) {
		t.disowned.Remove(slot)
		t.numDisowned--
	}
}

// Route returns the precomputed routing bits of slot. It is the only lookup on the command fast path.
func (s *State) Route(slot int) Route { return s.slots.routes[slot&(Slots-1)] }

// Owner returns the master that owns slot, or nil if it is unassigned.
func (s *State) Owner(slot int) *Node { return s.slots.owner[slot] }

// Migrating returns the node that slot is migrating to, or nil.
func (s *State) Migrating(slot int) *Node { return s.slots.migrating[slot] }

// MigratingSlots lists the slots for which Migrating is not nil, in any order.
func (s *State) MigratingSlots() []int { return slices.Collect(maps.Keys(s.slots.migrating)) }

// Importing returns the node that slot is being imported from, or nil.
func (s *State) Importing(slot int) *Node { return s.slots.importing[slot] }

// Held returns the slots of this node's shard.
func (s *State) Held() *wire.Slots { return &s.self.shardMaster().claims }

// Outdated reports whether the local keys of slot are stale and being deleted, because another master
// took the slot. If this node regains the slot, it does not serve it until the deletion finishes.
func (s *State) Outdated(slot int) bool { return s.slots.outdated.Has(slot) }

// OwnsSlots reports whether this node is a master with at least one slot.
func (s *State) OwnsSlots() bool { return s.self.slots > 0 }

// OutdatedSlots returns, in ascending order, the slots whose local keys are being deleted because
// another master took the slot. A replica has none, since its master drives the deletion.
func (s *State) OutdatedSlots() []int { return s.slots.outdated.Without(&wire.Slots{}) }

// Outdate marks the local keys of slots for deletion because another master took the slots. It emits no
// DeleteKeys action. A promoted replica uses it to resume a deletion that its master started.
func (s *State) Outdate(slots []int) {
	for _, slot := range slots {
		s.slots.outdated.Add(slot)
		s.changedSlot(slot)
	}
}

// Deleted must be called once all local keys of a slot that was lost to another master have been
// deleted.
func (s *State) Deleted(slot int) {
	s.slots.outdated.Remove(slot)
	s.changedSlot(slot)
}

// setOwner assigns slot to n, or unassigns it if n is nil, and updates its route.
func (s *State) setOwner(slot int, n *Node) {
	if n != s.self {
		delete(s.slots.importedFrom, slot)
	}
	if n != s.self && n != nil {
		delete(s.slots.split, slot)
	}
	s.slots.set(slot, n)
	s.changedSlot(slot)
}

// changedSlot must be called after the owner or migration state of slot changes.
func (s *State) changedSlot(slot int) {
	s.slots.routes[slot] = s.route(slot)
	s.persist.dirty, s.health.dirty = true, true
}

func (s *State) route(slot int) Route {
	owner := s.slots.owner[slot]
	switch {
	case !s.health.up || owner == nil:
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

// Range is an inclusive range of slots with the same owner.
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

// FormatSlots formats a sorted list of slots as ranges, such as 5,7-9.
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

// ParseSlots parses the output of FormatSlots.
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

// Ranges returns the assigned slot ranges in ascending order, as listed by CLUSTER SLOTS.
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

// appendOpen appends the migrating and importing slots in CLUSTER NODES format.
func (s *State) appendOpen(b []byte) []byte {
	open := slices.Concat(slices.Collect(maps.Keys(s.slots.migrating)), slices.Collect(maps.Keys(s.slots.importing)))
	slices.Sort(open)
	for _, slot := range slices.Compact(open) {
		b = append(s.appendOpenSlot(append(b, " ["...), slot), ']')
	}
	return b
}

// appendOpenSlot appends 93->-ID for a migrating slot, 77-<-ID for an importing slot, or just the
// number for a stable slot.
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
