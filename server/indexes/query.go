package indexes

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/search"
)

// queriedIndex is findIndex with the error that queries answer for an index that does not exist.
func (s *Set) queriedIndex(ctx *command.Ctx) (*index, error) {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err == errNoIndex {
		err = resp.Errorf("%s: no such index", ctx.Args[1])
	}
	return ix, err
}

// FT.SEARCH index query [options]
func (s *Set) cmdFTSearch(ctx *command.Ctx) error {
	return s.answerSearch(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

// answerSearch answers a query to the index that is the first argument of the command. p may be nil.
func (s *Set) answerSearch(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	r, err := search.ParseRequest(args, s.searchSettings(ctx.Out.RESP3))
	if err != nil {
		return resp.NewError(err.Error())
	}
	if r.Expand && (!ix.JSON || !ctx.Out.RESP3) {
		return resp.Errorf("FORMAT EXPAND is for indexes of JSON documents, and for clients of RESP3")
	}
	q := s.newQuery(ctx, ix, r.Timeout)
	defer q.finally()
	order := q.order(p)
	order.Text = func(key []byte) (string, bool) { return s.sortText(ix, r.SortBy, key) }
	found, err := r.Search(ix.Index, order)
	if err != nil {
		return resp.NewError(err.Error())
	}
	s.usedIndex(ix, r.Dialect)
	q.searches = []*search.Search{found}
	a := &answer{query: q, r: r, found: found, profile: p}
	a.out.RESP3, a.ranking = ctx.Out.RESP3, shardRanking(ctx, r, found)
	p.hasParsed()
	q.run(a.step, a.reply)
	return nil
}

// usedIndex notes a query.
func (s *Set) usedIndex(ix *index, dialect int) {
	ix.uses++
	s.counts.queries++
	ix.dialects[dialect] = true
	ix.lastUse = s.host.Mono()
}

// answer is the reply of FT.SEARCH.
type answer struct {
	*query
	r        *search.Request
	found    *search.Search
	marks    *search.Marker
	searched bool
	out      Pieces
	hits     int // in out
	size     int // bytes of their fields
	profile  *profile
	ranking  *fanout.Ranking // nil unless this is one shard's part
}

// answerMost is how many bytes of fields one reply may have: RETURN can name one again and again.
const answerMost = 1 << 30

var errAnswer = resp.Errorf("The reply has more than %d MB: ask for fewer documents with LIMIT, or for fewer fields with RETURN", answerMost>>20)

// step searches, and then writes what was found, until more returns false.
func (a *answer) step(more func() bool) (done bool) {
	if !a.searched {
		if !a.found.Step(a.limited(more)) {
			if a.inTime() {
				return false
			}
			a.expire()
		}
		a.searched, a.marks = true, a.found.Marker(a.r)
	}
	return a.err != nil || a.found.Sort(more) && a.write(more)
}

// write writes the hits. A document that has gone since it was found is left out.
func (a *answer) write(more func() bool) (done bool) {
	for a.size <= answerMost {
		key, h, ok := a.found.Next()
		if !ok {
			return true
		}
		e, there := a.s.space.DB(DB).Peek(key)
		if !there {
			continue
		}
		one := hit{Hit: h, key: key}
		if !a.r.NoContent {
			one.fields = a.fields(e, h)
		}
		a.s.host.Extend(&a.out)
		a.writeHit(&one)
		a.rank(h)
		if a.hits++; !more() {
			return false
		}
	}
	return true
}

// reply sends what step has written.
func (a *answer) reply() error {
	if a.size > answerMost {
		return errAnswer
	}
	o, r := a.ctx.Out, a.r
	a.profile.begin(o)
	if o.RESP3 {
		format := "STRING"
		if r.Expand {
			format = "EXPAND"
		}
		beginResults(o, a.found.Total, a.hits, a.warnings(), format)
	} else {
		each := 1 + bit.Of(r.WithScores) + bit.Of(r.WithPayloads) + bit.Of(r.WithSortKeys) + bit.Of(!r.NoContent)
		o.Array(1 + each*a.hits)
		o.Int(int64(a.found.Total))
	}
	a.s.host.Send(a.ctx, &a.out)
	a.profile.write(o, a.found)
	return nil
}
