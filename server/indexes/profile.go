package indexes

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/search"
)

// profile is what FT.PROFILE tells of a query, next to its reply. A nil one tells nothing.
type profile struct {
	s             *Set
	began, parsed time.Duration
	ofShard       *resp.Value // the first shard's profile, on a coordinator, which does not search
	limited       bool        // without the parts of unions
}

// FT.PROFILE index SEARCH | AGGREGATE | HYBRID [LIMITED] QUERY query [options]
func (s *Set) cmdFTProfile(ctx *command.Ctx) error {
	args := command.CopyArgs(ctx.Args[2:])
	answer := map[string]func(*command.Ctx, [][]byte, *profile) error{
		"search": s.answerSearch, "aggregate": s.answerAggregate, "hybrid": s.answerHybrid}[strings.ToLower(string(args[0]))]
	p := &profile{s: s, began: s.host.Mono()}
	if part := fanout.PartOf(ctx.Session); part.Merging() {
		p.ofShard = &part.Gathered[0].Profile
	}
	args = args[1:]
	if p.limited = len(args) > 0 && resp.Is(args[0], "LIMITED"); p.limited {
		args = args[1:]
	}
	if answer == nil || len(args) < 2 || !resp.Is(args[0], "QUERY") {
		return resp.Errorf("FT.PROFILE takes an index, SEARCH, AGGREGATE or HYBRID, QUERY, and what the command takes")
	}
	return answer(ctx, args[1:], p)
}

func (p *profile) hasParsed() {
	if p != nil {
		p.parsed = p.s.host.Mono()
	}
}

// begin begins the reply: that of the query has to follow.
func (p *profile) begin(o *resp.Writer) {
	if p == nil {
		return
	}
	if !o.RESP3 {
		o.Array(2)
		return
	}
	o.Map(2)
	o.BulkString("Results")
}

// write ends the reply. With RESP2 it has pairs of names and values, with RESP3 maps.
func (p *profile) write(o *resp.Writer, searches ...*search.Search) {
	if p == nil {
		return
	}
	if p.ofShard != nil {
		if o.RESP3 {
			o.BulkString("Profile")
		}
		fanout.Write(o, *p.ofShard)
		return
	}
	const names = 3
	pair := func(name string) {
		if !o.RESP3 {
			o.Array(2)
		}
		o.BulkString(name)
	}
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	if o.RESP3 {
		o.BulkString("Profile")
		o.Map(names + len(searches))
	} else {
		o.Array(names + len(searches))
	}
	pair("Total profile time")
	o.Double(ms(p.s.host.Mono() - p.began))
	pair("Parsing time")
	o.Double(ms(p.parsed - p.began))
	pair("Documents found")
	o.Int(int64(searches[0].Total))
	for i, s := range searches {
		pair([]string{"Iterators profile", "Vector iterators profile"}[i])
		part := s.Parts()
		p.writePart(o, &part)
	}
}

// writePart writes a part with those that it consists of. With RESP2 these follow one by one, since clients
// read them so.
func (p *profile) writePart(o *resp.Writer, part *search.QueryPart) {
	kids := part.Kids
	if p.limited && part.Type == "UNION" {
		kids = nil
	}
	names := 3 + bit.Of(part.Text != "")
	if o.RESP3 {
		o.Map(names + bit.Of(len(kids) > 0))
	} else {
		o.Array(2*names + bit.Of(len(kids) > 0) + len(kids))
	}
	writePairs(o, "Type", part.Type)
	if part.Text != "" {
		writePairs(o, "Term", part.Text)
	}
	writePairs(o, "Counter", part.Asked, "Size", part.Size)
	if len(kids) == 0 {
		return
	}
	o.BulkString("Child iterators")
	if o.RESP3 {
		o.Array(len(kids))
	}
	for i := range kids {
		p.writePart(o, &kids[i])
	}
}
