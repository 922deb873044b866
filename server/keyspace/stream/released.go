package stream

import "iter"

// A released entry (XNACK) is pending, but has no consumer and delivery time 0. Released entries
// are claimed in the order of their release.

// releasedSlot is the consumer slot of a released entry.
const releasedSlot = unassignedSlot - 1

// releaseQueue orders the released entries of a group.
type releaseQueue struct {
	order     tree[ID] // position → entry
	positions tree[ID] // entry → position
	last      ID       // the last position that was assigned
}

func (q *releaseQueue) push(o *token, id ID) {
	q.last, _ = q.last.Next()
	q.order.put(o, q.last, id)
	q.positions.put(o, id, q.last)
}

func (q *releaseQueue) remove(o *token, id ID) {
	position, _ := q.positions.get(id)
	q.order.remove(o, *position)
	q.positions.remove(o, id)
}

// Released reports whether the entry has no consumer.
func (p Pending) Released() bool { return p.slot == releasedSlot }

// Release makes id pending without a consumer, and puts it last among the released entries.
func (g *Group) Release(id ID, deliveries uint64) {
	if old, exists := g.pel.get(id); exists {
		g.idle.remove(g.owner, old)
		g.unassign(id, old.slot)
	}
	g.pel.put(g.owner, id, Pending{Deliveries: deliveries, slot: releasedSlot})
	g.released.push(g.owner, id)
}

// unassign removes a pending entry from its consumer, or from the released entries.
func (g *Group) unassign(id ID, slot uint32) {
	if slot == releasedSlot {
		g.released.remove(g.owner, id)
		return
	}
	g.edit(slot).pel.remove(g.owner, id)
}

// ReleasedCount returns the number of released entries.
func (g *Group) ReleasedCount() int { return g.released.order.count }

// Released returns the released entries in the order of their release. The group must not change
// meanwhile.
func (g *Group) Released() iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for _, id := range g.released.order.from(ID{}) {
			if !yield(*id) {
				return
			}
		}
	}
}

// LoadReleased marks an entry of LoadPending as released. Call it in the order of release.
func (g *Group) LoadReleased(id ID) error {
	p, ok := g.pel.edit(g.owner, id)
	if !ok || p.slot != unassignedSlot {
		return errPendingOwner
	}
	p.slot, p.DeliveredAt = releasedSlot, 0
	g.released.push(g.owner, id)
	return nil
}
