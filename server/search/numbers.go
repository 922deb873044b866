package search

import (
	"math"
	"slices"
	"unsafe"
)

// numbers are the values of a NUMERIC or GEO field, kept twice: by document, to look at the value
// of one, and in ranges of values, each a list of documents, to find few among many.
type numbers struct {
	columns
	alive  func(n uint32) bool
	ranges []span // by lowest value; the first reaches down to -inf

	maxValues int // that a document has ever had
}

// span is a list of the documents whose values lie from low up to the next span.
type span struct {
	low  float64
	list list
	wait uint32 // documents from which on it is worth trying to split it
}

const spanMost = 1024

// valuesMost is how many values a document may have in a field.
const valuesMost = 4000

// set gives a document, younger than all before, its values.
func (c *numbers) set(n uint32, values []float64) {
	c.assign(n, values)
	c.maxValues = max(c.maxValues, len(values))
	for _, v := range values {
		c.file(n, v)
	}
}

// spanOf returns the range that a value belongs to.
func (c *numbers) spanOf(v float64) int {
	i, there := slices.BinarySearchFunc(c.ranges, v, func(s span, v float64) int {
		if s.low < v {
			return -1
		} else if s.low > v {
			return 1
		}
		return 0
	})
	if there {
		return i
	}
	return i - 1
}

// file puts a document into the list of a value.
func (c *numbers) file(n uint32, v float64) {
	if len(c.ranges) == 0 {
		c.ranges = append(c.ranges, span{low: math.Inf(-1), wait: spanMost})
	}
	i := c.spanOf(v)
	s := &c.ranges[i]
	if s.list.docs > 0 && s.list.latest == n {
		return // for another value
	}
	c.mem.post(&s.list, n)
	if s.list.docs >= s.wait {
		c.split(i)
	}
}

// split divides a range at the middle of its values. Dead documents are left out.
func (c *numbers) split(i int) {
	s := c.ranges[i]
	high := math.Inf(1)
	if i+1 < len(c.ranges) {
		high = c.ranges[i+1].low
	}
	within := func(v float64) bool { return v >= s.low && (v < high || high == math.Inf(1)) }
	values := make([]float64, 0, s.list.docs)
	for r := c.mem.read(&s.list); r.doc != none; r.seek(r.doc + 1) {
		if c.alive(r.doc) {
			c.each(r.doc, func(v float64) bool {
				if within(v) {
					values = append(values, v)
				}
				return true
			})
		}
	}
	slices.Sort(values)
	mid := middle(values, s.low, high)
	if mid == s.low {
		c.ranges[i].wait = math.MaxUint32 // one value alone is here, for ever
		return
	}
	low, up := span{low: s.low}, span{low: mid}
	for r := c.mem.read(&s.list); r.doc != none; r.seek(r.doc + 1) {
		if !c.alive(r.doc) {
			continue
		}
		below, above := false, false
		c.each(r.doc, func(v float64) bool {
			below, above = below || within(v) && v < mid, above || within(v) && v >= mid
			return true
		})
		if below {
			c.mem.post(&low.list, r.doc)
		}
		if above {
			c.mem.post(&up.list, r.doc)
		}
	}
	low.wait, up.wait = max(spanMost, low.list.docs+1), max(spanMost, up.list.docs+1)
	c.mem.drop(&s.list)
	c.ranges[i] = low
	c.ranges = slices.Insert(c.ranges, i+1, up)
}

// middle returns where to divide a range from low up to high with these values, in order. One value
// that fills it is set apart, in two steps, so that its list never has to be looked through again.
func middle(values []float64, low, high float64) float64 {
	if len(values) == 0 {
		return low
	}
	mid := values[len(values)/2]
	if mid > values[0] {
		return mid
	}
	next := math.Nextafter(mid, math.Inf(1))
	at, _ := slices.BinarySearch(values, next)
	switch {
	case at < len(values):
		return values[at]
	case mid > low:
		return mid
	case next < high:
		return next
	}
	return low
}

// kept is what the ranges take on the heap, in bytes.
func (c *numbers) kept() int64 {
	return int64(cap(c.ranges))*int64(unsafe.Sizeof(span{})) + int64(cap(c.pages))*int64(unsafe.Sizeof(column{}))
}
