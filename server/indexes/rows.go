package indexes

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/search"
)

// rowsReply incrementally builds the reply to FT.AGGREGATE, FT.HYBRID or FT.CURSOR READ.
type rowsReply struct {
	*query
	rows     *search.Aggregation
	hybrid   *search.Hybrid // set for FT.HYBRID, which has its own reply format
	cursor   *rowCursor     // nil without WITHCURSOR
	cursorID int64          // ID to return; 0 if the cursor is exhausted
	count    int            // rows to write; -1 for all
	began    time.Duration
	computed bool // all rows have been computed
	out      Pieces
	stack    [][]search.Cell // unwritten cells of the current row and its nested lists
	written  int
	size     int // bytes in out
	profile  *profile
}

func (q *query) newRowsReply(a *search.Aggregation, p *profile) *rowsReply {
	q.s.recordQuery(q.ix, a.Dialect)
	w := &rowsReply{query: q, rows: a, count: -1, began: q.s.host.Mono(), profile: p}
	w.out.RESP3 = q.ctx.Out.RESP3
	p.markParsed()
	return w
}

const (
	rowBatch        = 1024 // rows that are computed before they are written
	writtenPerCheck = 1024 // bytes written between yield checks
)

// step computes and writes rows until more returns false.
func (w *rowsReply) step(more func() bool) (done bool) {
	defer func() { w.charge(w.rows.Memory()) }()
	for w.write(more) {
		if remaining := w.rows.Pending() > 0; remaining || w.computed {
			w.finish(remaining)
			return true
		}
		if w.compute(more); w.err != nil || !more() {
			break
		}
	}
	return false
}

// compute produces a batch of rows. For a cursor it computes one extra row to detect whether any
// remain.
func (w *rowsReply) compute(more func() bool) {
	wanted := rowBatch
	if w.count >= 0 {
		wanted = min(w.count-w.written, rowBatch) + 1
	}
	w.rows.Budget = w.s.rowBudget() + w.memory
	if w.rows.Searching() {
		more = w.withDeadline(more)
	}
	var err error
	w.computed, err = w.rows.Step(func() bool { return w.rows.Pending() < wanted && more() })
	if err != nil {
		w.err = resp.NewError(err.Error())
	} else if w.rows.Searching() && !w.beforeDeadline() {
		w.handleTimeout()
		if w.err == nil {
			w.rows.Stop()
		}
	}
}

// Queries may always use 1/queryMemoryDivisor of maxmemory, because a server used as a cache has no
// headroom.
const queryMemoryDivisor = 10

// rowBudget returns how many more bytes all aggregations combined may buffer.
func (s *Set) rowBudget() int64 {
	if s.cfg.MaxMemory == 0 {
		return math.MaxInt64 / 2
	}
	return max(min(s.host.Room(), math.MaxInt64/2), int64(s.cfg.MaxMemory/queryMemoryDivisor)-s.queryBytes, 0)
}

// write encodes the available rows, up to w.count. It returns false if it yielded. Time spent here does
// not count toward the timeout.
func (w *rowsReply) write(more func() bool) (done bool) {
	began := w.s.host.Mono()
	defer func() { w.deadline += w.s.host.Mono() - began }()
	for checked := w.size; len(w.stack) > 0 || w.rows.Pending() > 0 && w.written != w.count; {
		w.s.host.Extend(&w.out)
		before := len(w.out.Buf)
		if len(w.stack) == 0 {
			rows, _ := w.rows.Rows(1)
			w.beginRow(rows[0])
		}
		w.writeCells()
		if w.size += len(w.out.Buf) - before; w.size > maxReplyBytes {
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
func (w *rowsReply) finish(remaining bool) {
	switch cur := w.cursor; {
	case cur == nil || !remaining:
	case cur.deleted:
		w.err = resp.Errorf("Cursor not found, id: %d", cur.id)
	case cur.id == 0 && w.ix.cursors >= maxCursors:
		w.err = errTooManyCursors
	default:
		w.cursorID = w.s.suspendCursor(cur)
	}
}

// reply sends the rows that rowsReply.step has buffered.
func (w *rowsReply) reply() error {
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

// total returns the result count that precedes the rows. With a cursor it covers only this batch.
func (w *rowsReply) total() int {
	if w.cursor != nil {
		return w.written
	}
	return w.rows.Total()
}

// beginResults writes the header of a RESP3 query reply. n results must follow.
func beginResults(o *resp.Writer, total, n int, warnings []string, format string) {
	o.Map(5)
	o.BulkString("attributes")
	o.Array(0)
	writePairs(o, "warning", warnings, "total_results", total, "format", format)
	o.BulkString("results")
	o.Array(n)
}

// wrapsRows reports whether each row is nested under "extra_attributes" in an outer map, as in RESP3
// replies other than FT.HYBRID's.
func (w *rowsReply) wrapsRows() bool { return w.out.RESP3 && w.hybrid == nil }

func (w *rowsReply) beginRow(row []search.Cell) {
	if w.wrapsRows() {
		w.out.Map(2)
		w.out.BulkString("extra_attributes")
	}
	w.out.Map(len(row) / 2)
	w.stack = append(w.stack, row)
}

// cellBatch is how many cells are written in one call. TOLIST may put millions in one row.
const cellBatch = 64

// writeCells writes the next batch of cells of the current row.
func (w *rowsReply) writeCells() {
	for n := 0; n < cellBatch && len(w.stack) > 0; n++ {
		last := len(w.stack) - 1
		if len(w.stack[last]) == 0 {
			w.stack = w.stack[:last]
			continue
		}
		c := w.stack[last][0]
		w.stack[last] = w.stack[last][1:]
		if list, ok := c.List(); ok {
			w.out.Array(len(list))
			w.stack = append(w.stack, list)
		} else {
			w.out.BulkString(c.String())
		}
	}
	if len(w.stack) > 0 {
		return
	}
	if w.written++; w.wrapsRows() {
		w.out.BulkString("values")
		w.out.Array(0)
	}
}
