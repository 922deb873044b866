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

// reducer makes what gathers the rows of one group.
type reducer func() gatherer

type gatherer interface {
	add(row []Cell)
	result() Cell
}

// sums is the gatherer of reducers that do not need to keep the values.
type sums struct {
	of              int
	n               float64
	sum             float64
	mean, squares   float64
	least, greatest float64
	tell            func(s *sums) float64
}

func (s *sums) add(row []Cell) {
	v := 0.0
	if s.of >= 0 {
		if s.of >= len(row) || !row[s.of].There() {
			return
		}
		if v = row[s.of].float(); v != v {
			return
		}
	}
	s.n++
	s.least, s.greatest = min(s.least, v), max(s.greatest, v)
	// The mean is kept, and not the sum of squares, which would lose the difference.
	before := s.mean
	s.sum += v
	s.mean += (v - s.mean) / s.n
	s.squares += (v - before) * (v - s.mean)
}

func (s *sums) result() Cell { return NumberCell(s.tell(s)) }

// parseReducer reads the name of a reducer and its arguments, and returns it with the name that its
// result has without AS.
func (a *Aggregation) parseReducer(w *words) (r reducer, alias string, err error) {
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
	if least := map[string]int{"COUNT": 0, "QUANTILE": 2, "RANDOM_SAMPLE": 2}; len(args) < max(least[upper], bit.Of(upper != "COUNT")) {
		return nil, "", fmt.Errorf("Bad arguments for %s: too few", name)
	}
	of := -1
	if len(args) > 0 {
		of = a.input(strings.TrimPrefix(args[0], "@"))
	}
	if tell := sumsOf(upper); tell != nil {
		return func() gatherer { return &sums{of: of, tell: tell, least: math.Inf(1), greatest: math.Inf(-1)} }, alias, nil
	}
	r, err = a.keeperOf(upper, of, args)
	return r, alias, err
}

func sumsOf(name string) func(*sums) float64 {
	return map[string]func(*sums) float64{
		"COUNT": func(s *sums) float64 { return s.n },
		"SUM":   func(s *sums) float64 { return s.sum },
		"AVG":   func(s *sums) float64 { return s.sum / s.n },
		"MIN":   func(s *sums) float64 { return s.least },
		"MAX":   func(s *sums) float64 { return s.greatest },
		"STDDEV": func(s *sums) float64 {
			if s.n < 2 {
				return 0
			}
			return math.Sqrt(s.squares / (s.n - 1))
		},
	}[name]
}

// keeperOf returns a reducer that keeps values. Each does its work as they come, since nobody is served
// while it tells its result.
func (a *Aggregation) keeperOf(name string, of int, args []string) (reducer, error) {
	switch name {
	case "COUNT_DISTINCT", "COUNT_DISTINCTISH", "TOLIST":
		return func() gatherer { return &distinct{a: a, of: of, lists: name == "TOLIST", seen: map[string]bool{}} }, nil
	case "QUANTILE":
		q, err := strconv.ParseFloat(args[1], 64)
		if err != nil || !(0 <= q && q <= 1) {
			return nil, fmt.Errorf("Percentage must be between 0.0 and 1.0")
		}
		return func() gatherer { return &quantile{a: a, of: of, share: q} }, nil
	case "RANDOM_SAMPLE":
		n, err := strconv.Atoi(args[1])
		if err != nil || n < 1 || n > 1000 {
			return nil, fmt.Errorf("Sample size too large")
		}
		return func() gatherer { return &sample{a: a, of: of, size: n} }, nil
	case "FIRST_VALUE":
		by, desc := -1, len(args) > 3 && strings.EqualFold(args[3], "DESC")
		if len(args) > 2 && strings.EqualFold(args[1], "BY") {
			by = a.input(strings.TrimPrefix(args[2], "@"))
		}
		return func() gatherer { return &firstValue{a: a, of: of, by: by, desc: desc} }, nil
	}
	return nil, fmt.Errorf("No such reducer: %s", name)
}

// cellAt returns a cell of a row; none if it has no such column.
func cellAt(row []Cell, i int) Cell {
	if i >= 0 && i < len(row) {
		return row[i]
	}
	return Cell{}
}

// distinct counts the different values, or lists them.
type distinct struct {
	a     *Aggregation
	of    int
	lists bool
	seen  map[string]bool
	all   []Cell
}

func (d *distinct) add(row []Cell) {
	c := cellAt(row, d.of)
	if !c.There() || d.seen[c.String()] {
		return
	}
	d.seen[c.String()] = true
	if d.a.held += c.size() + entryOverhead; d.lists {
		d.all = append(d.all, c)
	}
}

func (d *distinct) result() Cell {
	if d.lists {
		return ListCell(d.all...)
	}
	return NumberCell(float64(len(d.seen)))
}

// quantile keeps the numbers in two heaps. The result is the largest of the lower ones.
type quantile struct {
	a     *Aggregation
	of    int
	share float64
	lower leastFirst // negated
	upper leastFirst
}

func (q *quantile) add(row []Cell) {
	c := cellAt(row, q.of)
	v := c.float()
	if !c.There() || v != v {
		return
	}
	q.a.held += 8
	heap.Push(&q.lower, -v)
	heap.Push(&q.upper, -heap.Pop(&q.lower).(float64))
	if n := q.lower.n + q.upper.n; q.lower.n <= min(int(q.share*float64(n)), n-1) {
		heap.Push(&q.lower, -heap.Pop(&q.upper).(float64))
	}
}

func (q *quantile) result() Cell {
	if q.lower.n == 0 {
		return NumberCell(math.NaN())
	}
	return NumberCell(-*q.lower.at(0))
}

// leastFirst is a heap of numbers.
type leastFirst struct{ paged[float64] }

func (h *leastFirst) Len() int           { return h.n }
func (h *leastFirst) Less(i, j int) bool { return *h.at(i) < *h.at(j) }
func (h *leastFirst) Swap(i, j int)      { h.swap(i, j) }
func (h *leastFirst) Push(v any)         { h.add(v.(float64)) }
func (h *leastFirst) Pop() any           { h.n--; return *h.at(h.n) }

// sample keeps some of the values, each with the same chance.
type sample struct {
	a              *Aggregation
	of, size, came int
	kept           []Cell
}

func (s *sample) add(row []Cell) {
	c := cellAt(row, s.of)
	if !c.There() {
		return
	}
	if s.came++; len(s.kept) < s.size {
		s.kept = append(s.kept, c)
		s.a.held += c.size()
	} else if i := rand.IntN(s.came); i < s.size {
		s.a.held += c.size() - s.kept[i].size()
		s.kept[i] = c
	}
}

func (s *sample) result() Cell { return ListCell(s.kept...) }

// firstValue keeps the value of the first row, in the order of the column by, or else as they come.
type firstValue struct {
	a          *Aggregation
	of, by     int
	desc       bool
	value, key Cell
}

func (f *firstValue) add(row []Cell) {
	value, key := cellAt(row, f.of), cellAt(row, f.by)
	c := compareCells(key, f.key)
	if value.There() && (!f.value.There() || c < 0 && !f.desc || c > 0 && f.desc) {
		f.a.held += value.size() - f.value.size()
		f.value, f.key = value, key
	}
}

func (f *firstValue) result() Cell { return f.value }
