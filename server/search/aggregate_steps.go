package search

import (
	"container/heap"
	"encoding/binary"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

const (
	// maxBufferedBytes limits the rows buffered by one aggregation, so that a single query cannot
	// exhaust the server's memory.
	maxBufferedBytes = 1 << 30
	// maxRowBytes limits the size of a row with computed values, because format() can double a string's
	// length in every step.
	maxRowBytes = 64 << 20
	// maxSplitBytes limits the input of split(), because each resulting cell can be many times larger
	// than its text.
	maxSplitBytes = 4 << 20
)

// size returns the approximate size of the cell in bytes.
func (c *Cell) size() int {
	n := int(unsafe.Sizeof(*c)) + len(c.text)
	for i := range c.list {
		n += c.list[i].size()
	}
	return n
}

// Overhead in bytes, excluding cells, of a group, a per-group reducer and a map entry.
const groupOverhead, reducerOverhead, entryOverhead = 128, 96, 48

func rowSize(row []Cell) int {
	n := int(unsafe.Sizeof(row))
	for i := range row {
		n += row[i].size()
	}
	return n
}

// sortStep implements SORTBY as a stable top-k sort. It keeps a bounded heap whose root is the row that
// sorts last, and heapsorts it on flush.
type sortStep struct {
	a       *Aggregation
	by      []int
	desc    []bool
	limit   int
	rows    paged[[]Cell]
	order   paged[int] // arrival sequence number of each row, to break ties
	seq     int
	heapLen int // rows still in the heap; rows after them are sorted
}

func (s *sortStep) compare(a, b []Cell) int {
	for i, by := range s.by {
		x, y := cellAt(a, by), cellAt(b, by)
		c := compareCells(x, y)
		if s.desc[i] && x.There() && y.There() {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

func (s *sortStep) Len() int { return s.heapLen }

func (s *sortStep) Less(i, j int) bool {
	if c := s.compare(*s.rows.at(i), *s.rows.at(j)); c != 0 {
		return c > 0
	}
	return *s.order.at(i) > *s.order.at(j)
}

func (s *sortStep) Swap(i, j int) {
	s.rows.swap(i, j)
	s.order.swap(i, j)
}

func (s *sortStep) Push(row any) {
	s.rows.add(row.([]Cell))
	s.order.add(s.seq)
	s.heapLen++
}

// Pop shrinks the heap and leaves the popped row in place, as heapsort does.
func (s *sortStep) Pop() any {
	s.heapLen--
	return nil
}

func (s *sortStep) push(row []Cell) ([]Cell, bool) {
	s.seq++
	switch {
	case s.heapLen < s.limit:
		heap.Push(s, row)
		s.a.bufferedBytes += rowSize(row)
	case s.limit > 0 && s.compare(row, *s.rows.at(0)) < 0:
		s.a.bufferedBytes += rowSize(row) - rowSize(*s.rows.at(0))
		*s.rows.at(0), *s.order.at(0) = row, s.seq
		heap.Fix(s, 0)
	}
	return nil, false
}

func (s *sortStep) flush(more func() bool) (rows paged[[]Cell], done bool) {
	for s.heapLen > 0 {
		if heap.Pop(s); s.heapLen%16 == 0 && !more() {
			return rows, false
		}
	}
	return s.rows, true
}

// groupStep implements GROUPBY. It emits groups in order of first appearance.
type groupStep struct {
	a        *Aggregation
	by       []int
	reducers []reducer
	into     []int
	groups   map[string]*group
	order    paged[*group]
	rows     paged[[]Cell]
	keyBuf   []byte // scratch buffer for the current row's group key
}

type group struct {
	values       []Cell
	accumulators []accumulator
}

// appendGroupKey appends an encoding of c that is identical only for equal cells.
func (c Cell) appendGroupKey(b []byte) []byte {
	text := c.String()
	b = binary.AppendUvarint(append(b, byte(bit.Of(c.There()))), uint64(len(text)))
	b = binary.AppendUvarint(append(b, text...), uint64(len(c.list)))
	for _, one := range c.list {
		b = one.appendGroupKey(b)
	}
	return b
}

func (s *groupStep) push(row []Cell) ([]Cell, bool) {
	s.keyBuf = s.keyBuf[:0]
	for _, by := range s.by {
		s.keyBuf = cellAt(row, by).appendGroupKey(s.keyBuf)
	}
	g := s.groups[string(s.keyBuf)]
	if g == nil {
		g = &group{}
		for _, by := range s.by {
			g.values = append(g.values, cellAt(row, by))
		}
		for _, r := range s.reducers {
			g.accumulators = append(g.accumulators, r())
		}
		s.groups[string(s.keyBuf)] = g
		s.order.add(g)
		s.a.bufferedBytes += len(s.keyBuf) + rowSize(g.values) + groupOverhead + len(g.accumulators)*reducerOverhead
	}
	for _, acc := range g.accumulators {
		acc.add(row)
	}
	return nil, false
}

func (s *groupStep) flush(more func() bool) (rows paged[[]Cell], done bool) {
	for s.rows.n < s.order.n {
		g := *s.order.at(s.rows.n)
		var row []Cell
		for i, by := range s.by {
			row = setCell(row, by, g.values[i])
		}
		for i, acc := range g.accumulators {
			row = setCell(row, s.into[i], acc.result())
		}
		s.rows.add(row)
		if s.a.bufferedBytes += rowSize(row); !more() {
			return rows, false
		}
	}
	return s.rows, true
}
