package search

import (
	"encoding/binary"
	"math"
)

// columns is the columnar store of one field. It maps document IDs to values.
type columns struct {
	mem   *arena
	pages []column // each covers pageDocs documents
	bytes int64    // total size of the pages
}

// column holds the values of pageDocs consecutive documents. It stores raw float64s while it fills. It
// is then packed with frame-of-reference encoding if the values have few decimal places and a narrow
// range: each value becomes a code, its offset from the minimum. Packing saves memory and speeds up
// range scans.
type column struct {
	ref         uint32 // 0 if no document in the page has a value
	width       uint8  // bytes per value; rawWidth if not packed
	digits      uint8  // decimal places
	hasMissing  bool   // some documents have no value
	multiValued bool   // some documents may have multiple values
	maxCode     uint32 // largest stored value, as an offset from base
	base        int64  // minimum value, scaled by 10^digits
}

const (
	rawWidth    = 8
	maxDecimals = 4
	// maxPackedInt bounds the magnitude of packed integers, so that a float64 represents each one and
	// scaleToInt is exact.
	maxPackedInt = 1 << 51
)

// rawColumn holds the values of an unpacked column. A NaN means no value or multiple values; see
// multiValueRef.
type rawColumn [pageDocs]float64

const (
	// multiValueBits is a NaN box whose low 32 bits reference an array of values.
	multiValueBits   = 0x7ff9_0000_0000_0000
	missingValueBits = 0x7ff8_0000_0000_0001
)

func multiValueRef(v float64) (ref uint32, ok bool) {
	b := math.Float64bits(v)
	return uint32(b), b&^math.MaxUint32 == multiValueBits
}

func powerOfTen(digits uint8) float64 {
	return [maxDecimals + 1]float64{1, 10, 100, 1000, 10000}[digits]
}

// size returns the size of the column in bytes.
func (p *column) size() int { return int(p.width) * pageDocs }

// column returns the page containing document n, or nil if that page has no values.
func (c *columns) column(n uint32) *column {
	if i := int(n >> docsShift); i < len(c.pages) && c.pages[i].ref != 0 {
		return &c.pages[i]
	}
	return nil
}

func (c *columns) raw(p *column) *rawColumn           { return (*rawColumn)(c.mem.at(p.ref)) }
func (c *columns) codes1(p *column) *[pageDocs]uint8  { return (*[pageDocs]uint8)(c.mem.at(p.ref)) }
func (c *columns) codes2(p *column) *[pageDocs]uint16 { return (*[pageDocs]uint16)(c.mem.at(p.ref)) }
func (c *columns) codes4(p *column) *[pageDocs]uint32 { return (*[pageDocs]uint32)(c.mem.at(p.ref)) }

// get returns the value of document n, or NaN if it has no value or multiple values.
func (c *columns) get(n uint32) float64 {
	p := c.column(n)
	if p == nil {
		return math.NaN()
	}
	if p.width == rawWidth {
		return c.raw(p)[n&(pageDocs-1)]
	}
	code := c.code(p, n)
	if code > int64(p.maxCode) {
		return math.NaN()
	}
	return float64(p.base+code) / powerOfTen(p.digits)
}

// code returns the offset from p.base of document n's value in a packed column. The result exceeds
// p.maxCode if there is no value.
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
	ref, ok := multiValueRef(v)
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

// first returns the first value of document n, which is its sort key.
func (c *columns) first(n uint32) (v float64) {
	v = math.NaN()
	c.each(n, func(first float64) bool { v = first; return false })
	return v
}

// maxColumnValues is how many values of one document fit in the largest allocation, after their count.
const maxColumnValues = maxUnits - 1

// assign stores the values of document n, which must be the highest ID so far.
func (c *columns) assign(n uint32, values []float64) {
	if len(values) == 0 {
		return
	}
	v := values[0]
	if len(values) > 1 {
		ref, _ := c.mem.alloc(8 + 8*len(values))
		b := c.mem.bytes(ref, 8+8*len(values))
		binary.LittleEndian.PutUint32(b, uint32(len(values)))
		for i, v := range values {
			binary.LittleEndian.PutUint64(b[8+8*i:], math.Float64bits(v))
		}
		v = math.Float64frombits(multiValueBits | uint64(ref))
	}
	c.store(n, v)
	if p := c.column(n); len(values) > 1 {
		p.multiValued = true
	}
}

// store is like assign for a single value.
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
		*p = column{width: rawWidth}
		p.ref, _ = c.mem.alloc(p.size())
		c.bytes += int64(p.size())
		for i := range c.raw(p) {
			c.raw(p)[i] = math.Float64frombits(missingValueBits)
		}
	}
	c.raw(p)[n&(pageDocs-1)] = v
}

// clearValue marks document n as having no value.
func (c *columns) clearValue(n uint32) {
	p, at := c.column(n), n&(pageDocs-1)
	if p == nil {
		return
	}
	p.hasMissing = true
	switch p.width {
	case 1:
		c.codes1(p)[at] = math.MaxUint8
	case 2:
		c.codes2(p)[at] = math.MaxUint16
	case 4:
		c.codes4(p)[at] = math.MaxUint32
	default:
		c.raw(p)[at] = math.Float64frombits(missingValueBits)
	}
}

// unset frees the value array of a removed document. A single inline value is left in place, because
// queries ignore removed documents.
func (c *columns) unset(n uint32) {
	if ref, ok := multiValueRef(c.get(n)); ok {
		count := binary.LittleEndian.Uint32(c.mem.bytes(ref, 4))
		c.mem.release(ref, int(8+8*count))
		c.clearValue(n)
	}
}

// dropPage frees page i, whose documents have all been deleted or replaced.
func (c *columns) dropPage(i int) {
	if i < len(c.pages) && c.pages[i].ref != 0 {
		c.mem.release(c.pages[i].ref, c.pages[i].size())
		c.bytes -= int64(c.pages[i].size())
		c.pages[i] = column{}
	}
}

// scaleToInt returns v*power as an integer and reports whether the conversion is lossless.
func scaleToInt(v, power float64) (scaled int64, exact bool) {
	x := v * power
	if !(x > -maxPackedInt && x < maxPackedInt) {
		return 0, false
	}
	scaled = int64(math.RoundToEven(x))
	return scaled, math.Float64bits(float64(scaled)/power) == math.Float64bits(v)
}

// pack compresses a column if that can be done losslessly.
func (c *columns) pack(p *column) {
	if p.ref == 0 || p.width != rawWidth {
		return
	}
	var ints [pageDocs]int64
	const gap = math.MaxInt64
	digits, lo, hi, gaps := uint8(0), int64(gap), int64(-gap), false
	values := c.raw(p)
	for i := 0; i < pageDocs; i++ {
		v := values[i]
		if math.Float64bits(v) == missingValueBits {
			ints[i], gaps = gap, true
			continue
		}
		scaled, exact := scaleToInt(v, powerOfTen(digits))
		if !exact {
			if digits++; digits > maxDecimals || v != v {
				return
			}
			i, lo, hi = -1, gap, -gap // restart with one more decimal place
			continue
		}
		ints[i], lo, hi = scaled, min(lo, scaled), max(hi, scaled)
	}
	if lo > hi {
		return // the page has no values
	}
	to := column{digits: digits, hasMissing: gaps, base: lo, maxCode: uint32(hi - lo)}
	switch span := hi - lo; {
	case span < math.MaxUint8:
		to.width = 1
	case span < math.MaxUint16:
		to.width = 2
	case span < math.MaxUint32:
		to.width = 4
	default:
		return
	}
	c.mem.release(p.ref, p.size())
	c.bytes += int64(to.size() - p.size())
	to.ref, _ = c.mem.alloc(to.size())
	*p = to
	switch p.width {
	case 1:
		encode(c.codes1(p), &ints, lo)
	case 2:
		encode(c.codes2(p), &ints, lo)
	default:
		encode(c.codes4(p), &ints, lo)
	}
}

// encode writes each value's offset from lo. A missing value gets the largest code.
func encode[T uint8 | uint16 | uint32](codes *[pageDocs]T, ints *[pageDocs]int64, lo int64) {
	for i, w := range ints {
		if codes[i] = T(w - lo); w == math.MaxInt64 {
			codes[i] = ^T(0)
		}
	}
}
