package indexes

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/search"
)

// rowsAnswer is the reply of commands whose results are rows.
type rowsAnswer struct {
	*query
	rows     *search.Aggregation
	hybrid   *search.Hybrid // of FT.HYBRID, whose reply has another form
	cursor   *rowCursor     // that has the rest; nil: all rows come at once
	cursorID int64          // for the reply; 0: no rows are left
	count    int            // rows to write; -1: all
	began    time.Duration
	computed bool // all rows have been computed
	out      Pieces
	open     [][]search.Cell // what is left of the row that is being written, and of the lists in it
	written  int
	size     int // bytes in out
	profile  *profile
}

// answerRows begins the reply of an aggregation.
func (q *query) answerRows(a *search.Aggregation, p *profile) *rowsAnswer {
	q.s.usedIndex(q.ix, a.Dialect)
	w := &rowsAnswer{query: q, rows: a, count: -1, began: q.s.host.Mono(), profile: p}
	w.out.RESP3 = q.ctx.Out.RESP3
	p.hasParsed()
	return w
}

const (
	rowBatch        = 1024 // rows that are computed before they are written
	writtenPerCheck = 1024 // bytes between two looks at the clock
)

// step computes and writes rows until more returns false.
func (w *rowsAnswer) step(more func() bool) (done bool) {
	defer func() { w.charge(w.rows.Memory()) }()
	for w.write(more) {
		if left := w.rows.Pending() > 0; left || w.computed {
			w.finish(left)
			return true
		}
		if w.compute(more); w.err != nil || !more() {
			break
		}
	}
	return false
}

// compute produces some rows. For a cursor that is one more than the reply needs, which shows that rows are left.
func (w *rowsAnswer) compute(more func() bool) {
	wanted := rowBatch
	if w.count >= 0 {
		wanted = min(w.count-w.written, rowBatch) + 1
	}
	w.rows.Budget = w.s.rowBudget() + w.memory
	if w.rows.Searching() {
		more = w.limited(more)
	}
	var err error
	w.computed, err = w.rows.Step(func() bool { return w.rows.Pending() < wanted && more() })
	if err != nil {
		w.err = resp.NewError(err.Error())
	} else if w.rows.Searching() && !w.inTime() {
		w.expire()
		if w.err == nil {
			w.rows.Stop()
		}
	}
}

// rowShare: queries may always use one part in rowShare of maxmemory, since a cache is always full.
const rowShare = 10

// rowBudget returns how many more bytes all aggregations together may keep.
func (s *Set) rowBudget() int64 {
	if s.cfg.MaxMemory == 0 {
		return math.MaxInt64 / 2
	}
	return max(min(s.host.Room(), math.MaxInt64/2), int64(s.cfg.MaxMemory/rowShare)-s.queryBytes, 0)
}

// write writes the rows that are ready and wanted. It returns false if it was interrupted. Its time does not
// count for the timeout.
func (w *rowsAnswer) write(more func() bool) (done bool) {
	began := w.s.host.Mono()
	defer func() { w.deadline += w.s.host.Mono() - began }()
	for checked := w.size; len(w.open) > 0 || w.rows.Pending() > 0 && w.written != w.count; {
		w.s.host.Extend(&w.out)
		before := len(w.out.Buf)
		if len(w.open) == 0 {
			rows, _ := w.rows.Rows(1)
			w.beginRow(rows[0])
		}
		w.writeCells()
		if w.size += len(w.out.Buf) - before; w.size > answerMost {
			w.err = resp.NewError(search.ErrRows.Error())
		}
		if w.size-checked >= writtenPerCheck || w.err != nil {
			if checked = w.size; w.err != nil || !more() {
				return false
			}
		}
	}
	return true
}

// finish suspends the cursor if rows are left.
func (w *rowsAnswer) finish(left bool) {
	switch cur := w.cursor; {
	case cur == nil || !left:
	case cur.gone:
		w.err = resp.Errorf("Cursor not found, id: %d", cur.id)
	case cur.id == 0 && w.ix.cursors >= maxCursors:
		w.err = errTooManyCursors
	default:
		w.cursorID = w.s.keepCursor(cur)
	}
}

// reply sends what step has written.
func (w *rowsAnswer) reply() error {
	o, cur := w.ctx.Out, w.cursor
	w.profile.begin(o)
	if cur != nil {
		o.Array(2)
	}
	switch {
	case w.hybrid != nil:
		o.Map(4)
		writePairs(o, "total_results", w.hybrid.Found)
		o.BulkString("results")
		o.Array(w.written)
	case o.RESP3:
		beginResults(o, w.total(), w.written, w.warnings(), "STRING")
	default:
		o.Array(1 + w.written)
		o.Int(int64(w.total()))
	}
	w.s.host.Send(w.ctx, &w.out)
	if w.hybrid != nil {
		writePairs(o, "warnings", w.warnings())
		writePairs(o, "execution_time", float64((w.s.host.Mono()-w.began).Microseconds())/1000)
	}
	if cur != nil {
		o.Int(w.cursorID)
	}
	w.profile.write(o, w.searches...)
	return nil
}

// total is the number before the rows, which means nothing with a cursor.
func (w *rowsAnswer) total() int {
	if w.cursor != nil {
		return w.written
	}
	return w.rows.Total()
}

// beginResults begins the reply of RESP3 to a query. n results must follow.
func beginResults(o *resp.Writer, total, n int, warnings []string, format string) {
	o.Map(5)
	o.BulkString("attributes")
	o.Array(0)
	writePairs(o, "warning", warnings, "total_results", total, "format", format)
	o.BulkString("results")
	o.Array(n)
}

// wrapsRows reports whether each row is inside another map.
func (w *rowsAnswer) wrapsRows() bool { return w.out.RESP3 && w.hybrid == nil }

func (w *rowsAnswer) beginRow(row []search.Cell) {
	if w.wrapsRows() {
		w.out.Map(2)
		w.out.BulkString("extra_attributes")
	}
	w.out.Map(len(row) / 2)
	w.open = append(w.open, row)
}

// cellBatch is how many cells are written in one call. TOLIST may put millions in one row.
const cellBatch = 64

// writeCells continues the row that has been begun.
func (w *rowsAnswer) writeCells() {
	for n := 0; n < cellBatch && len(w.open) > 0; n++ {
		last := len(w.open) - 1
		if len(w.open[last]) == 0 {
			w.open = w.open[:last]
			continue
		}
		c := w.open[last][0]
		w.open[last] = w.open[last][1:]
		if list, ok := c.List(); ok {
			w.out.Array(len(list))
			w.open = append(w.open, list)
		} else {
			w.out.BulkString(c.String())
		}
	}
	if len(w.open) > 0 {
		return
	}
	if w.written++; w.wrapsRows() {
		w.out.BulkString("values")
		w.out.Array(0)
	}
}
