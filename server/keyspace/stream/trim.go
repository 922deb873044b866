package stream

import "github.com/vedette-ha/vedette/internal/encoding/listpack"

// Trim specifies which entries to trim: those below MinID if ByID is set, otherwise the oldest in
// excess of MaxLen.
type Trim struct {
	ByID   bool
	MaxLen uint64
	MinID  ID
	Approx bool // remove only whole nodes
	Limit  int  // maximum entries to remove; 0 means no limit
}

// Trim deletes the oldest entries and returns their number. Like Redis, it removes whole nodes and then
// marks entries of the next node as deleted.
func (s *Stream) Trim(p *Packer, t Trim) int {
	deleted := 0
	for s.nodes.count > 0 && (t.ByID || s.length > t.MaxLen) {
		c := s.nodes.first()
		first := c.id()
		valid := p.entries(c.val())
		if t.Limit > 0 && deleted+int(valid) > t.Limit {
			break
		}
		if t.ByID && lastID(p.read(c.val()), first).Less(t.MinID) || !t.ByID && s.length-uint64(valid) >= t.MaxLen {
			s.drop(first)
			s.length -= uint64(valid)
			deleted += int(valid)
			continue
		}
		if !t.Approx {
			deleted += s.trimNode(p, first, &t)
		}
		break
	}
	if deleted > 0 {
		s.findFirst(p)
	}
	return deleted
}

// trimNode marks leading entries of the node with base ID first as deleted, and returns their number.
func (s *Stream) trimNode(p *Packer, first ID, t *Trim) (deleted int) {
	n, _ := s.nodes.edit(s.owner, first)
	lp := s.mutableListpack(p, n)
	m := masterOf(lp)
	for at := s.scanStart(lp, &m, first); at >= 0; {
		e := entryAt(lp, &m, first, at)
		if t.ByID && !e.id.Less(t.MinID) || !t.ByID && s.length <= t.MaxLen {
			break
		}
		at = e.nextEntry(lp)
		if e.deleted() {
			continue
		}
		// The new flags have the same encoded size, so listpack offsets stay valid.
		lp = listpack.ReplaceInt(lp, e.at, e.flags|flagDeleted)
		s.length--
		deleted++
	}
	s.setListpack(n, setCounts(lp, m.valid-int64(deleted), m.deleted+int64(deleted)))
	return deleted
}
