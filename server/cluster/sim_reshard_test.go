package cluster

import (
	"fmt"
	"slices"
	"time"
)

// movingSlots is the number of slots per master that hold keys and are migrated in the simulation.
const movingSlots = 2

// count returns the number of keys that m has in slot.
func (m *simNode) count(slot int) (n int) {
	for k := range m.keys {
		if k.slot == slot {
			n++
		}
	}
	return n
}

// usable reports whether m is a running, responsive master.
func (m *simNode) usable() bool {
	return m.State != nil && !m.w.now.Before(m.stalled) && m.self.IsMaster() && m.master == nil
}

// reconcileKeys mimics a new master that finds keys in slots it does not own: it claims unassigned
// slots and marks the others as importing.
func (m *simNode) reconcileKeys() {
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

// migrateKey simulates MIGRATE and reports success. A random connection failure can leave the key on
// both nodes.
func (w *simulation) migrateKey(k simKey, from, to *simNode) bool {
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

// migrateSlot migrates a slot as redis-cli does. It stops at the first failed step, or at random to
// simulate a crash of redis-cli.
func (w *simulation) migrateSlot(slot int, from, to *simNode) {
	steps := []func() bool{
		func() bool { return to.usable() && from.usable() && to.SetImporting(slot, from.self.ID) == nil },
		func() bool { return to.usable() && from.usable() && from.SetMigrating(slot, to.self.ID) == nil },
		func() bool { return w.migrateKey(simKey{slot, 0}, from, to) },
		func() bool { return w.migrateKey(simKey{slot, 1}, from, to) },
	}
	for _, m := range append([]*simNode{to, from}, w.nodes...) {
		steps = append(steps, func() bool {
			if !to.usable() || !m.usable() {
				return m != to && m != from // other nodes learn the new owner from the bus
			}
			return m.SetOwner(slot, to.self.ID, m.count(slot)) == nil
		})
	}
	w.log = append(w.log, fmt.Sprintf("slot %d moves from m%d to m%d", slot, from.n, to.n))
	var next func(i int)
	next = func(i int) {
		if i > 4 && to.State != nil && to.Owner(slot) == to.self && !to.Keeps(slot) && !to.persist.failed { // the target replies only once its claim is persisted
			w.after(5*time.Millisecond, func() { next(i) })
			return
		}
		if i > 4 && to.State != nil && to.persist.failed {
			return
		}
		if i == len(steps) || !steps[i]() || w.rand.IntN(12) == 0 {
			w.log = append(w.log, fmt.Sprintf("migration of slot %d ends after %d steps", slot, i))
			return
		}
		from.runActionsIfUp()
		to.runActionsIfUp()
		w.after(w.ms(0, 200), func() { next(i + 1) })
	}
	next(0)
}

func (m *simNode) runActionsIfUp() {
	if m.State != nil {
		m.runActions()
	}
}

// masters returns the responsive masters.
func (w *simulation) masters() (masters []*simNode) {
	for _, m := range w.nodes {
		if m.usable() {
			masters = append(masters, m)
		}
	}
	return masters
}

// migrateRandomSlot starts migrating a random slot that has keys.
func (w *simulation) migrateRandomSlot() {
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
		w.migrateSlot(slots[w.rand.IntN(len(slots))], from, to)
	}
}

// fix completes or rolls back an interrupted slot migration, like redis-cli --cluster fix.
func (w *simulation) fix(slot int) {
	var owners, migrating, importing []*simNode
	masters := w.masters()
	slices.SortStableFunc(masters, func(a, b *simNode) int { return b.count(slot) - a.count(slot) })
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
	owner := append(owners, masters...)[0] // the current owner, or else the master with the most keys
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
		to = importing[0] // complete the migration
		_ = to.SetImporting(slot, migrating[0].self.ID)
	}
	for _, from := range masters {
		for n := range 2 {
			if k := (simKey{slot, n}); from != to && from.keys[k] {
				to.keys[k] = true
				delete(from.keys, k)
			}
		}
	}
	for _, m := range append([]*simNode{to}, masters...) {
		if err := m.SetOwner(slot, to.self.ID, m.count(slot)); err != nil {
			w.failf("slot %d cannot be fixed: m%d: %v", slot, m.n, err)
		}
		m.SetStable(slot)
	}
	for _, m := range masters {
		m.runActions()
	}
}

// findMisplacedKey describes a key that is not on exactly one master, or returns "". It ignores keys
// that a failover lost or resurrected.
func (w *simulation) findMisplacedKey() string {
	for _, slot := range w.slots {
		for n := range 2 {
			k, holders := simKey{slot, n}, 0
			for _, m := range w.masters() {
				if m.keys[k] {
					holders++
				}
			}
			if holders != 1 && !w.mayDiverge[k] {
				return fmt.Sprintf("%d masters have key %d of slot %d", holders, n, slot)
			}
		}
	}
	return ""
}

// dump adds each node's state to the log that is printed on failure.
func (w *simulation) dump() {
	for _, m := range w.nodes {
		if m.State != nil {
			w.log = append(w.log, fmt.Sprintf("m%d is up: %v, outdated %v, keys %v\n%s", m.n, m.Up(), m.OutdatedSlots(), m.keys, m.File()))
		}
	}
}
