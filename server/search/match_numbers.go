package search

import (
	"math"
	"slices"
	"unsafe"
)

// matchNumbers matches a numeric range or geo radius by testing column values.
type matchNumbers struct {
	unscored
	values    *numericIndex
	predicate func(v float64) bool
	isCircle  bool // geo radius rather than the range [low, high]
	low, high float64
	// The range bounds as scaled integers for packed columns, indexed by number of decimal places.
	first, last [maxDecimals + 1]int64
	scan        scanKernels
}

func (p *plan) openNumbers(n *node) *matchNumbers {
	m := &matchNumbers{values: p.ix.numbers[n.fields[0]], predicate: n.valuePredicate(), isCircle: n.op == opGeo, low: n.low, high: n.high, scan: fastScans()}
	for d := range m.first {
		power := powerOfTen(uint8(d))
		m.first[d], m.last[d] = scaledLowerBound(m.low, power), -scaledLowerBound(-m.high, power)
	}
	return m
}

// scaledLowerBound returns the smallest integer x with x/power >= v, clamped to ±maxPackedInt.
func scaledLowerBound(v, power float64) int64 {
	x := math.Ceil(v * power)
	switch {
	case x <= -maxPackedInt:
		return -maxPackedInt
	case !(x < maxPackedInt):
		return maxPackedInt
	case (x-1)/power >= v: // correct for rounding in v*power
		x--
	case x/power < v:
		x++
	}
	return int64(x)
}

// codeRange translates the query range to [low, low+span] in a packed column's codes (offsets from the
// column's minimum). It reports false if no code is in range.
func (m *matchNumbers) codeRange(p *column) (low, span uint32, ok bool) {
	first, last := max(m.first[p.digits]-p.base, 0), min(m.last[p.digits]-p.base, int64(p.maxCode))
	return uint32(first), uint32(last - first), first <= last
}

func (m *matchNumbers) has(n uint32) bool {
	if v := m.values.get(n); v == v {
		return m.predicate(v)
	} else if _, multi := multiValueRef(v); !multi {
		return false
	}
	return !m.values.each(n, func(v float64) bool { return !m.predicate(v) })
}

func (m *matchNumbers) next(n, until uint32) uint32 {
	for ; n < until; n++ {
		if n&(pageDocs-1) == 0 && m.values.column(n) == nil {
			n += pageDocs - 1
			continue
		}
		if m.has(n) {
			return n
		}
	}
	return until
}

func (m *matchNumbers) filter(w *bitmapWindow) {
	if m.isCircle {
		w.filterFunc(m.has)
		return
	}
	for i := 0; i < len(w.bits); i += pageDocs / 64 {
		from := w.from + uint32(i)*64
		m.filterColumn((*columnBits)(w.bits[i:]), m.values.column(from), from)
	}
}

// filterColumn clears the bits of out-of-range documents in the column page that starts at ID from.
func (m *matchNumbers) filterColumn(w *columnBits, p *column, from uint32) {
	if p == nil {
		clear(w[:])
		return
	}
	c := &m.values.columns
	if p.width == rawWidth {
		if !p.multiValued {
			m.scan.raw(w, c.raw(p), m.low, m.high)
			return
		}
		for i := range w {
			filterBits(&w[i], from+uint32(i)*64, m.has)
		}
		return
	}
	low, span, ok := m.codeRange(p)
	switch {
	case !ok:
		clear(w[:])
	case span == p.maxCode && !p.hasMissing: // every document matches
	case p.width == 1:
		m.scan.codes1(w, c.codes1(p), uint8(low), uint8(span))
	case p.width == 2:
		m.scan.codes2(w, c.codes2(p), uint16(low), uint16(span))
	default:
		m.scan.codes4(w, c.codes4(p), low, span)
	}
}

// filterIDs filters docs in place, keeping the IDs with a value in range.
func (m *matchNumbers) filterIDs(docs []uint32) []uint32 {
	if len(docs) == 0 || int(docs[len(docs)-1]-docs[0])>>docsShift >= len(docs) {
		return filterFunc(docs, m.has) // too sparse to amortize the per-page setup
	}
	var buf [maxPageRanges]pageRange
	kept := docs[:0]
	for len(docs) > 0 {
		pages, width := m.pageRanges(docs, buf[:0])
		end, _ := slices.BinarySearch(docs, (docs[0]>>docsShift+uint32(len(pages)))<<docsShift)
		batch := docs[:end]
		docs = docs[end:]
		switch width {
		case 1:
			batch = filterPacked[uint8](batch, pages)
		case 2:
			batch = filterPacked[uint16](batch, pages)
		case 4:
			batch = filterPacked[uint32](batch, pages)
		case rawWidth:
			batch = m.filterRaw(batch, pages)
		default:
			batch = filterFunc(batch, m.has)
		}
		kept = append(kept, batch...)
	}
	return kept
}

// pageRange holds a column page's data and the query range in that page's encoding.
type pageRange struct {
	values unsafe.Pointer
	low    uint32 // lowest packed value in the query range
	span   int64  // highest packed value in range minus low; -1 if there is none
}

// maxPageRanges is the number of column pages filtered in one batch.
const maxPageRanges = 128

// pageRanges returns the leading run of column pages spanned by docs that share one value width, and
// that width. The width is 0 for pages that are unallocated or multi-valued.
func (m *matchNumbers) pageRanges(docs []uint32, pages []pageRange) ([]pageRange, uint8) {
	c, width := &m.values.columns, uint8(0)
	for n := docs[0]; n>>docsShift <= docs[len(docs)-1]>>docsShift && len(pages) < maxPageRanges; n += pageDocs {
		p, s, w := c.column(n), pageRange{span: -1}, uint8(0)
		if p != nil && !p.multiValued {
			s.values, w = c.mem.at(p.ref), p.width
		}
		if len(pages) == 0 {
			width = w
		} else if w != width {
			break
		}
		if w > 0 && w < rawWidth {
			if low, span, ok := m.codeRange(p); ok {
				s.low, s.span = low, int64(span)
			}
		}
		pages = append(pages, s)
	}
	return pages, width
}

// filterPacked filters docs in place against packed columns. The loop is short and branch-free so that
// the CPU can overlap cache misses.
func filterPacked[T uint8 | uint16 | uint32](docs []uint32, pages []pageRange) []uint32 {
	kept, first := 0, docs[0]>>docsShift
	for _, n := range docs {
		docs[kept] = n
		s := &pages[n>>docsShift-first]
		code := (*[pageDocs]T)(s.values)[n&(pageDocs-1)]
		outside := uint64(s.span-int64(code-T(s.low))) >> 63
		kept += int(1 - outside)
	}
	return docs[:kept]
}

// filterRaw is like filterPacked for unpacked columns.
func (m *matchNumbers) filterRaw(docs []uint32, pages []pageRange) []uint32 {
	kept, first := 0, docs[0]>>docsShift
	for _, n := range docs {
		docs[kept] = n
		v, inRange := (*rawColumn)(pages[n>>docsShift-first].values)[n&(pageDocs-1)], 0
		if v >= m.low {
			inRange = 1
		}
		if v > m.high {
			inRange = 0
		}
		kept += inRange
	}
	return docs[:kept]
}
