package indexes

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/search"
)

// rowCursor has the rows of an FT.AGGREGATE that have not been read.
type rowCursor struct {
	id        int64
	ix        *index
	rows      *search.Aggregation
	stopTimer func() // the one that ends it
	gone      bool
}

// FT.AGGREGATE index query [options]
func (s *Set) cmdFTAggregate(ctx *command.Ctx) error {
	return s.answerAggregate(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

func (s *Set) answerAggregate(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	a, err := search.ParseAggregation(args, s.searchSettings())
	if err != nil {
		return resp.NewError(err.Error())
	}
	if a.Cursor && ix.cursors >= cursorsMost {
		return resp.Errorf("Too many cursors allocated for index")
	}
	if err := a.Begin(ix.Index, search.Order{Now: ctx.Now, Profile: p != nil}, s.cellsOf(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	w := s.answerRows(ctx, ix, a, p)
	if a.Cursor {
		w.cursor, w.count = &rowCursor{ix: ix, rows: a}, a.ReadCount
	}
	s.host.InSlices(ctx, w.step, w.reply)
	return nil
}

// FT.HYBRID index SEARCH query [options] VSIM @field $vector [options] [COMBINE ...] [steps]
func (s *Set) cmdFTHybrid(ctx *command.Ctx) error {
	return s.answerHybrid(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

func (s *Set) answerHybrid(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	h, err := search.ParseHybrid(args, s.searchSettings())
	if err != nil {
		return resp.NewError(err.Error())
	}
	if err := h.Begin(ix.Index, search.Order{Now: ctx.Now, Profile: p != nil}, s.cellsOf(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	w := s.answerRows(ctx, ix, h.Aggregation, p)
	w.hybrid = h
	s.host.InSlices(ctx, w.step, w.reply)
	return nil
}

// cellsOf returns what reads the documents of an index.
func (s *Set) cellsOf(ix *index) func(key []byte, path string) search.Cell {
	return func(key []byte, path string) search.Cell { return s.cell(ix, key, path) }
}

// cell returns what a path has in a document: with * a list of all names and values.
func (s *Set) cell(ix *index, key []byte, path string) search.Cell {
	e, there := s.space.DB(DB).Stored(key)
	if !there {
		return search.Cell{}
	}
	if path == "*" && !ix.JSON {
		var all []search.Cell
		s.eachField(e, func(name, value []byte) {
			all = append(all, search.TextCell(string(name)), search.TextCell(string(value)))
		})
		return search.ListCell(all...)
	}
	if path == "*" {
		path = "$"
		if text, ok := s.fieldText(ix, e, path, plainText); ok {
			return search.ListCell(search.TextCell(path), search.TextCell(string(text)))
		}
	}
	return s.cellOf(ix, e, path)
}

// cellOf returns what a path has in a document.
func (s *Set) cellOf(ix *index, e keyspace.Entry, path string) search.Cell {
	if text, ok := s.fieldText(ix, e, path, plainText); ok {
		return search.TextCell(string(text))
	}
	return search.Cell{}
}

// dropCursor forgets a cursor, whose id is 0 then.
func (s *Set) dropCursor(cur *rowCursor) {
	cur.gone = true
	if cur.id != 0 {
		delete(s.cursors, cur.id)
		cur.ix.cursors--
		cur.stopTimer()
		cur.id = 0
	}
}

// FT.CURSOR READ index id [COUNT n]
// FT.CURSOR DEL index id
func (s *Set) cmdFTCursor(ctx *command.Ctx) error {
	if _, err := s.findIndex(ctx, ctx.Args[2]); err != nil {
		return err
	}
	id, err := strconv.ParseInt(string(ctx.Args[3]), 10, 64)
	if err != nil {
		return resp.Errorf("Bad cursor ID")
	}
	cur := s.cursors[id]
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
	default:
		w := &rowsAnswer{s: s, ctx: ctx, rows: cur.rows, cursor: cur, count: cur.rows.ReadCount, computed: true}
		w.out.RESP3 = ctx.Out.RESP3
		if len(ctx.Args) > 5 && resp.Is(ctx.Args[4], "COUNT") {
			if n, err := strconv.Atoi(string(ctx.Args[5])); err == nil && n > 0 {
				w.count = n
			}
		}
		s.host.InSlices(ctx, w.step, w.reply)
	}
	return nil
}
