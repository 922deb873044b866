package search

import "slices"

// SLOP and INORDER constrain the word positions of an intersection's operands. An operand's positions
// are those of all its words in the document. Operands without positions, such as tags, ranges and
// negations, only have to match. Positions are numbered consecutively across a document's TEXT fields
// in schema order.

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

// needsPositions reports whether n constrains the word positions of its children.
func (n *node) needsPositions() bool {
	return n.op == opPhrase || n.op == opAnd && (n.slop >= 0 || n.inOrder)
}

// matchProximity is an intersection with a SLOP or INORDER constraint.
type matchProximity struct {
	all       *matchAnd
	parts     []matcher // the intersection's children in query order
	slop      int       // -1 for unlimited
	inOrder   bool
	positions [][]uint32
}

// openAnd returns the matcher for an intersection, driven by its cheapest child.
func (p *plan) openAnd(n *node) matcher {
	all := make([]matcher, len(n.children))
	for i, k := range n.children {
		all[i] = p.open(k)
	}
	and := &matchAnd{first: all[0], rest: all[1:]}
	if !n.needsPositions() {
		return and
	}
	m := &matchProximity{all: and, parts: make([]matcher, len(all)), slop: n.slop, inOrder: n.inOrder, positions: make([][]uint32, len(all))}
	for i, k := range n.children {
		m.parts[k.queryOrder] = all[i]
	}
	return m
}

func (m *matchProximity) score(n uint32) float64 { return m.all.score(n) }
func (m *matchProximity) has(n uint32) bool      { return m.all.has(n) && m.withinSlop(n) }
func (m *matchProximity) filter(w *bitmapWindow) { filterByIteration(m, w) }

func (m *matchProximity) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.all.next(n, until); n >= until || m.withinSlop(n) {
			return n
		}
	}
}

func (m *matchProximity) withinSlop(n uint32) bool {
	count := 0
	for _, part := range m.parts {
		if m.positions[count] = appendPositions(m.positions[count][:0], part, n); len(m.positions[count]) > 0 {
			slices.Sort(m.positions[count])
			count++
		}
	}
	return count < 2 || withinSlop(m.positions[:count], m.slop, m.inOrder)
}

// withinSlop reports whether one position can be chosen from each list with at most slop intervening
// words.
func withinSlop(positions [][]uint32, slop int, inOrder bool) bool {
	limit := uint32(slop) // -1 wraps to MaxUint32
	if inOrder {
		return withinSlopOrdered(positions, limit)
	}
	return withinSlopUnordered(positions, limit)
}

// appendPositions appends, unsorted, the word positions that m has just matched in document n.
func appendPositions(dst []uint32, m matcher, n uint32) []uint32 {
	switch m := m.(type) {
	case *matchWord:
		for i := range m.readers {
			if r, from := &m.readers[i], len(dst); r.seek(n) == n {
				dst = r.appendPositions(dst)
				for start := m.ix.fieldStart(m.fields[i], n); from < len(dst); from++ {
					dst[from] += start
				}
			}
		}
	case *matchOr:
		for i, child := range m.children {
			if m.matches(i, n) {
				dst = appendPositions(dst, child, n)
			}
		}
	case *matchAnd:
		dst = appendPositions(dst, m.first, n)
		for _, child := range m.rest {
			dst = appendPositions(dst, child, n)
		}
	case *matchPhrase:
		return appendPositions(dst, &m.all, n)
	case *matchProximity:
		return appendPositions(dst, m.all, n)
	case *weightedMatcher:
		return appendPositions(dst, m.matcher, n)
	case *profilingMatcher:
		return appendPositions(dst, m.matcher, n)
	}
	return dst
}

// fieldStart returns the number of word positions that precede a field in document n.
func (ix *Index) fieldStart(field int, n uint32) uint32 {
	if c := ix.starts[field]; c != nil {
		if start := c.get(n); start > 0 {
			return uint32(start)
		}
	}
	return 0
}

// recordFieldStart stores a field's starting position in the document being indexed, then advances
// ix.position by the field's length.
func (ix *Index) recordFieldStart(field int, n uint32, positions uint64) {
	if ix.position > 0 && !ix.NoOffsets {
		if ix.starts[field] == nil {
			ix.starts[field] = ix.newNumbers()
		}
		ix.starts[field].store(n, float64(ix.position))
	}
	ix.position = min(ix.position+positions, 1<<30) // avoids overflow: a field has fewer than 3<<30 positions
}
