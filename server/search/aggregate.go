package search

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Aggregation is an FT.AGGREGATE: its options, its steps, and the rows so far.
type Aggregation struct {
	Request
	Load       []Output // in the order given; path * is everything
	WithScores bool     // ADDSCORES
	Cursor     bool
	ReadCount  int   // rows that a cursor gives at a time
	MaxIdle    int64 // ms
	// Budget is how many bytes of rows may be kept, if that is less than the general limit. It may change
	// between steps.
	Budget int64

	steps   []step
	columns []string
	places  map[string]int
	inputs  map[string]bool // properties that a step reads before any step makes them
	hidden  []int           // columns that are not part of the reply
	paths   map[int]string  // what to read of a document, by column; -1: everything
	read    func(key []byte, path string) Cell
	source  func(more func() bool) (done bool) // looks for the documents, and pushes their rows
	found   *Search
	at      int // the step that gets rows; those before it have ended
	rows    paged[[]Cell]
	next    int // of rows
	ended   bool
	out     paged[[]Cell]
	given   int // rows of out that were taken
	held    int // bytes of all rows that are kept
}

// step is a part of the pipeline. It gets rows one by one. Some steps keep them, and return other rows at
// the end, such as the groups of GROUPBY.
type step interface {
	// push takes a row, and returns it if the next step gets it at once.
	push(row []Cell) ([]Cell, bool)
	// end makes the rows that were held back, until more returns false.
	end(more func() bool) (rows paged[[]Cell], done bool)
}

// passing is embedded in steps that keep no rows.
type passing struct{}

func (passing) end(func() bool) (rows paged[[]Cell], done bool) { return rows, true }

// column returns the place of a property in rows.
func (a *Aggregation) column(name string) int {
	if i, there := a.places[name]; there {
		return i
	}
	a.places[name] = len(a.columns)
	a.columns = append(a.columns, name)
	return len(a.columns) - 1
}

// input is column for a property that the step that is being parsed reads.
func (a *Aggregation) input(name string) int {
	i := a.column(name)
	if !a.made(name) {
		a.inputs[name] = true
	}
	return i
}

// row lets an expression read a row.
func (a *Aggregation) row(row []Cell) Row {
	return func(name string) Cell {
		if i, there := a.places[name]; there && i < len(row) {
			return row[i]
		}
		return Cell{}
	}
}

func put(row []Cell, i int, c Cell) []Cell {
	for len(row) <= i {
		row = append(row, Cell{})
	}
	row[i] = c
	return row
}

type applyStep struct {
	passing
	a    *Aggregation
	e    *Expression
	into int // -1: it is a FILTER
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
	if n := v.size(); v.kind == hugeCell || n > small && n+rowSize(row) > rowMost {
		s.a.held = heldMost + 1 // which ends all
	}
	return put(row, s.into, v), true
}

type limitStep struct {
	passing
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

// Begin begins to look for the documents. read returns the value of a path in a document; for the path
// * it is a list of names and values.
func (a *Aggregation) Begin(ix *Index, o Order, read func(key []byte, path string) Cell) error {
	a.findPaths(ix, read)
	o.Each = a.take
	a.Request.Count = 1
	found, err := a.Request.Search(ix, o)
	if err != nil {
		return err
	}
	a.found, a.source = found, found.Step
	var names []string
	for _, n := range found.q.yields {
		names = append(names, n.name)
	}
	return a.knowAll(ix, names...)
}

// findPaths finds out what has to be read of each document.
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

// knowAll returns an error for a property that comes from nowhere: own are those of the search.
func (a *Aggregation) knowAll(ix *Index, own ...string) error {
	for _, name := range a.columns {
		known := !a.inputs[name] || ix.Field(name) >= 0 || strings.HasPrefix(name, "__") || slices.Contains(own, name)
		for _, l := range a.Load {
			known = known || l.Name == name || l.Path == "*"
		}
		if !known {
			return fmt.Errorf("Property `%s` not loaded nor in schema", name)
		}
	}
	return nil
}

// made reports whether a step makes a property.
func (a *Aggregation) made(name string) bool {
	i := a.places[name]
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

// take makes a row of a document that was found.
func (a *Aggregation) take(key []byte, h *Hit) {
	row := a.rowOf(key)
	if a.WithScores || a.inputs[scoreColumn] || a.loads(scoreColumn) {
		row = a.putComputed(row, scoreColumn, h.Score)
	}
	for _, d := range a.found.Distances(h) {
		row = a.putComputed(row, d.Name, d.Far)
	}
	a.push(0, row)
}

// loads reports whether LOAD names a property.
func (a *Aggregation) loads(name string) bool {
	return slices.ContainsFunc(a.Load, func(l Output) bool { return l.Path == name })
}

// putComputed puts a score or a distance into a row, also under the names that LOAD gives it.
func (a *Aggregation) putComputed(row []Cell, name string, v float64) []Cell {
	for _, l := range a.Load {
		if l.Path == name {
			row = put(row, a.column(l.Name), NumberCell(v))
		}
	}
	return put(row, a.column(name), NumberCell(v))
}

// rowOf reads what the row of a document needs.
func (a *Aggregation) rowOf(key []byte) []Cell {
	row := make([]Cell, len(a.columns))
	for i, path := range a.paths {
		switch path {
		case "__key":
			row[i] = TextCell(string(key))
		case "*":
			all, _ := a.read(key, path).List()
			for k := 0; k+1 < len(all); k += 2 {
				row = put(row, a.column(all[k].text), all[k+1])
			}
		default:
			row[i] = a.read(key, path)
		}
	}
	return row
}

// push sends a row through the steps from number i on.
func (a *Aggregation) push(i int, row []Cell) {
	for ; i < len(a.steps); i++ {
		goesOn := false
		if row, goesOn = a.steps[i].push(row); !goesOn {
			return
		}
	}
	a.out.add(row)
	a.held += rowSize(row)
}

// ErrRows says that an aggregation would keep more than it may.
var ErrRows = fmt.Errorf("the rows take more than %d MB: group them, load less, or set a LIMIT behind SORTBY", heldMost>>20)

// ErrBudget says that an aggregation would keep more than its Budget.
var ErrBudget = errors.New("OOM the rows of the query do not fit in 'maxmemory': group them, load less, or set a LIMIT behind SORTBY")

// Step goes on as [Search.Step] does. The errors are ErrRows and ErrBudget, after which nothing goes on.
func (a *Aggregation) Step(more func() bool) (done bool, err error) {
	limit := int(min(a.Budget, heldMost))
	if done = a.step(func() bool { return a.held <= limit && more() }); a.held <= limit {
		return done, nil
	}
	if err = ErrBudget; a.held > heldMost {
		err = ErrRows
	}
	a.steps, a.rows, a.out, a.found, a.source, a.held = nil, paged[[]Cell]{}, paged[[]Cell]{}, nil, nil, 0
	return true, err
}

// Memory returns about how many bytes the rows and groups take.
func (a *Aggregation) Memory() int64 { return int64(a.held) }

// Pending returns how many rows [Aggregation.Rows] can return now. It may be called between steps.
func (a *Aggregation) Pending() int { return a.out.n - a.given }

// Searching reports whether documents are still being searched for.
func (a *Aggregation) Searching() bool { return !a.ended }

func (a *Aggregation) step(more func() bool) (done bool) {
	if !a.ended {
		if a.ended = a.source(more); !a.ended {
			return false
		}
	}
	for {
		switch {
		case a.next < a.rows.n:
			row := a.rows.take(a.next)
			a.held -= rowSize(row)
			a.push(a.at, row)
			a.next++
		case a.at == len(a.steps):
			return true
		default:
			rows, done := a.steps[a.at].end(more)
			if !done {
				return false
			}
			a.rows, a.next = rows, 0
			a.at++
		}
		if !more() {
			return false
		}
	}
}

// Stop ends the search for documents. Step must still be called until it has done the steps with those that
// were found.
func (a *Aggregation) Stop() {
	a.ended = true
}

// Searches returns that for the documents, for FT.PROFILE.
func (a *Aggregation) Searches() []*Search { return []*Search{a.found} }

// Rows returns the next rows, all of them with a negative count, and whether there are more. A row has
// names and values in turn.
func (a *Aggregation) Rows(count int) (rows [][]Cell, more bool) {
	for ; a.given < a.out.n && len(rows) != count; a.given++ {
		var all []Cell
		row := a.out.take(a.given)
		a.held -= rowSize(row)
		for i, c := range row {
			if c.There() && !slices.Contains(a.hidden, i) {
				all = append(all, TextCell(a.columns[i]), c)
			}
		}
		rows = append(rows, all)
	}
	return rows, a.given < a.out.n
}

// Total is how many rows there are.
func (a *Aggregation) Total() int { return a.out.n }
