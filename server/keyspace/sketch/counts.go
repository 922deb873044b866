package sketch

import (
	"errors"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// CountsMax is the maximum number of counters in a count-min sketch. It bounds the cost of CMS.MERGE,
// which reads them all.
const CountsMax = 1 << 27

// DepthMax is the maximum number of rows in a new count-min or Top-K sketch; each update touches every
// row. The smallest float64 probability requires 1074 rows.
const DepthMax = 1 << 11

const (
	// maxHashedBytes limits the hashing done by one command to a few hundred milliseconds.
	maxHashedBytes = 1 << 30
	// hashOverheadBytes is the fixed cost of one row lookup, expressed in hashed bytes.
	hashOverheadBytes = 100
)

// TooMuch reports whether hashing every item once for each of depth rows would exceed the per-command
// work limit.
func TooMuch(items [][]byte, depth int) bool {
	n := 0
	for _, item := range items {
		n += len(item) + hashOverheadBytes
	}
	return n > maxHashedBytes/depth
}

// ErrOverflow is returned when an item's count saturates.
var ErrOverflow = errors.New("CMS: INCRBY overflow")

// Counts is a count-min sketch, in which each item maps to one counter per row. It implements
// [keyspace.Object].
type Counts struct {
	width, depth int
	total        uint64
	cells        pagedBytes
}

// NewCounts returns an empty sketch.
func NewCounts(width, depth int) *Counts {
	return &Counts{width: width, depth: depth, cells: newMemory(4 * width * depth)}
}

// Size returns the number of counters in a row, and of rows.
func (c *Counts) Size() (width, depth int) { return c.width, c.depth }

// Total returns the sum of all increments.
func (c *Counts) Total() uint64 { return c.total }

func (c *Counts) cell(row int, item []byte) int {
	return 4 * (row*c.width + int(murmur32(item, uint32(row))%uint32(c.width)))
}

// Count returns the estimated count of item, which may be an overestimate.
func (c *Counts) Count(item []byte) uint32 {
	smallest := uint32(math.MaxUint32)
	for row := range c.depth {
		smallest = min(smallest, c.cells.uint32(c.cell(row, item)))
	}
	return smallest
}

// Add increments item by n and returns its estimated count. Counters saturate at math.MaxUint32.
func (c *Counts) Add(item []byte, n uint64) (uint32, error) {
	smallest := uint32(math.MaxUint32)
	for row := range c.depth {
		at := c.cell(row, item)
		count := uint32(min(uint64(c.cells.uint32(at))+min(n, math.MaxUint32), math.MaxUint32))
		c.cells.setUint32(at, count)
		smallest = min(smallest, count)
	}
	c.total += n
	if smallest == math.MaxUint32 {
		return smallest, ErrOverflow
	}
	return smallest, nil
}

// MergeCounts returns the weighted sum of sketches with equal dimensions, or nil if a counter would
// overflow or become negative.
func MergeCounts(from []*Counts, weights []int64) *Counts {
	sum := NewCounts(from[0].width, from[0].depth)
	total := 0.0
	for i, c := range from {
		total += float64(c.total) * float64(weights[i])
	}
	if total < 0 || total > math.MaxInt64 {
		return nil
	}
	for i, c := range from {
		sum.total += c.total * uint64(weights[i])
	}
	for at := 0; at < sum.cells.size; at += 4 {
		if at%pageBytes == 0 && !slices.ContainsFunc(from, func(c *Counts) bool { return c.cells.read(at) != nil }) {
			at += pageBytes - 4 // skip a page that is zero in all sources
		} else if !sum.add(at, from, weights) {
			return nil
		}
	}
	return sum
}

// MergeWork returns how many counters MergeCounts reads at most.
func MergeWork(from []*Counts) int {
	work := 0
	for at := 0; at < from[0].cells.size && work < math.MaxInt32; at += pageBytes {
		if work += len(from); slices.ContainsFunc(from, func(c *Counts) bool { return c.cells.read(at) != nil }) {
			work += len(from) * min(pageBytes, from[0].cells.size-at) / 4
		}
	}
	return work
}

func (c *Counts) add(at int, from []*Counts, weights []int64) bool {
	n := 0.0 // float64 is exact for sums in the uint32 range
	for i, other := range from {
		n += float64(other.cells.uint32(at)) * float64(weights[i])
	}
	if n < 0 || n > math.MaxUint32 {
		return false
	}
	if n > 0 {
		c.cells.setUint32(at, uint32(n))
	}
	return true
}

// ReadCounts validates and builds a sketch from its RDB representation. data holds all counters.
func ReadCounts(width, depth, total uint64, data []byte) (*Counts, error) {
	if width == 0 || depth == 0 || width > CountsMax || depth > CountsMax || width*depth > CountsMax ||
		uint64(len(data)) != 4*width*depth {
		return nil, errData
	}
	c := NewCounts(int(width), int(depth))
	c.total = total
	c.cells.write(0, data)
	return c, nil
}

// Data returns the counters in RDB format, as a list of pages.
func (c *Counts) Data() [][]byte { return c.cells.pieces() }

// Kind implements [keyspace.Object].
func (c *Counts) Kind() keyspace.Kind { return keyspace.Counts }

// Encoding implements [keyspace.Object].
func (c *Counts) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (c *Counts) Len() int { return c.width * c.depth }

// MemoryUsage implements [keyspace.Object].
func (c *Counts) MemoryUsage(int) int64 { return 112 + int64(c.cells.bytes()) }

// FreeEffort implements [keyspace.Object].
func (c *Counts) FreeEffort() int { return c.cells.size / pageBytes }

// Freeze implements [keyspace.Object].
func (c *Counts) Freeze() keyspace.Object {
	f := *c
	f.cells = c.cells.freeze()
	return &f
}
