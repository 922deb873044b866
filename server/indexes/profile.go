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

// profile collects the FT.PROFILE data for a query. A nil profile writes nothing.
type profile struct {
	s             *Set
	began, parsed time.Duration
	shardProfile  *resp.Value // on a coordinator, which runs no search itself: the first shard's profile
	limited       bool        // LIMITED: omit the children of unions
}

// FT.PROFILE index SEARCH | AGGREGATE | HYBRID [LIMITED] QUERY query [options]
func (s *Set) cmdFTProfile(ctx *command.Ctx) error {
	args := command.CopyArgs(ctx.Args[2:])
	exec := map[string]func(*command.Ctx, [][]byte, *profile) error{
		"search": s.execSearch, "aggregate": s.execAggregate, "hybrid": s.execHybrid}[strings.ToLower(string(args[0]))]
	p := &profile{s: s, began: s.host.Mono()}
	if part := fanout.PartOf(ctx.Session); part.Merging() {
		p.shardProfile = &part.Gathered[0].Profile
	}
	args = args[1:]
	if p.limited = len(args) > 0 && resp.Is(args[0], "LIMITED"); p.limited {
		args = args[1:]
	}
	if exec == nil || len(args) < 2 || !resp.Is(args[0], "QUERY") {
		return resp.Errorf("FT.PROFILE expects: index SEARCH|AGGREGATE|HYBRID [LIMITED] QUERY query [options]")
	}
	return exec(ctx, args[1:], p)
}

func (p *profile) markParsed() {
	if p != nil {
		p.parsed = p.s.host.Mono()
	}
}

// begin writes the FT.PROFILE reply header. The query's own reply must follow.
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

// write completes the reply with the profile: name-value pairs in RESP2, maps in RESP3.
func (p *profile) write(o *resp.Writer, searches ...*search.Search) {
	if p == nil {
		return
	}
	if p.shardProfile != nil {
		if o.RESP3 {
			o.BulkString("Profile")
		}
		fanout.Write(o, *p.shardProfile)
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

// writePart writes a query node and its children. In RESP2 the children are not wrapped in an array, as
// clients expect.
func (p *profile) writePart(o *resp.Writer, part *search.QueryPart) {
	children := part.Kids
	if p.limited && part.Type == "UNION" {
		children = nil
	}
	names := 3 + bit.Of(part.Text != "")
	if o.RESP3 {
		o.Map(names + bit.Of(len(children) > 0))
	} else {
		o.Array(2*names + bit.Of(len(children) > 0) + len(children))
	}
	writePairs(o, "Type", part.Type)
	if part.Text != "" {
		writePairs(o, "Term", part.Text)
	}
	writePairs(o, "Counter", part.Asked, "Size", part.Size)
	if len(children) == 0 {
		return
	}
	o.BulkString("Child iterators")
	if o.RESP3 {
		o.Array(len(children))
	}
	for i := range children {
		p.writePart(o, &children[i])
	}
}
