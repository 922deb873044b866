package search

import (
	"container/heap"
	"encoding/binary"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

const (
	// heldMost is how many bytes the rows of one aggregation take at most, so that no query takes
	// the memory of the server.
	heldMost = 1 << 30
	// rowMost is how many bytes one row may have when a value is computed: format can make a text
	// twice as long in each step.
	rowMost = 64 << 20
	// splitMost is how many bytes of a text are split: a part takes many times its letters.
	splitMost = 4 << 20
)

// size is about how many bytes the cell takes.
func (c *Cell) size() int {
	n := int(unsafe.Sizeof(*c)) + len(c.text)
	for i := range c.list {
		n += c.list[i].size()
	}
	return n
}

// Bytes that a group, one of its reducers and an entry of a map take besides their cells.
const groupOverhead, reducerOverhead, entryOverhead = 128, 96, 48

func rowSize(row []Cell) int {
	n := int(unsafe.Sizeof(row))
	for i := range row {
		n += row[i].size()
	}
	return n
}

// sortStep keeps the first rows: a heap with the last on top, from which they are taken at the end.
type sortStep struct {
	a     *Aggregation
	by    []int
	desc  []bool
	most  int
	rows  paged[[]Cell]
	order paged[int] // when each of them came
	came  int
	left  int // in the heap; those behind are in order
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

func (s *sortStep) Len() int { return s.left }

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
	s.order.add(s.came)
	s.left++
}

// Pop leaves the last row behind the heap.
func (s *sortStep) Pop() any {
	s.left--
	return nil
}

func (s *sortStep) push(row []Cell) ([]Cell, bool) {
	s.came++
	switch {
	case s.left < s.most:
		heap.Push(s, row)
		s.a.held += rowSize(row)
	case s.most > 0 && s.compare(row, *s.rows.at(0)) < 0:
		s.a.held += rowSize(row) - rowSize(*s.rows.at(0))
		*s.rows.at(0), *s.order.at(0) = row, s.came
		heap.Fix(s, 0)
	}
	return nil, false
}

func (s *sortStep) end(more func() bool) (rows paged[[]Cell], done bool) {
	for s.left > 0 {
		if heap.Pop(s); s.left%16 == 0 && !more() {
			return rows, false
		}
	}
	return s.rows, true
}

// groupStep gathers rows with equal properties, in the order in which they came first.
type groupStep struct {
	a        *Aggregation
	by       []int
	reducers []reducer
	into     []int
	groups   map[string]*group
	order    paged[*group]
	rows     paged[[]Cell]
	name     []byte // of the group of the last row
}

type group struct {
	values []Cell
	sums   []gatherer
}

// appendName appends bytes that only equal cells have.
func (c Cell) appendName(b []byte) []byte {
	text := c.String()
	b = binary.AppendUvarint(append(b, byte(bit.Of(c.There()))), uint64(len(text)))
	b = binary.AppendUvarint(append(b, text...), uint64(len(c.list)))
	for _, one := range c.list {
		b = one.appendName(b)
	}
	return b
}

func (s *groupStep) push(row []Cell) ([]Cell, bool) {
	s.name = s.name[:0]
	for _, by := range s.by {
		s.name = cellAt(row, by).appendName(s.name)
	}
	g := s.groups[string(s.name)]
	if g == nil {
		g = &group{}
		for _, by := range s.by {
			g.values = append(g.values, cellAt(row, by))
		}
		for _, r := range s.reducers {
			g.sums = append(g.sums, r())
		}
		s.groups[string(s.name)] = g
		s.order.add(g)
		s.a.held += len(s.name) + rowSize(g.values) + groupOverhead + len(g.sums)*reducerOverhead
	}
	for _, sum := range g.sums {
		sum.add(row)
	}
	return nil, false
}

func (s *groupStep) end(more func() bool) (rows paged[[]Cell], done bool) {
	for s.rows.n < s.order.n {
		g := *s.order.at(s.rows.n)
		var row []Cell
		for i, by := range s.by {
			row = put(row, by, g.values[i])
		}
		for i, sum := range g.sums {
			row = put(row, s.into[i], sum.result())
		}
		s.rows.add(row)
		if s.a.held += rowSize(row); !more() {
			return rows, false
		}
	}
	return s.rows, true
}
