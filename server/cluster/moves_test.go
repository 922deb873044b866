package cluster

import (
	"fmt"
	"slices"
	"time"
)

// movingSlots is how many slots of each master have keys in the world, and move.
const movingSlots = 2

// count is how many keys of a slot a machine has.
func (m *machine) count(slot int) (n int) {
	for k := range m.keys {
		if k.slot == slot {
			n++
		}
	}
	return n
}

// usable tells whether commands reach a machine that is a master.
func (m *machine) usable() bool {
	return m.State != nil && !m.w.now.Before(m.stalled) && m.self.IsMaster() && m.master == nil
}

// adopt is what a server does with the data that it has when it begins to lead.
func (m *machine) adopt() {
	if !m.self.IsMaster() {
		return
	}
	m.finishDeleting()
	for k := range m.keys {
		switch owner := m.Owner(k.slot); {
		case owner == nil:
			_ = m.AddSlots([]int{k.slot})
		case owner != m.self && m.Importing(k.slot) == nil:
			_ = m.SetImporting(k.slot, owner.ID)
		}
	}
}

// migrate sends a key from one machine to another. If the connection breaks at the wrong moment both
// have it.
func (w *world) migrate(k worldKey, from, to *machine) bool {
	if !from.usable() || !to.usable() || !w.reaches(from, to) || !to.Up() || w.now.Before(from.paused) || w.now.Before(to.paused) ||
		to.Importing(k.slot) == nil && (to.Owner(k.slot) != to.self || to.Outdated(k.slot)) {
		return false
	}
	to.keys[k] = true
	if w.rand.IntN(20) == 0 {
		return false
	}
	delete(from.keys, k)
	return true
}

// move takes a slot from one machine to another as redis-cli does. It goes on while each step
// succeeds, and redis-cli itself may die after any of them.
func (w *world) move(slot int, from, to *machine) {
	steps := []func() bool{
		func() bool { return to.usable() && from.usable() && to.SetImporting(slot, from.self.ID) == nil },
		func() bool { return to.usable() && from.usable() && from.SetMigrating(slot, to.self.ID) == nil },
		func() bool { return w.migrate(worldKey{slot, 0}, from, to) },
		func() bool { return w.migrate(worldKey{slot, 1}, from, to) },
	}
	for _, m := range append([]*machine{to, from}, w.machines...) {
		steps = append(steps, func() bool {
			if !to.usable() || !m.usable() {
				return m != to && m != from // others hear of it in any case
			}
			return m.SetOwner(slot, to.self.ID, m.count(slot)) == nil
		})
	}
	w.log = append(w.log, fmt.Sprintf("slot %d moves from m%d to m%d", slot, from.n, to.n))
	var next func(i int)
	next = func(i int) {
		if i > 4 && to.State != nil && to.Owner(slot) == to.self && !to.Keeps(slot) && !to.saving.failed { // it answers when its claim is on disk
			w.after(5*time.Millisecond, func() { next(i) })
			return
		}
		if i > 4 && to.State != nil && to.saving.failed {
			return
		}
		if i == len(steps) || !steps[i]() || w.rand.IntN(12) == 0 {
			w.log = append(w.log, fmt.Sprintf("the move of slot %d ends after %d steps", slot, i))
			return
		}
		from.actIfUp()
		to.actIfUp()
		w.after(w.ms(0, 200), func() { next(i + 1) })
	}
	next(0)
}

func (m *machine) actIfUp() {
	if m.State != nil {
		m.act()
	}
}

// masters are the machines that lead a shard.
func (w *world) masters() (masters []*machine) {
	for _, m := range w.machines {
		if m.usable() {
			masters = append(masters, m)
		}
	}
	return masters
}

// moveSomething begins a move of a slot that has keys.
func (w *world) moveSomething() {
	masters := w.masters()
	if len(masters) < 2 {
		return
	}
	from, to := masters[w.rand.IntN(len(masters))], masters[w.rand.IntN(len(masters))]
	var slots []int
	for _, slot := range w.slots {
		if from.Owner(slot) == from.self {
			slots = append(slots, slot)
		}
	}
	if from != to && len(slots) > 0 {
		w.move(slots[w.rand.IntN(len(slots))], from, to)
	}
}

// fix finishes or undoes what a move has left of a slot, as redis-cli --cluster fix does.
func (w *world) fix(slot int) {
	var owners, migrating, importing []*machine
	masters := w.masters()
	slices.SortStableFunc(masters, func(a, b *machine) int { return b.count(slot) - a.count(slot) })
	open := false
	for _, m := range masters {
		open = open || m.Migrating(slot) != nil || m.Importing(slot) != nil
		if m.Owner(slot) == m.self {
			owners = append(owners, m)
		}
	}
	if !open && len(owners) == 1 {
		return
	}
	w.log = append(w.log, fmt.Sprintf("slot %d is fixed", slot))
	owner := append(owners, masters...)[0] // who has it, or most of its keys
	if len(owners) != 1 {
		for _, m := range masters {
			_ = m.DelSlots([]int{slot})
		}
		_ = owner.AddSlots([]int{slot})
		owner.SetStable(slot)
		owner.BumpEpoch()
	}
	for _, m := range masters {
		if m.Migrating(slot) != nil {
			migrating = append(migrating, m)
		} else if m != owner && (m.Importing(slot) != nil || m.count(slot) > 0) {
			importing = append(importing, m)
		}
	}
	to := owner
	if len(migrating) == 1 && len(importing) == 1 {
		to = importing[0] // the move goes on
		_ = to.SetImporting(slot, migrating[0].self.ID)
	}
	for _, from := range masters {
		for n := range 2 {
			if k := (worldKey{slot, n}); from != to && from.keys[k] {
				to.keys[k] = true
				delete(from.keys, k)
			}
		}
	}
	for _, m := range append([]*machine{to}, masters...) {
		if err := m.SetOwner(slot, to.self.ID, m.count(slot)); err != nil {
			w.failf("slot %d cannot be fixed: m%d: %v", slot, m.n, err)
		}
		m.SetStable(slot)
	}
	for _, m := range masters {
		m.act()
	}
}

// misplaced says which key is not exactly where it should be; empty: none. Keys that the failover
// of a master lost, or brought back, do not count.
func (w *world) misplaced() string {
	for _, slot := range w.slots {
		for n := range 2 {
			k, holders := worldKey{slot, n}, 0
			for _, m := range w.masters() {
				if m.keys[k] {
					holders++
				}
			}
			if holders != 1 && !w.excused[k] {
				return fmt.Sprintf("%d masters have key %d of slot %d", holders, n, slot)
			}
		}
	}
	return ""
}

// dump notes what each node knows, for a failure.
func (w *world) dump() {
	for _, m := range w.machines {
		if m.State != nil {
			w.log = append(w.log, fmt.Sprintf("m%d is up: %v, outdated %v, keys %v\n%s", m.n, m.Up(), m.OutdatedSlots(), m.keys, m.File()))
		}
	}
}
