package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/array"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// withArray wraps a read-only handler, passing it the array at Args[1]. A missing key is treated as an
// empty array.
func withArray(run func(*Ctx, *array.Array) error) func(*Ctx) error {
	return func(c *Ctx) error {
		e, exists, err := c.ReadKind(c.Args[1], keyspace.Array)
		if err != nil {
			return err
		} else if !exists {
			return run(c, array.New())
		}
		return run(c, e.Object().(*array.Array))
	}
}

// maxArrayRange limits the length of replies that include a null for every empty index.
const maxArrayRange = 1000000

var (
	errArrayRange = resp.NewError("ERR range exceeds maximum of 1000000 items")
	errArrayLimit = resp.NewError("ERR LIMIT must be positive")
)

func (c *Ctx) replyArrayElement(a *array.Array, i uint64) {
	if value, exists := a.Get(i); exists {
		c.Out.BulkString(value)
	} else {
		c.Out.Null()
	}
}

// ARGET key index, and ARMGET key index [index ...]
func cmdArGet(c *Ctx, a *array.Array) error {
	indexes, err := parseIndexes(c.Args[2:], 1)
	if err != nil {
		return err
	}
	if c.Cmd.Name == "ARMGET" {
		c.Out.Array(len(indexes))
	}
	for _, i := range indexes {
		c.replyArrayElement(a, i)
	}
	return nil
}

// ARGETRANGE key start end
func cmdArGetRange(c *Ctx, a *array.Array) error {
	ends, err := parseIndexes(c.Args[2:], 1)
	if err != nil {
		return err
	}
	from, to := ends[0], ends[1]
	n := max(from, to) - min(from, to) + 1
	if n > maxArrayRange {
		return errArrayRange
	}
	c.Out.Array(int(n))
	for k := range n {
		if from <= to {
			c.replyArrayElement(a, from+k)
		} else {
			c.replyArrayElement(a, from-k)
		}
	}
	return nil
}

// ARLEN key
func cmdArLen(c *Ctx, a *array.Array) error {
	c.replyIndex(a.End())
	return nil
}

// ARCOUNT key
func cmdArCount(c *Ctx, a *array.Array) error {
	c.Out.Int(int64(a.Len()))
	return nil
}

// ARNEXT key
func cmdArNext(c *Ctx, a *array.Array) error {
	if a.Next > array.MaxIndex {
		c.Out.Null()
	} else {
		c.replyIndex(a.Next)
	}
	return nil
}

// ARLASTITEMS key count [REV]
//
// The reply has at most as many items as the array has elements.
func cmdArLastItems(c *Ctx, a *array.Array) error {
	count, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	reversed := len(c.Args) == 4 && resp.Is(c.Args[3], "REV")
	if len(c.Args) > 3 && !reversed {
		return resp.ErrSyntax
	}
	n, end := uint64(min(max(count, 0), int64(a.Len()))), a.End()
	c.Out.Array(int(n))
	for k := range n {
		if !reversed {
			k = n - 1 - k
		}
		c.replyArrayElement(a, newest(a, end, k))
	}
	return nil
}

func parseArrayLimit(arg []byte) (int, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	} else if n < 1 {
		return 0, errArrayLimit
	}
	return int(n), nil
}

// ARSCAN key start end [LIMIT count]
func cmdArScan(c *Ctx, a *array.Array) error {
	ends, err := parseIndexes(c.Args[2:4], 1)
	if err != nil {
		return err
	}
	limit := math.MaxInt
	if len(c.Args) > 4 {
		if len(c.Args) != 6 || !resp.Is(c.Args[4], "LIMIT") {
			return resp.ErrSyntax
		}
		if limit, err = parseArrayLimit(c.Args[5]); err != nil {
			return err
		}
	}
	mark, n := c.beginArray(), 0
	for i, value := range a.Range(ends[0], ends[1]) {
		c.replyIndexed(i, value)
		if n++; n == limit {
			break
		}
	}
	c.endArray(mark, n)
	return nil
}

func (c *Ctx) replyIndexed(i uint64, value string) {
	c.Out.Array(2)
	c.replyIndex(i)
	c.Out.BulkString(value)
}

// ARINFO key [FULL]
//
// Redis stores an array in fixed-size index ranges called slices. Vedette does not, but reports its
// occupied ranges as if it did; see arraySlices.
func cmdArInfo(c *Ctx, a *array.Array) error {
	full := len(c.Args) == 3 && resp.Is(c.Args[2], "FULL")
	if a.Len() == 0 {
		return resp.ErrNoSuchKey
	} else if len(c.Args) > 2 && !full {
		return resp.ErrSyntax
	}
	s := arraySlices(a, full)
	if full {
		c.Out.Map(12)
	} else {
		c.Out.Map(7)
	}
	c.infoInt("count", int64(a.Len()))
	c.Out.BulkString("len")
	c.replyIndex(a.End())
	c.Out.BulkString("next-insert-index")
	c.replyIndex(a.Next)
	c.infoInt("slices", s.count)
	c.infoInt("directory-size", s.directory)
	c.infoInt("super-dir-entries", s.blocks)
	c.infoInt("slice-size", sliceSize)
	if !full {
		return nil
	}
	average := func(name string, sum, n int64) {
		c.Out.BulkString(name)
		c.Out.Double(float64(sum) / float64(max(n, 1)))
	}
	c.infoInt("dense-slices", s.dense)
	c.infoInt("sparse-slices", s.count-s.dense)
	average("avg-dense-size", s.denseCapacity, s.dense)
	average("avg-dense-fill", s.denseElements, s.denseCapacity)
	average("avg-sparse-size", s.sparseCapacity, s.count-s.dense)
	return nil
}

const (
	sliceSize      = 4096 // indexes in a slice
	blockSlices    = 2048 // slices in a directory block
	maxSparseSlice = 10   // most elements that a sparse slice holds
)

// sliceStats holds the ARINFO statistics of an array's non-empty slices (ranges of sliceSize indexes).
type sliceStats struct {
	count, directory, blocks      int64
	dense, denseElements          int64 // this and the following fields are set only for FULL
	denseCapacity, sparseCapacity int64
}

// arraySlices computes the ARINFO statistics. It visits one element per slice, or all elements if full
// is set.
func arraySlices(a *array.Array, full bool) (s sliceStats) {
	var lastBlock uint64
	for first, more := a.Ceiling(0); more; {
		last := first | (sliceSize - 1)
		if block := first / sliceSize / blockSlices; s.count == 0 || block != lastBlock {
			s.blocks, lastBlock = s.blocks+1, block
		}
		if s.count++; full {
			s.measure(a, first, last)
		}
		if more = last < array.MaxIndex; more {
			first, more = a.Ceiling(last + 1)
		}
	}
	needed, capacity := s.blocks, int64(4)
	// All slices lie in the first block, so report a single-level slice directory.
	if lastBlock == 0 {
		needed, capacity, s.blocks = int64((a.End()-1)/sliceSize+1), 1, 0
	}
	for s.directory = capacity; s.directory < needed; {
		s.directory *= 2
	}
	return s
}

func (s *sliceStats) measure(a *array.Array, first, last uint64) {
	var n int64
	for range a.Range(first, last) {
		n++
	}
	if capacity := int64(a.Capacity(first, last)); n > maxSparseSlice {
		s.dense, s.denseCapacity, s.denseElements = s.dense+1, s.denseCapacity+capacity, s.denseElements+n
	} else {
		s.sparseCapacity += capacity
	}
}
