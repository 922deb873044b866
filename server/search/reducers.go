package search

import (
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// reducer creates the accumulator for one group.
type reducer func() accumulator

type accumulator interface {
	add(row []Cell)
	result() Cell
}

// runningStats is the accumulator for reducers that need only constant space.
type runningStats struct {
	column             int
	n                  float64
	sum                float64
	mean, squares      float64
	minValue, maxValue float64
	finalize           func(s *runningStats) float64
}

func (s *runningStats) add(row []Cell) {
	v := 0.0
	if s.column >= 0 {
		if s.column >= len(row) || !row[s.column].There() {
			return
		}
		if v = row[s.column].float(); v != v {
			return
		}
	}
	s.n++
	s.minValue, s.maxValue = min(s.minValue, v), max(s.maxValue, v)
	// Welford's algorithm avoids the cancellation error of a plain sum of squares.
	before := s.mean
	s.sum += v
	s.mean += (v - s.mean) / s.n
	s.squares += (v - before) * (v - s.mean)
}

func (s *runningStats) result() Cell { return NumberCell(s.finalize(s)) }

// parseReducer parses a REDUCE function and its arguments. It also returns the default alias, used when
// there is no AS.
func (a *Aggregation) parseReducer(w *argReader) (r reducer, alias string, err error) {
	name, err := w.value("REDUCE")
	if err != nil {
		return nil, "", err
	}
	args, err := w.list(name)
	if err != nil {
		return nil, "", err
	}
	alias = "__generated_alias" + strings.ToLower(name+strings.ReplaceAll(strings.Join(args, ","), "@", ""))
	upper := strings.ToUpper(name)
	if minArgs := map[string]int{"COUNT": 0, "QUANTILE": 2, "RANDOM_SAMPLE": 2}; len(args) < max(minArgs[upper], bit.Of(upper != "COUNT")) {
		return nil, "", fmt.Errorf("Bad arguments for %s: too few arguments", name)
	}
	col := -1
	if len(args) > 0 {
		col = a.input(strings.TrimPrefix(args[0], "@"))
	}
	if finalize := statsFinalizer(upper); finalize != nil {
		return func() accumulator {
			return &runningStats{column: col, finalize: finalize, minValue: math.Inf(1), maxValue: math.Inf(-1)}
		}, alias, nil
	}
	r, err = a.bufferingReducer(upper, col, args)
	return r, alias, err
}

func statsFinalizer(name string) func(*runningStats) float64 {
	return map[string]func(*runningStats) float64{
		"COUNT": func(s *runningStats) float64 { return s.n },
		"SUM":   func(s *runningStats) float64 { return s.sum },
		"AVG":   func(s *runningStats) float64 { return s.sum / s.n },
		"MIN":   func(s *runningStats) float64 { return s.minValue },
		"MAX":   func(s *runningStats) float64 { return s.maxValue },
		"STDDEV": func(s *runningStats) float64 {
			if s.n < 2 {
				return 0
			}
			return math.Sqrt(s.squares / (s.n - 1))
		},
	}[name]
}

// bufferingReducer returns a reducer that stores values. Its accumulators do their work in add, because
// result cannot yield to other clients.
func (a *Aggregation) bufferingReducer(name string, col int, args []string) (reducer, error) {
	switch name {
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH", "TOLIST":
		return func() accumulator {
			return &distinct{a: a, column: col, toList: name == "TOLIST", seen: map[string]bool{}}
		}, nil
	case "QUANTILE":
		q, err := strconv.ParseFloat(args[1], 64)
		if err != nil || !(0 <= q && q <= 1) {
			return nil, fmt.Errorf("Percentage must be between 0.0 and 1.0")
		}
		return func() accumulator { return &quantile{a: a, column: col, fraction: q} }, nil
	case "RANDOM_SAMPLE":
		n, err := strconv.Atoi(args[1])
		if err != nil || n < 1 || n > 1000 {
			return nil, fmt.Errorf("Sample size too large")
		}
		return func() accumulator { return &sample{a: a, column: col, size: n} }, nil
	case "FIRST_VALUE":
		by, desc := -1, len(args) > 3 && strings.EqualFold(args[3], "DESC")
		if len(args) > 2 && strings.EqualFold(args[1], "BY") {
			by = a.input(strings.TrimPrefix(args[2], "@"))
		}
		return func() accumulator { return &firstValue{a: a, column: col, by: by, desc: desc} }, nil
	}
	return nil, fmt.Errorf("No such reducer: %s", name)
}

// cellAt returns row[i], or the zero Cell if i is out of range.
func cellAt(row []Cell, i int) Cell {
	if i >= 0 && i < len(row) {
		return row[i]
	}
	return Cell{}
}

// distinct counts or lists distinct values.
type distinct struct {
	a      *Aggregation
	column int
	toList bool
	seen   map[string]bool
	all    []Cell
}

func (d *distinct) add(row []Cell) {
	c := cellAt(row, d.column)
	if !c.There() || d.seen[c.String()] {
		return
	}
	d.seen[c.String()] = true
	if d.a.bufferedBytes += c.size() + entryOverhead; d.toList {
		d.all = append(d.all, c)
	}
}

func (d *distinct) result() Cell {
	if d.toList {
		return ListCell(d.all...)
	}
	return NumberCell(float64(len(d.seen)))
}

// quantile tracks a running quantile with two heaps. The result is the maximum of the lower heap.
type quantile struct {
	a        *Aggregation
	column   int
	fraction float64
	lower    minHeap // values are negated to form a max-heap
	upper    minHeap
}

func (q *quantile) add(row []Cell) {
	c := cellAt(row, q.column)
	v := c.float()
	if !c.There() || v != v {
		return
	}
	q.a.bufferedBytes += 8
	heap.Push(&q.lower, -v)
	heap.Push(&q.upper, -heap.Pop(&q.lower).(float64))
	if n := q.lower.n + q.upper.n; q.lower.n <= min(int(q.fraction*float64(n)), n-1) {
		heap.Push(&q.lower, -heap.Pop(&q.upper).(float64))
	}
}

func (q *quantile) result() Cell {
	if q.lower.n == 0 {
		return NumberCell(math.NaN())
	}
	return NumberCell(-*q.lower.at(0))
}

type minHeap struct{ paged[float64] }

func (h *minHeap) Len() int           { return h.n }
func (h *minHeap) Less(i, j int) bool { return *h.at(i) < *h.at(j) }
func (h *minHeap) Swap(i, j int)      { h.swap(i, j) }
func (h *minHeap) Push(v any)         { h.add(v.(float64)) }
func (h *minHeap) Pop() any           { h.n--; return *h.at(h.n) }

// sample implements RANDOM_SAMPLE with reservoir sampling.
type sample struct {
	a                  *Aggregation
	column, size, seen int
	kept               []Cell
}

func (s *sample) add(row []Cell) {
	c := cellAt(row, s.column)
	if !c.There() {
		return
	}
	if s.seen++; len(s.kept) < s.size {
		s.kept = append(s.kept, c)
		s.a.bufferedBytes += c.size()
	} else if i := rand.IntN(s.seen); i < s.size {
		s.a.bufferedBytes += c.size() - s.kept[i].size()
		s.kept[i] = c
	}
}

func (s *sample) result() Cell { return ListCell(s.kept...) }

// firstValue implements FIRST_VALUE. Rows are ordered by the BY column if given, otherwise by arrival.
type firstValue struct {
	a          *Aggregation
	column, by int
	desc       bool
	value, key Cell
}

func (f *firstValue) add(row []Cell) {
	value, key := cellAt(row, f.column), cellAt(row, f.by)
	c := compareCells(key, f.key)
	if value.There() && (!f.value.There() || c < 0 && !f.desc || c > 0 && f.desc) {
		f.a.bufferedBytes += value.size() - f.value.size()
		f.value, f.key = value, key
	}
}

func (f *firstValue) result() Cell { return f.value }
