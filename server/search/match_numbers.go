package search

import (
	"math"
	"slices"
	"unsafe"
)

// matchNumbers looks at values one by one.
type matchNumbers struct {
	unscored
	values    *numbers
	fits      func(v float64) bool
	isCircle  bool // and not the range from low to high
	low, high float64
	// The same range in packed columns, for each number of digits.
	first, last [digitsMost + 1]int64
	scan        scans
}

func (p *plan) openNumbers(n *node) *matchNumbers {
	m := &matchNumbers{values: p.ix.numbers[n.fields[0]], fits: n.fits(), isCircle: n.op == opGeo, low: n.low, high: n.high, scan: fastScans()}
	for d := range m.first {
		power := powerOfTen(uint8(d))
		m.first[d], m.last[d] = firstWhole(m.low, power), -firstWhole(-m.high, power)
	}
	return m
}

// firstWhole returns the lowest whole number that, divided by power, is not below v: wholeMost at most, and
// -wholeMost at least.
func firstWhole(v, power float64) int64 {
	x := math.Ceil(v * power)
	switch {
	case x <= -wholeMost:
		return -wholeMost
	case !(x < wholeMost):
		return wholeMost
	case (x-1)/power >= v: // the product was rounded
		x--
	case x/power < v:
		x++
	}
	return int64(x)
}

// within returns the lowest code of a packed column that is in the range, and how far the highest is from it;
// false if none is.
func (m *matchNumbers) within(p *column) (low, span uint32, some bool) {
	first, last := max(m.first[p.digits]-p.base, 0), min(m.last[p.digits]-p.base, int64(p.top))
	return uint32(first), uint32(last - first), first <= last
}

func (m *matchNumbers) has(n uint32) bool {
	if v := m.values.get(n); v == v {
		return m.fits(v)
	} else if _, more := several(v); !more {
		return false
	}
	return !m.values.each(n, func(v float64) bool { return !m.fits(v) })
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

func (m *matchNumbers) sift(w *sieve) {
	if m.isCircle {
		w.each(m.has)
		return
	}
	for i := 0; i < len(w.bits); i += pageDocs / 64 {
		from := w.from + uint32(i)*64
		m.siftColumn((*columnBits)(w.bits[i:]), m.values.column(from), from)
	}
}

// siftColumn clears the bits of documents from from on that are not in the range.
func (m *matchNumbers) siftColumn(w *columnBits, p *column, from uint32) {
	if p == nil {
		clear(w[:])
		return
	}
	c := &m.values.columns
	if p.width == looseWidth {
		if !p.lists {
			m.scan.loose(w, c.loose(p), m.low, m.high)
			return
		}
		for i := range w {
			siftWord(&w[i], from+uint32(i)*64, m.has)
		}
		return
	}
	low, span, some := m.within(p)
	switch {
	case !some:
		clear(w[:])
	case span == p.top && !p.gaps: // all
	case p.width == 1:
		m.scan.codes1(w, c.codes1(p), uint8(low), uint8(span))
	case p.width == 2:
		m.scan.codes2(w, c.codes2(p), uint16(low), uint16(span))
	default:
		m.scan.codes4(w, c.codes4(p), low, span)
	}
}

// pick returns those of docs that are in the range, in the same memory.
func (m *matchNumbers) pick(docs []uint32) []uint32 {
	if len(docs) == 0 || int(docs[len(docs)-1]-docs[0])>>docsShift >= len(docs) {
		return keep(docs, m.has) // they are too far from each other for strips
	}
	var room [stripsMost]strip
	kept := docs[:0]
	for len(docs) > 0 {
		strips, width := m.strips(docs, room[:0])
		end, _ := slices.BinarySearch(docs, (docs[0]>>docsShift+uint32(len(strips)))<<docsShift)
		some := docs[:end]
		docs = docs[end:]
		switch width {
		case 1:
			some = pickCodes[uint8](some, strips)
		case 2:
			some = pickCodes[uint16](some, strips)
		case 4:
			some = pickCodes[uint32](some, strips)
		case looseWidth:
			some = m.pickLoose(some, strips)
		default:
			some = keep(some, m.has)
		}
		kept = append(kept, some...)
	}
	return kept
}

// strip is what pickCodes knows of a column.
type strip struct {
	values unsafe.Pointer
	low    uint32 // the lowest code of the range
	span   int64  // from there to the highest; -1: none is in the range
}

// stripsMost is how many columns are looked into together.
const stripsMost = 128

// strips returns the columns from the first of docs on, to the last at most, as long as each value has as many bytes as
// there; 0: some documents have none, or several.
func (m *matchNumbers) strips(docs []uint32, strips []strip) ([]strip, uint8) {
	c, width := &m.values.columns, uint8(0)
	for n := docs[0]; n>>docsShift <= docs[len(docs)-1]>>docsShift && len(strips) < stripsMost; n += pageDocs {
		p, s, w := c.column(n), strip{span: -1}, uint8(0)
		if p != nil && !p.lists {
			s.values, w = c.mem.at(p.ref), p.width
		}
		if len(strips) == 0 {
			width = w
		} else if w != width {
			break
		}
		if w > 0 && w < looseWidth {
			if low, span, some := m.within(p); some {
				s.low, s.span = low, int64(span)
			}
		}
		strips = append(strips, s)
	}
	return strips, width
}

// pickCodes has few instructions and no branches for each of docs, so that the processor gets the codes of the next
// ones while it waits for this one.
func pickCodes[T uint8 | uint16 | uint32](docs []uint32, strips []strip) []uint32 {
	kept, first := 0, docs[0]>>docsShift
	for _, n := range docs {
		docs[kept] = n
		s := &strips[n>>docsShift-first]
		code := (*[pageDocs]T)(s.values)[n&(pageDocs-1)]
		beyond := uint64(s.span-int64(code-T(s.low))) >> 63
		kept += int(1 - beyond)
	}
	return docs[:kept]
}

// pickLoose is pickCodes for values that are not packed.
func (m *matchNumbers) pickLoose(docs []uint32, strips []strip) []uint32 {
	kept, first := 0, docs[0]>>docsShift
	for _, n := range docs {
		docs[kept] = n
		v, fits := (*loose)(strips[n>>docsShift-first].values)[n&(pageDocs-1)], 0
		if v >= m.low {
			fits = 1
		}
		if v > m.high {
			fits = 0
		}
		kept += fits
	}
	return docs[:kept]
}
