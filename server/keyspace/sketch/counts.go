package sketch

import (
	"errors"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// CountsMax is how many counters a count-min sketch may have. CMS.MERGE goes through all.
const CountsMax = 1 << 27

// DepthMax is how many rows a new sketch or list may have: every item is counted in each. The
// smallest probability that there is asks for 1074.
const DepthMax = 1 << 11

const (
	// hashedMax is how many bytes one command may hash, some tenths of a second.
	hashedMax = 1 << 30
	// perHash is how many bytes stand for finding one item in one row.
	perHash = 100
)

// TooMuch reports whether it would take too long to find items in depth rows: each row has a hash
// of its own.
func TooMuch(items [][]byte, depth int) bool {
	n := 0
	for _, item := range items {
		n += len(item) + perHash
	}
	return n > hashedMax/depth
}

// ErrOverflow says that a counter has reached its end.
var ErrOverflow = errors.New("CMS: INCRBY overflow")

// Counts is a count-min sketch: rows of counters, of which each item has one in each row. A
// [keyspace.Object].
type Counts struct {
	width, depth int
	total        uint64
	cells        memory
}

// NewCounts returns an empty sketch.
func NewCounts(width, depth int) *Counts {
	return &Counts{width: width, depth: depth, cells: newMemory(4 * width * depth)}
}

// Size returns the number of counters in a row, and of rows.
func (c *Counts) Size() (width, depth int) { return c.width, c.depth }

// Total returns the sum of all that was added.
func (c *Counts) Total() uint64 { return c.total }

func (c *Counts) cell(row int, item []byte) int {
	return 4 * (row*c.width + int(murmur32(item, uint32(row))%uint32(c.width)))
}

// Count returns how often an item was added, or more.
func (c *Counts) Count(item []byte) uint32 {
	least := uint32(math.MaxUint32)
	for row := range c.depth {
		least = min(least, c.cells.uint32(c.cell(row, item)))
	}
	return least
}

// Add adds an item n times, and returns its count. A counter stops at its end.
func (c *Counts) Add(item []byte, n uint64) (uint32, error) {
	least := uint32(math.MaxUint32)
	for row := range c.depth {
		at := c.cell(row, item)
		count := uint32(min(uint64(c.cells.uint32(at))+min(n, math.MaxUint32), math.MaxUint32))
		c.cells.setUint32(at, count)
		least = min(least, count)
	}
	c.total += n
	if least == math.MaxUint32 {
		return least, ErrOverflow
	}
	return least, nil
}

// MergeCounts returns the weighted sum of sketches of one size; nil if a counter would leave
// its range.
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
			at += pageBytes - 4 // nothing was counted there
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
	n := 0.0 // exact, or far out of range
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

// ReadCounts returns the sketch that a file has; data is nil, or all counters.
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

// Data returns all counters as files have them, in pieces.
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
