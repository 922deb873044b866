package indexes

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/search"
)

// FT.AGGREGATE index query [options]
func (s *Set) cmdFTAggregate(ctx *command.Ctx) error {
	return s.answerAggregate(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

func (s *Set) answerAggregate(ctx *command.Ctx, args [][]byte, p *profile) error {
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
	if err := a.Begin(ix.Index, q.order(p), s.cellsOf(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	q.searches = a.Searches()
	q.distribute(a)
	w := q.answerRows(a, p)
	if a.Cursor {
		w.cursor, w.count = &rowCursor{name: string(ctx.Args[1]), q: q, rows: a}, a.ReadCount
	}
	q.run(w.step, w.reply)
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
	h, err := search.ParseHybrid(args, s.searchSettings(true))
	if err != nil {
		return resp.NewError(err.Error())
	}
	q := s.newQuery(ctx, ix, h.Timeout)
	defer q.finally()
	if err := h.Begin(ix.Index, q.order(p), s.cellsOf(ix)); err != nil {
		return resp.NewError(err.Error())
	}
	q.searches, q.warns = h.Searches(), true
	q.distribute(h)
	w := q.answerRows(h.Aggregation, p)
	w.hybrid = h
	q.run(w.step, w.reply)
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
