package stream

import "iter"

// A released entry (XNACK) is pending, but has no consumer and delivery time 0. Released entries
// are claimed in the order of their release.

// releasedSlot is the Pending.slot value of an entry that XNACK has released from its consumer.
const releasedSlot = unassignedSlot - 1

// releaseQueue orders a group's pending entries that XNACK has released from their consumers.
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

// ReleasedCount returns the number of pending entries that XNACK has left without a consumer.
func (g *Group) ReleasedCount() int { return g.released.order.count }

// Released returns the entries released by XNACK, in the order of their release. The group must not
// change during the iteration.
func (g *Group) Released() iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for _, id := range g.released.order.from(ID{}) {
			if !yield(*id) {
				return
			}
		}
	}
}

// LoadReleased marks an entry added by LoadPending as released by XNACK. Call it in the order of
// release.
func (g *Group) LoadReleased(id ID) error {
	p, ok := g.pel.edit(g.owner, id)
	if !ok || p.slot != unassignedSlot {
		return errPendingOwner
	}
	p.slot, p.DeliveredAt = releasedSlot, 0
	g.released.push(g.owner, id)
	return nil
}
