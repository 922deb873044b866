package search

import (
	"encoding/binary"
	"math"
)

// columns have the values of one field, by document.
type columns struct {
	mem   *memory
	pages []column // of pageDocs documents each
	bytes int64    // that they take
}

// column has the values of pageDocs documents. As long as documents are added, it has numbers as they are. Then
// it is packed, if they are whole numbers, or have few digits behind the point, and lie near to each other: it has
// the difference of each to the lowest. That takes less memory, and a range is found faster.
type column struct {
	ref    uint32 // 0: no document there has a value
	width  uint8  // bytes of a value; looseWidth: it is not packed
	digits uint8  // behind the point
	gaps   bool   // not all documents have a value
	lists  bool   // some may have several
	top    uint32 // the largest difference
	base   int64  // the lowest value, times the power of ten of digits
}

const (
	looseWidth = 8
	digitsMost = 4
	// wholeMost is up to where whole numbers are packed: a float64 has them all, and roundedTo is exact.
	wholeMost = 1 << 51
)

// loose has the values of a column that is not packed. NaN is none, or several: see several.
type loose [pageDocs]float64

const (
	// severalBits, with a reference below, stand for several values.
	severalBits = 0x7ff9_0000_0000_0000
	noNumber    = 0x7ff8_0000_0000_0001
)

func several(v float64) (ref uint32, ok bool) {
	b := math.Float64bits(v)
	return uint32(b), b&^math.MaxUint32 == severalBits
}

func powerOfTen(digits uint8) float64 {
	return [digitsMost + 1]float64{1, 10, 100, 1000, 10000}[digits]
}

// size is what a column takes, in bytes.
func (p *column) size() int { return int(p.width) * pageDocs }

// column returns the values of the documents around n; nil: none has any.
func (c *columns) column(n uint32) *column {
	if i := int(n >> docsShift); i < len(c.pages) && c.pages[i].ref != 0 {
		return &c.pages[i]
	}
	return nil
}

func (c *columns) loose(p *column) *loose             { return (*loose)(c.mem.at(p.ref)) }
func (c *columns) codes1(p *column) *[pageDocs]uint8  { return (*[pageDocs]uint8)(c.mem.at(p.ref)) }
func (c *columns) codes2(p *column) *[pageDocs]uint16 { return (*[pageDocs]uint16)(c.mem.at(p.ref)) }
func (c *columns) codes4(p *column) *[pageDocs]uint32 { return (*[pageDocs]uint32)(c.mem.at(p.ref)) }

// get returns the value of a document: NaN if it has none or several.
func (c *columns) get(n uint32) float64 {
	p := c.column(n)
	if p == nil {
		return math.NaN()
	}
	if p.width == looseWidth {
		return c.loose(p)[n&(pageDocs-1)]
	}
	code := c.code(p, n)
	if code > int64(p.top) {
		return math.NaN()
	}
	return float64(p.base+code) / powerOfTen(p.digits)
}

// code returns how far the value of a document in a packed column is from the lowest; more than p.top if it has none.
func (c *columns) code(p *column, n uint32) int64 {
	bits := n & (pageDocs - 1) * uint32(p.width) * 8
	word := *(*uint64)(c.mem.at(p.ref + bits/64))
	return int64(word >> (bits & 63) & (1<<(p.width*8&63) - 1))
}

// each visits the values of a document until visit returns false. It returns true if it visited all.
func (c *columns) each(n uint32, visit func(v float64) bool) bool {
	v := c.get(n)
	if v == v {
		return visit(v)
	}
	ref, ok := several(v)
	if !ok {
		return true
	}
	count := binary.LittleEndian.Uint32(c.mem.bytes(ref, 4))
	for b := c.mem.bytes(ref, int(8+8*count))[8:]; len(b) > 0; b = b[8:] {
		if !visit(math.Float64frombits(binary.LittleEndian.Uint64(b))) {
			return false
		}
	}
	return true
}

// first returns one value of a document: what it is sorted by.
func (c *columns) first(n uint32) (v float64) {
	v = math.NaN()
	c.each(n, func(first float64) bool { v = first; return false })
	return v
}

// maxColumnValues is how many values of one document fit in the largest allocation, after their count.
const maxColumnValues = maxUnits - 1

// assign gives a document, younger than all before, its values.
func (c *columns) assign(n uint32, values []float64) {
	if len(values) == 0 {
		return
	}
	v := values[0]
	if len(values) > 1 {
		ref, _ := c.mem.take(8 + 8*len(values))
		b := c.mem.bytes(ref, 8+8*len(values))
		binary.LittleEndian.PutUint32(b, uint32(len(values)))
		for i, v := range values {
			binary.LittleEndian.PutUint64(b[8+8*i:], math.Float64bits(v))
		}
		v = math.Float64frombits(severalBits | uint64(ref))
	}
	c.store(n, v)
	if p := c.column(n); len(values) > 1 {
		p.lists = true
	}
}

// store is assign for one value.
func (c *columns) store(n uint32, v float64) {
	i := int(n >> docsShift)
	if i >= len(c.pages) {
		if len(c.pages) > 0 {
			c.pack(&c.pages[len(c.pages)-1])
		}
		c.pages = append(c.pages, make([]column, i+1-len(c.pages))...)
	}
	p := &c.pages[i]
	if p.ref == 0 {
		*p = column{width: looseWidth}
		p.ref, _ = c.mem.take(p.size())
		c.bytes += int64(p.size())
		for i := range c.loose(p) {
			c.loose(p)[i] = math.Float64frombits(noNumber)
		}
	}
	c.loose(p)[n&(pageDocs-1)] = v
}

// forget takes the value of a document out.
func (c *columns) forget(n uint32) {
	p, at := c.column(n), n&(pageDocs-1)
	if p == nil {
		return
	}
	p.gaps = true
	switch p.width {
	case 1:
		c.codes1(p)[at] = math.MaxUint8
	case 2:
		c.codes2(p)[at] = math.MaxUint16
	case 4:
		c.codes4(p)[at] = math.MaxUint32
	default:
		c.loose(p)[at] = math.Float64frombits(noNumber)
	}
}

// unset forgets the values of a document that dies. One alone may stay, since nobody looks at it.
func (c *columns) unset(n uint32) {
	if ref, ok := several(c.get(n)); ok {
		count := binary.LittleEndian.Uint32(c.mem.bytes(ref, 4))
		c.mem.give(ref, int(8+8*count))
		c.forget(n)
	}
}

// dropPage gives back the values of documents that are all dead.
func (c *columns) dropPage(i int) {
	if i < len(c.pages) && c.pages[i].ref != 0 {
		c.mem.give(c.pages[i].ref, c.pages[i].size())
		c.bytes -= int64(c.pages[i].size())
		c.pages[i] = column{}
	}
}

// roundedTo returns v times a power of ten as a whole number; false if there is more to it.
func roundedTo(v, power float64) (whole int64, exact bool) {
	x := v * power
	if !(x > -wholeMost && x < wholeMost) {
		return 0, false
	}
	whole = int64(math.RoundToEven(x))
	return whole, math.Float64bits(float64(whole)/power) == math.Float64bits(v)
}

// pack makes a column smaller, if that loses nothing.
func (c *columns) pack(p *column) {
	if p.ref == 0 || p.width != looseWidth {
		return
	}
	var wholes [pageDocs]int64
	const gap = math.MaxInt64
	digits, least, most, gaps := uint8(0), int64(gap), int64(-gap), false
	values := c.loose(p)
	for i := 0; i < pageDocs; i++ {
		v := values[i]
		if math.Float64bits(v) == noNumber {
			wholes[i], gaps = gap, true
			continue
		}
		whole, exact := roundedTo(v, powerOfTen(digits))
		if !exact {
			if digits++; digits > digitsMost || v != v {
				return
			}
			i, least, most = -1, gap, -gap // from the beginning
			continue
		}
		wholes[i], least, most = whole, min(least, whole), max(most, whole)
	}
	if least > most {
		return // all have been forgotten
	}
	to := column{digits: digits, gaps: gaps, base: least, top: uint32(most - least)}
	switch span := most - least; {
	case span < math.MaxUint8:
		to.width = 1
	case span < math.MaxUint16:
		to.width = 2
	case span < math.MaxUint32:
		to.width = 4
	default:
		return
	}
	c.mem.give(p.ref, p.size())
	c.bytes += int64(to.size() - p.size())
	to.ref, _ = c.mem.take(to.size())
	*p = to
	switch p.width {
	case 1:
		encode(c.codes1(p), &wholes, least)
	case 2:
		encode(c.codes2(p), &wholes, least)
	default:
		encode(c.codes4(p), &wholes, least)
	}
}

// encode writes the difference of each value to the lowest; a gap becomes the largest code.
func encode[T uint8 | uint16 | uint32](codes *[pageDocs]T, wholes *[pageDocs]int64, least int64) {
	for i, w := range wholes {
		if codes[i] = T(w - least); w == math.MaxInt64 {
			codes[i] = ^T(0)
		}
	}
}
