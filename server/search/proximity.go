package search

import "slices"

// SLOP and INORDER constrain the positions of the parts of an intersection. A part has the positions of all
// its words that the document contains. Parts without any, such as tags, ranges and negations, only have to
// match. Positions count through the TEXT fields of a document in the order of the schema.

// setProximity applies the SLOP and INORDER of a request to each intersection that has none of its own.
func (n *node) setProximity(slop int, inOrder bool) {
	n.each(func(n *node) {
		if n.op != opAnd {
			return
		}
		if n.inOrder = n.inOrder || inOrder; n.slop < 0 {
			n.slop = slop
		}
	})
}

// needsPositions reports whether a part compares the positions of its parts.
func (n *node) needsPositions() bool {
	return n.op == opPhrase || n.op == opAnd && (n.slop >= 0 || n.inOrder)
}

// matchClose is an intersection whose parts must be close together.
type matchClose struct {
	all       *matchAnd
	parts     []matcher // those of all, in the order of the query
	slop      int       // -1: any
	inOrder   bool
	positions [][]uint32
}

// openAnd returns the matcher of an intersection. Its cheapest part leads.
func (p *plan) openAnd(n *node) matcher {
	all := make([]matcher, len(n.kids))
	for i, k := range n.kids {
		all[i] = p.open(k)
	}
	and := &matchAnd{first: all[0], rest: all[1:]}
	if !n.needsPositions() {
		return and
	}
	m := &matchClose{all: and, parts: make([]matcher, len(all)), slop: n.slop, inOrder: n.inOrder, positions: make([][]uint32, len(all))}
	for i, k := range n.kids {
		m.parts[k.written] = all[i]
	}
	return m
}

func (m *matchClose) score(n uint32) float64 { return m.all.score(n) }
func (m *matchClose) has(n uint32) bool      { return m.all.has(n) && m.together(n) }
func (m *matchClose) sift(w *sieve)          { siftWords(m, w) }

func (m *matchClose) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.all.next(n, until); n >= until || m.together(n) {
			return n
		}
	}
}

func (m *matchClose) together(n uint32) bool {
	count := 0
	for _, part := range m.parts {
		if m.positions[count] = appendPositions(m.positions[count][:0], part, n); len(m.positions[count]) > 0 {
			slices.Sort(m.positions[count])
			count++
		}
	}
	return count < 2 || closeEnough(m.positions[:count], m.slop, m.inOrder)
}

// closeEnough reports whether one position of each list can be chosen with at most slop others between them.
func closeEnough(positions [][]uint32, slop int, inOrder bool) bool {
	most := uint32(slop) // -1 becomes the largest
	if inOrder {
		return ordering(positions, most)
	}
	return window(positions, most)
}

// appendPositions appends those of a matcher in a document that it has just matched, in no order.
func appendPositions(dst []uint32, m matcher, n uint32) []uint32 {
	switch m := m.(type) {
	case *matchWord:
		for i := range m.readers {
			if r, from := &m.readers[i], len(dst); r.seek(n) == n {
				dst = r.appendPlaces(dst)
				for start := m.ix.fieldStart(m.fields[i], n); from < len(dst); from++ {
					dst[from] += start
				}
			}
		}
	case *matchOr:
		for i, one := range m.any {
			if m.matches(i, n) {
				dst = appendPositions(dst, one, n)
			}
		}
	case *matchAnd:
		dst = appendPositions(dst, m.first, n)
		for _, one := range m.rest {
			dst = appendPositions(dst, one, n)
		}
	case *matchPhrase:
		return appendPositions(dst, &m.all, n)
	case *matchClose:
		return appendPositions(dst, m.all, n)
	case *weighted:
		return appendPositions(dst, m.matcher, n)
	case *counted:
		return appendPositions(dst, m.matcher, n)
	}
	return dst
}

// fieldStart returns how many positions of a document precede those of a field.
func (ix *Index) fieldStart(field int, n uint32) uint32 {
	if c := ix.starts[field]; c != nil {
		if start := c.get(n); start > 0 {
			return uint32(start)
		}
	}
	return 0
}

// noteStart records that a field of the document that is being put has so many positions.
func (ix *Index) noteStart(field int, n uint32, positions uint64) {
	if ix.position > 0 && !ix.NoOffsets {
		if ix.starts[field] == nil {
			ix.starts[field] = ix.newNumbers()
		}
		ix.starts[field].store(n, float64(ix.position))
	}
	ix.position = min(ix.position+positions, 1<<30) // a field has fewer than 3<<30
}
