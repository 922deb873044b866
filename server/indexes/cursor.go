package indexes

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// maxCursors limits the open cursors per index.
const maxCursors = 128

var errTooManyCursors = resp.NewError("Too many cursors allocated for index")

// rowCursor is a suspended FT.AGGREGATE. Each read computes only the rows that it returns, unless a step such
// as SORTBY needs them all.
type rowCursor struct {
	id        int64  // 0 until the first reply
	name      string // index name or alias that the query used
	q         *query
	rows      *search.Aggregation
	stopTimer func() // nil while a read is running
	deleted   bool
}

// suspendCursor parks a cursor until its next read and returns its ID.
func (s *Set) suspendCursor(cur *rowCursor) int64 {
	if cur.id == 0 {
		for cur.id == 0 || s.cursors[cur.id] != nil {
			cur.id = rand.Int64N(1<<31-1) + 1
		}
		s.cursors[cur.id] = cur
		cur.q.ix.cursors++
	}
	cur.q.ownedByCursor = true
	cur.q.ix.StopCompaction() // the cursor's snapshot would keep compaction from finishing
	cur.stopTimer = s.host.After(time.Duration(cur.rows.MaxIdle)*time.Millisecond, func() { s.dropCursor(cur) })
	return cur.id
}

// dropCursor deletes a cursor. If a read is in progress, that read releases the query when it ends.
func (s *Set) dropCursor(cur *rowCursor) {
	if cur.id != 0 && !cur.deleted {
		delete(s.cursors, cur.id)
		cur.q.ix.cursors--
	}
	if cur.deleted = true; cur.stopTimer != nil {
		cur.stopTimer()
		cur.q.release()
	}
}

func (s *Set) idleCursors() (n int) {
	for _, cur := range s.cursors {
		if cur.stopTimer != nil {
			n++
		}
	}
	return n
}

// dropRetainingCursors deletes the cursors that pin old document versions, which eviction cannot free.
func (s *Set) dropRetainingCursors(ix *index) {
	for _, cur := range s.cursors {
		if cur.q.ix == ix && cur.q.snapshot.Retains() {
			s.dropCursor(cur)
		}
	}
}

func (s *Set) dropCursors(ix *index) {
	for _, cur := range s.cursors {
		if cur.q.ix == ix {
			s.dropCursor(cur)
		}
	}
}

// FT.CURSOR READ index id [COUNT n]
// FT.CURSOR DEL index id
func (s *Set) cmdFTCursor(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[2])
	if err != nil {
		return err
	}
	id, err := strconv.ParseInt(string(ctx.Args[3]), 10, 64)
	if err != nil {
		return resp.Errorf("Bad cursor ID")
	}
	cur := s.cursors[id]
	if cur != nil && cur.q.ix != ix {
		if cur.name != string(ctx.Args[2]) {
			cur = nil
		} else if err := s.checkACL(ctx, cur.q.ix, false); err != nil { // the alias now points to another index
			return err
		}
	}
	switch {
	case resp.Is(ctx.Args[1], "DEL"):
		if cur == nil {
			return resp.Errorf("Cursor does not exist")
		}
		s.dropCursor(cur)
		ctx.Out.Status("OK")
	case !resp.Is(ctx.Args[1], "READ"):
		return resp.Errorf("Unknown subcommand")
	case cur == nil:
		return resp.Errorf("Cursor not found, id: %d", id)
	case cur.stopTimer == nil:
		return resp.Errorf("Cursor is being read by another client, id: %d", id)
	default:
		s.readCursor(ctx, cur)
	}
	return nil
}

// readCursor resumes a cursor. If the read fails or its client disconnects, the cursor is deleted: the next
// read would skip rows.
func (s *Set) readCursor(ctx *command.Ctx, cur *rowCursor) {
	cur.stopTimer()
	q := cur.q
	cur.stopTimer, q.ownedByCursor = nil, false
	q.ctx, q.canWarn, q.deadline = ctx, ctx.Out.RESP3, s.host.Mono()+q.timeout
	defer s.host.Finally(ctx, func() {
		if !q.ownedByCursor {
			s.dropCursor(cur)
			q.release()
		}
	})
	w := &rowsReply{query: q, rows: cur.rows, cursor: cur, count: cur.rows.ReadCount}
	w.out.RESP3 = ctx.Out.RESP3
	if len(ctx.Args) > 5 && resp.Is(ctx.Args[4], "COUNT") {
		if n, err := strconv.Atoi(string(ctx.Args[5])); err == nil && n > 0 {
			w.count = n
		}
	}
	q.run(w.step, w.reply)
}
