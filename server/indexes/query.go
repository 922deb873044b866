package indexes

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/search"
)

// queriedIndex is like findIndex, but returns the "no such index" error that query commands use.
func (s *Set) queriedIndex(ctx *command.Ctx) (*index, error) {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err == errNoIndex {
		err = resp.Errorf("%s: no such index", ctx.Args[1])
	}
	return ix, err
}

// FT.SEARCH index query [options]
func (s *Set) cmdFTSearch(ctx *command.Ctx) error {
	return s.execSearch(ctx, command.CopyArgs(ctx.Args[2:]), nil)
}

// execSearch runs FT.SEARCH on the index named by ctx.Args[1]. p may be nil.
func (s *Set) execSearch(ctx *command.Ctx, args [][]byte, p *profile) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	r, err := search.ParseRequest(args, s.searchSettings(ctx.Out.RESP3))
	if err != nil {
		return resp.NewError(err.Error())
	}
	if r.Expand && (!ix.JSON || !ctx.Out.RESP3) {
		return resp.Errorf("FORMAT EXPAND requires a JSON index and RESP3")
	}
	q := s.newQuery(ctx, ix, r.Timeout)
	defer q.finally()
	order := q.order(p)
	order.Text = func(key []byte) (string, bool) { return s.sortText(ix, r.SortBy, key) }
	found, err := r.Search(ix.Index, order)
	if err != nil {
		return resp.NewError(err.Error())
	}
	s.recordQuery(ix, r.Dialect)
	q.searches = []*search.Search{found}
	a := &searchReply{query: q, r: r, found: found, profile: p}
	a.out.RESP3, a.ranking = ctx.Out.RESP3, shardRanking(ctx, r, found)
	p.markParsed()
	q.run(a.step, a.reply)
	return nil
}

// recordQuery updates the usage statistics and the index's idle time.
func (s *Set) recordQuery(ix *index, dialect int) {
	ix.uses++
	s.counts.queries++
	ix.dialects[dialect] = true
	ix.lastUse = s.host.Mono()
}

// searchReply builds the FT.SEARCH reply incrementally.
type searchReply struct {
	*query
	r           *search.Request
	found       *search.Search
	highlighter *search.Marker
	searched    bool
	out         Pieces
	hits        int // hits written to out
	size        int // total bytes of returned fields
	profile     *profile
	ranking     *fanout.Ranking // nil unless running on a shard in a fan-out
}

// maxReplyBytes limits the field data in one reply, since RETURN can repeat a field many times.
const maxReplyBytes = 1 << 30

var errReplyTooLarge = resp.Errorf("The reply has more than %d MB: ask for fewer documents with LIMIT, or for fewer fields with RETURN", maxReplyBytes>>20)

// step runs the search and then writes the hits, yielding when more returns false.
func (a *searchReply) step(more func() bool) (done bool) {
	if !a.searched {
		if !a.found.Step(a.withDeadline(more)) {
			if a.beforeDeadline() {
				return false
			}
			a.handleTimeout()
		}
		a.searched, a.highlighter = true, a.found.Marker(a.r)
	}
	return a.err != nil || a.found.Sort(more) && a.write(more)
}

// write encodes the hits, skipping documents deleted since they matched.
func (a *searchReply) write(more func() bool) (done bool) {
	for a.size <= maxReplyBytes {
		key, h, ok := a.found.Next()
		if !ok {
			return true
		}
		e, exists := a.s.space.DB(DB).Peek(key)
		if !exists {
			continue
		}
		result := hit{Hit: h, key: key}
		if !a.r.NoContent {
			result.fields = a.fields(e, h)
		}
		a.s.host.Extend(&a.out)
		a.writeHit(&result)
		a.recordRank(h)
		if a.hits++; !more() {
			return false
		}
	}
	return true
}

// reply sends the FT.SEARCH results that searchReply.step has buffered.
func (a *searchReply) reply() error {
	if a.size > maxReplyBytes {
		return errReplyTooLarge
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
		perHit := 1 + bit.Of(r.WithScores) + bit.Of(r.WithPayloads) + bit.Of(r.WithSortKeys) + bit.Of(!r.NoContent)
		o.Array(1 + perHit*a.hits)
		o.Int(int64(a.found.Total))
	}
	a.s.host.Send(a.ctx, &a.out)
	a.profile.write(o, a.found)
	return nil
}
