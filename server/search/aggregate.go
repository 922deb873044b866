package search

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Aggregation holds the options, pipeline steps and intermediate rows of an FT.AGGREGATE.
type Aggregation struct {
	Request
	Load       []Output // LOAD arguments in order; the path * loads all fields
	WithScores bool     // ADDSCORES
	Cursor     bool
	ReadCount  int   // rows per cursor read
	MaxIdle    int64 // cursor idle timeout in ms
	// Budget limits the bytes of buffered rows if it is below maxBufferedBytes. The caller may change
	// it between calls to Step.
	Budget int64

	steps         []step
	columns       []string
	columnIndex   map[string]int
	inputs        map[string]bool // properties that are read before any step computes them
	hidden        []int           // columns that are not part of the reply
	paths         map[int]string  // document path to load for each column; key -1 is LOAD *
	read          func(key []byte, path string) Cell
	source        func(more func() bool) (done bool) // runs the search and pushes a row per match
	docSearch     *Search
	curStep       int // step that receives rows; earlier steps are flushed
	rows          paged[[]Cell]
	next          int // next index in rows
	searchDone    bool
	out           paged[[]Cell]
	returned      int // rows of out already returned by Rows
	bufferedBytes int // total size of buffered rows
}

// step is a pipeline stage that receives rows one at a time. Blocking stages such as GROUPBY buffer
// their input and emit rows only when flushed.
type step interface {
	// push consumes a row. If it reports true, the returned row goes straight to the next step.
	push(row []Cell) ([]Cell, bool)
	// flush produces the buffered output. It reports false if it ran out of time and must be called
	// again.
	flush(more func() bool) (rows paged[[]Cell], done bool)
}

// streamingStep provides a no-op flush for steps that buffer no rows.
type streamingStep struct{}

func (streamingStep) flush(func() bool) (rows paged[[]Cell], done bool) { return rows, true }

// column returns the column index of a property, adding the column if needed.
func (a *Aggregation) column(name string) int {
	if i, ok := a.columnIndex[name]; ok {
		return i
	}
	a.columnIndex[name] = len(a.columns)
	a.columns = append(a.columns, name)
	return len(a.columns) - 1
}

// input is like column, but also records the property as a pipeline input unless an earlier step
// computes it.
func (a *Aggregation) input(name string) int {
	i := a.column(name)
	if !a.isComputed(name) {
		a.inputs[name] = true
	}
	return i
}

// row returns an accessor through which an expression reads the row's properties by name.
func (a *Aggregation) row(row []Cell) Row {
	return func(name string) Cell {
		if i, ok := a.columnIndex[name]; ok && i < len(row) {
			return row[i]
		}
		return Cell{}
	}
}

func setCell(row []Cell, i int, c Cell) []Cell {
	for len(row) <= i {
		row = append(row, Cell{})
	}
	row[i] = c
	return row
}

type applyStep struct {
	streamingStep
	a    *Aggregation
	e    *Expression
	into int // destination column, or -1 for FILTER
}

func (s *applyStep) push(row []Cell) ([]Cell, bool) {
	v := s.e.Eval(s.a.row(row))
	if s.into < 0 {
		return row, v.isTrue()
	}
	if v.kind == numberCell && math.IsNaN(v.number) && slices.ContainsFunc(s.e.names, func(name string) bool { return !s.a.row(row)(name).There() }) {
		v = Cell{} // arithmetic on a missing property
	}
	const small = 1 << 10
	if n := v.size(); v.kind == oversizedCell || n > small && n+rowSize(row) > maxRowBytes {
		s.a.bufferedBytes = maxBufferedBytes + 1 // aborts the aggregation with ErrRows
	}
	return setCell(row, s.into, v), true
}

type limitStep struct {
	streamingStep
	offset, count int
}

func (s *limitStep) push(row []Cell) ([]Cell, bool) {
	if s.offset > 0 {
		s.offset--
		return nil, false
	}
	s.count--
	return row, s.count >= 0
}

// Begin sets up the document search. read must return the value at a path in a document, or, for the
// path *, a list of alternating names and values.
func (a *Aggregation) Begin(ix *Index, o Order, read func(key []byte, path string) Cell) error {
	a.findPaths(ix, read)
	o.Each = a.pushHit
	a.Request.Count = 1
	found, err := a.Request.Search(ix, o)
	if err != nil {
		return err
	}
	a.docSearch, a.source = found, found.Step
	var names []string
	for _, n := range found.q.yields {
		names = append(names, n.name)
	}
	return a.checkProperties(ix, names...)
}

// findPaths determines which paths must be loaded from each document.
func (a *Aggregation) findPaths(ix *Index, read func(key []byte, path string) Cell) {
	a.read, a.paths = read, map[int]string{}
	pathOf := func(name string) string {
		if f := ix.Field(name); f >= 0 {
			return ix.Fields[f].Path
		}
		return name
	}
	for name := range a.inputs {
		if ix.Field(name) >= 0 || name == keyColumn {
			a.paths[a.column(name)] = pathOf(name)
		}
	}
	for _, l := range a.Load {
		if l.Path != "*" {
			a.paths[a.column(l.Name)] = pathOf(l.Path)
		}
	}
	if slices.Contains(a.Load, Output{"*", "*"}) {
		a.paths[-1] = "*"
	}
}

// checkProperties returns an error if a step reads an undefined property. computed lists the properties
// that the search itself provides.
func (a *Aggregation) checkProperties(ix *Index, computed ...string) error {
	for _, name := range a.columns {
		known := !a.inputs[name] || ix.Field(name) >= 0 || strings.HasPrefix(name, "__") || slices.Contains(computed, name)
		for _, l := range a.Load {
			known = known || l.Name == name || l.Path == "*"
		}
		if !known {
			return fmt.Errorf("Property `%s` not loaded nor in schema", name)
		}
	}
	return nil
}

// isComputed reports whether an APPLY or REDUCE step produces the property.
func (a *Aggregation) isComputed(name string) bool {
	i := a.columnIndex[name]
	return slices.ContainsFunc(a.steps, func(s step) bool {
		switch s := s.(type) {
		case *applyStep:
			return s.into == i
		case *groupStep:
			return slices.Contains(s.into, i)
		}
		return false
	})
}

// pushHit builds the row for a matching document and feeds it into the pipeline.
func (a *Aggregation) pushHit(key []byte, h *Hit) {
	row := a.loadRow(key)
	if a.WithScores || a.inputs[scoreColumn] || a.loads(scoreColumn) {
		row = a.putComputed(row, scoreColumn, h.Score)
	}
	for _, d := range a.docSearch.Distances(h) {
		row = a.putComputed(row, d.Name, d.Far)
	}
	a.push(0, row)
}

// loads reports whether LOAD names a property.
func (a *Aggregation) loads(name string) bool {
	return slices.ContainsFunc(a.Load, func(l Output) bool { return l.Path == name })
}

// putComputed stores a score or distance in a row, under its own name and any LOAD aliases.
func (a *Aggregation) putComputed(row []Cell, name string, v float64) []Cell {
	for _, l := range a.Load {
		if l.Path == name {
			row = setCell(row, a.column(l.Name), NumberCell(v))
		}
	}
	return setCell(row, a.column(name), NumberCell(v))
}

// loadRow reads the required fields of a document into a new row.
func (a *Aggregation) loadRow(key []byte) []Cell {
	row := make([]Cell, len(a.columns))
	for i, path := range a.paths {
		switch path {
		case "__key":
			row[i] = TextCell(string(key))
		case "*":
			all, _ := a.read(key, path).List()
			for k := 0; k+1 < len(all); k += 2 {
				row = setCell(row, a.column(all[k].text), all[k+1])
			}
		default:
			row[i] = a.read(key, path)
		}
	}
	return row
}

// push sends a row through the pipeline, starting at step i.
func (a *Aggregation) push(i int, row []Cell) {
	for ; i < len(a.steps); i++ {
		proceed := false
		if row, proceed = a.steps[i].push(row); !proceed {
			return
		}
	}
	a.out.add(row)
	a.bufferedBytes += rowSize(row)
}

// ErrRows is returned when an aggregation exceeds the fixed memory limit for rows.
var ErrRows = fmt.Errorf("the rows take more than %d MB: group them, load fewer fields, or add a LIMIT after SORTBY", maxBufferedBytes>>20)

// ErrBudget is returned when an aggregation's buffered rows exceed its Budget.
var ErrBudget = errors.New("OOM the rows of the query do not fit in 'maxmemory': group them, load fewer fields, or add a LIMIT after SORTBY")

// Step advances the aggregation like [Search.Step]. The only errors are ErrRows and ErrBudget; both
// abort the aggregation.
func (a *Aggregation) Step(more func() bool) (done bool, err error) {
	limit := int(min(a.Budget, maxBufferedBytes))
	if done = a.step(func() bool { return a.bufferedBytes <= limit && more() }); a.bufferedBytes <= limit {
		return done, nil
	}
	if err = ErrBudget; a.bufferedBytes > maxBufferedBytes {
		err = ErrRows
	}
	a.steps, a.rows, a.out, a.docSearch, a.source, a.bufferedBytes = nil, paged[[]Cell]{}, paged[[]Cell]{}, nil, nil, 0
	return true, err
}

// Memory returns the approximate size of the buffered rows and groups in bytes.
func (a *Aggregation) Memory() int64 { return int64(a.bufferedBytes) }

// Pending returns how many rows [Aggregation.Rows] can return now. It may be called between steps.
func (a *Aggregation) Pending() int { return a.out.n - a.returned }

// Searching reports whether the document search is still running.
func (a *Aggregation) Searching() bool { return !a.searchDone }

func (a *Aggregation) step(more func() bool) (done bool) {
	if !a.searchDone {
		if a.searchDone = a.source(more); !a.searchDone {
			return false
		}
	}
	for {
		switch {
		case a.next < a.rows.n:
			row := a.rows.take(a.next)
			a.bufferedBytes -= rowSize(row)
			a.push(a.curStep, row)
			a.next++
		case a.curStep == len(a.steps):
			return true
		default:
			rows, done := a.steps[a.curStep].flush(more)
			if !done {
				return false
			}
			a.rows, a.next = rows, 0
			a.curStep++
		}
		if !more() {
			return false
		}
	}
}

// Stop ends the document search early. The caller must keep calling Step until the pipeline has
// processed the documents found so far.
func (a *Aggregation) Stop() {
	a.searchDone = true
}

// Searches returns the underlying document search, for FT.PROFILE.
func (a *Aggregation) Searches() []*Search { return []*Search{a.docSearch} }

// Rows returns up to count result rows (all if count is negative) and reports whether any remain. Each
// row alternates names and values.
func (a *Aggregation) Rows(count int) (rows [][]Cell, more bool) {
	for ; a.returned < a.out.n && len(rows) != count; a.returned++ {
		var all []Cell
		row := a.out.take(a.returned)
		a.bufferedBytes -= rowSize(row)
		for i, c := range row {
			if c.There() && !slices.Contains(a.hidden, i) {
				all = append(all, TextCell(a.columns[i]), c)
			}
		}
		rows = append(rows, all)
	}
	return rows, a.returned < a.out.n
}

// Total returns the number of result rows.
func (a *Aggregation) Total() int { return a.out.n }
