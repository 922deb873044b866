package indexes

import (
	"math/rand/v2"
	"time"

	"github.com/vedette-ha/vedette/internal/bit"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// rowsAnswer is the reply of commands whose results are rows.
type rowsAnswer struct {
	s        *Set
	ctx      *command.Ctx
	rows     *search.Aggregation
	hybrid   *search.Hybrid // of FT.HYBRID, whose reply has another form
	cursor   *rowCursor     // that has the rest; nil: all rows come at once
	count    int            // rows to write; -1: all
	began    time.Duration
	end      time.Duration // when the search has to stop
	late     bool          // the time was up
	computed bool          // the rows are there
	err      error
	out      Pieces
	written  int
	more     bool // rows are left
	profile  *profile
}

// answerRows begins the answer of a query.
func (s *Set) answerRows(ctx *command.Ctx, ix *index, a *search.Aggregation, p *profile) *rowsAnswer {
	s.usedIndex(ix, a.Dialect)
	now := s.host.Mono()
	w := &rowsAnswer{s: s, ctx: ctx, rows: a, count: -1, began: now, end: now + s.timeLimit(a.Timeout), profile: p}
	w.out.RESP3 = ctx.Out.RESP3
	p.hasParsed()
	return w
}

// step computes the rows, and then writes them, until more returns false.
func (w *rowsAnswer) step(more func() bool) (done bool) {
	if !w.computed {
		if !w.s.follow(more) {
			return false
		}
		if w.late = w.late || w.s.host.Mono() > w.end; w.late {
			w.rows.Stop()
		}
		if w.computed, w.err = w.rows.Step(more); !w.computed {
			return false
		}
	}
	if w.err != nil || w.late && w.s.cfg.Search.FailLate {
		return true
	}
	for w.more = true; w.more && w.written != w.count; {
		var rows [][]search.Cell
		rows, w.more = w.rows.Rows(1)
		for _, row := range rows {
			w.s.host.Extend(&w.out)
			w.writeRow(row)
			w.written++
		}
		if w.written%8 == 0 && !more() {
			return false
		}
	}
	return true
}

// reply sends what step has written.
func (w *rowsAnswer) reply() error {
	switch {
	case w.err != nil:
		return resp.NewError(w.err.Error())
	case w.late && w.s.cfg.Search.FailLate:
		return errSearchLate
	}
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
		beginResults(o, w.total(), w.written, w.late, "STRING")
	default:
		o.Array(1 + w.written)
		o.Int(int64(w.total()))
	}
	w.s.host.Send(w.ctx, &w.out)
	if w.hybrid != nil {
		o.BulkString("warnings")
		writeWarnings(o, w.late)
		writePairs(o, "execution_time", float64((w.s.host.Mono()-w.began).Microseconds())/1000)
	}
	if cur != nil {
		o.Int(w.s.keepCursor(cur, w.more))
	}
	w.profile.write(o, w.searches()...)
	return nil
}

func (w *rowsAnswer) searches() []*search.Search {
	if w.hybrid != nil {
		return w.hybrid.Searches()
	}
	return w.rows.Searches()
}

// total is the number before the rows, which means nothing with a cursor.
func (w *rowsAnswer) total() int {
	if w.cursor != nil {
		return w.written
	}
	return w.rows.Total()
}

// keepCursor returns the id of a cursor that has more rows. Others go, and 0 is returned.
func (s *Set) keepCursor(cur *rowCursor, more bool) int64 {
	if !more || cur.gone {
		s.dropCursor(cur)
		return 0
	}
	if cur.id == 0 {
		cur.id = rand.Int64N(1<<31-1) + 1
		s.cursors[cur.id] = cur
		cur.ix.cursors++
	}
	if cur.stopTimer != nil {
		cur.stopTimer()
	}
	cur.stopTimer = s.host.After(time.Duration(cur.rows.MaxIdle)*time.Millisecond, func() { s.dropCursor(cur) })
	return cur.id
}

// beginResults begins the reply of RESP3 to a query. n results must follow.
func beginResults(o *resp.Writer, total, n int, late bool, format string) {
	o.Map(5)
	o.BulkString("attributes")
	o.Array(0)
	o.BulkString("warning")
	writeWarnings(o, late)
	writePairs(o, "total_results", total, "format", format)
	o.BulkString("results")
	o.Array(n)
}

func writeWarnings(o *resp.Writer, late bool) {
	o.Array(bit.Of(late))
	if late {
		o.BulkString("Timeout limit was reached")
	}
}

func (w *rowsAnswer) writeRow(row []search.Cell) {
	o := &w.out.Writer
	if !o.RESP3 || w.hybrid != nil {
		o.Map(len(row) / 2)
		writeCells(o, row)
		return
	}
	o.Map(2)
	o.BulkString("extra_attributes")
	o.Map(len(row) / 2)
	writeCells(o, row)
	o.BulkString("values")
	o.Array(0)
}

func writeCells(o *resp.Writer, row []search.Cell) {
	for _, c := range row {
		if list, ok := c.List(); ok {
			o.Array(len(list))
			writeCells(o, list)
		} else {
			o.BulkString(c.String())
		}
	}
}
