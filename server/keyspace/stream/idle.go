package stream

import "iter"

// idleIndex orders the pending entries that have a consumer by delivery time, for XREADGROUP
// CLAIM. A group builds it at the first such read, so other groups do not pay for it.
type idleIndex struct {
	entries tree[ID] // idleKey → entry
	serial  uint32   // orders deliveries within one millisecond
	built   bool
}

func (p *Pending) idleKey() ID { return ID{uint64(max(p.DeliveredAt, 0)), uint64(p.serial)} }

func (x *idleIndex) add(o *token, id ID, p *Pending) {
	if x.built {
		x.serial++
		p.serial = x.serial
		x.entries.put(o, p.idleKey(), id)
	}
}

func (x *idleIndex) remove(o *token, p *Pending) {
	if x.built && !p.Released() {
		x.entries.remove(o, p.idleKey())
	}
}

// TracksIdle reports whether the group has been read with ByIdle.
func (g *Group) TracksIdle() bool { return g.idle.built }

// ByIdle returns the pending entries in the order in which XREADGROUP CLAIM takes them: those released
// by XNACK first, then the others by delivery time. g must be modifiable (see EditGroup), and must not
// change during the iteration.
func (g *Group) ByIdle() iter.Seq2[ID, Pending] {
	if !g.idle.built {
		g.idle.built = true
		id, _, more := g.NextPending(ID{})
		for more {
			if p, _ := g.pel.edit(g.owner, id); !p.Released() {
				g.idle.add(g.owner, id, p)
			}
			if id, more = id.Next(); more {
				id, _, more = g.NextPending(id)
			}
		}
	}
	return func(yield func(ID, Pending) bool) {
		for _, order := range []*tree[ID]{&g.released.order, &g.idle.entries} {
			for _, id := range order.from(ID{}) {
				if p, _ := g.Pending(*id); !yield(*id, p) {
					return
				}
			}
		}
	}
}

// SkipIdle leaves a pending entry out of ByIdle until it is delivered again. It is for entries
// that were deleted from the stream.
func (g *Group) SkipIdle(id ID) {
	if p, ok := g.pel.get(id); ok {
		g.idle.remove(g.owner, p)
	}
}
