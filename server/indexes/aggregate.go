package indexes

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/search"
)

// FT.AGGREGATE index query [options]
func (s *Set) cmdFTAggregate(ctx *command.Ctx) error {
	return s.execAggregate(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

func (s *Set) execAggregate(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	a, err := search.ParseAggregation(args, s.searchSettings(ctx.Out.RESP3))
	if err != nil {
		return resp.NewError(err.Error())
	}
	if a.Cursor && ix.cursors >= maxCursors {
		return errTooManyCursors
	}
	q := s.newQuery(ctx, ix, a.Timeout)
	defer q.finally()
	if err := a.Begin(ix.Index, q.order(p), s.cellLoader(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	q.searches = a.Searches()
	q.distribute(a)
	w := q.newRowsReply(a, p)
	if a.Cursor {
		w.cursor, w.count = &rowCursor{name: string(ctx.Args[1]), q: q, rows: a}, a.ReadCount
	}
	q.run(w.step, w.reply)
	return nil
}

// FT.HYBRID index SEARCH query [options] VSIM @field $vector [options] [COMBINE ...] [steps]
func (s *Set) cmdFTHybrid(ctx *command.Ctx) error {
	return s.execHybrid(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

func (s *Set) execHybrid(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	h, err := search.ParseHybrid(args, s.searchSettings(true))
	if err != nil {
		return resp.NewError(err.Error())
	}
	q := s.newQuery(ctx, ix, h.Timeout)
	defer q.finally()
	if err := h.Begin(ix.Index, q.order(p), s.cellLoader(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	q.searches, q.canWarn = h.Searches(), true
	q.distribute(h)
	w := q.newRowsReply(h.Aggregation, p)
	w.hybrid = h
	q.run(w.step, w.reply)
	return nil
}

// cellLoader returns the callback through which an aggregation loads document fields.
func (s *Set) cellLoader(ix *index) func(key []byte, path string) search.Cell {
	return func(key []byte, path string) search.Cell { return s.loadCell(ix, key, path) }
}

// loadCell returns the value at path in the document at key. For the path *, it returns a list of all
// names and values.
func (s *Set) loadCell(ix *index, key []byte, path string) search.Cell {
	e, exists := s.space.DB(DB).Stored(key)
	if !exists {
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

// cellOf returns the value at path in e.
func (s *Set) cellOf(ix *index, e keyspace.Entry, path string) search.Cell {
	if text, ok := s.fieldText(ix, e, path, plainText); ok {
		return search.TextCell(string(text))
	}
	return search.Cell{}
}
