package indexes

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/search"
)

// Support for running FT.* commands across all shards of a Redis Cluster; see package fanout.

// Applied reports whether a definition-changing command failed with err only because its change had
// already been applied.
func (s *Set) Applied(ctx *command.Ctx, err error) bool {
	if err == errIndexPerm {
		return false
	}
	name, args := ctx.Args[1], ctx.Args[2:]
	ix := s.byName[string(name)]
	if ix == nil {
		ix = s.aliases[string(name)]
	}
	switch ctx.Cmd.Name {
	case "FT.CREATE":
		return ix != nil && slices.EqualFunc(ix.createArgs[2:], args, bytes.Equal)
	case "FT.ALTER":
		fields := args[slices.IndexFunc(args, func(a []byte) bool { return resp.Is(a, "ADD") })+1:]
		return ix != nil && len(fields) > 1 && len(fields) < min(len(args), len(ix.createArgs)) &&
			slices.EqualFunc(ix.createArgs[len(ix.createArgs)-len(fields):], fields, bytes.Equal)
	case "FT.DROPINDEX", "FT.DROP":
		return err == errNoIndex
	case "FT.ALIASADD":
		return ix != nil && s.aliases[string(name)] == s.byName[string(args[0])] && s.byName[string(name)] == nil
	case "FT.ALIASDEL":
		return s.aliases[string(name)] == nil
	}
	return false
}

// shardRanking configures a search that runs as one shard's part of a fan-out, and returns the Ranking
// that collects its sort keys. It returns nil for other searches.
func shardRanking(ctx *command.Ctx, r *search.Request, found *search.Search) *fanout.Ranking {
	part := fanout.PartOf(ctx.Session)
	if !part.OnShard() {
		return nil
	}
	ranking := &fanout.Ranking{Offset: r.Offset, Count: r.Count}
	ranking.Nearest, ranking.Descending = found.AsShard()
	part.Export = ranking.Export
	return ranking
}

// recordRank saves the sort key of a search result in this shard's reply, so that the coordinating node
// can merge the shards' results.
func (a *searchReply) recordRank(h *search.Hit) {
	if a.ranking != nil {
		by, distance := a.found.Rank(h)
		a.ranking.Hits = append(a.ranking.Hits, fanout.Rank{Missing: !by.There, Number: by.Number, Text: by.Text, Distance: distance})
	}
}

// distributed is an aggregation whose steps can be divided between the shards and the coordinator (the
// node that received the command).
type distributed interface {
	AsShard() (rows func() [][]byte)
	AsCoordinator(rows [][]byte)
}

// distribute configures an aggregation, after Begin, as a shard or coordinator if the command is part
// of a fan-out.
func (q *query) distribute(a distributed) {
	switch part := fanout.PartOf(q.ctx.Session); {
	case part.OnShard():
		rows := a.AsShard()
		part.Export = func(o *resp.Writer) {
			o.Array(len(rows()))
			for _, batch := range rows() {
				o.Bulk(batch)
			}
		}
	case part.Merging():
		var rows [][]byte
		for _, r := range part.Gathered {
			for _, batch := range r.Exported.Array {
				rows = append(rows, batch.Str)
			}
			for _, name := range []string{"warning", "warnings"} {
				warnings, _ := r.Value.Lookup(name)
				for _, w := range warnings.Array {
					q.shardWarnings = append(q.shardWarnings, w.Text())
				}
			}
		}
		q.shardWarnings = slices.Compact(slices.Sorted(slices.Values(q.shardWarnings)))
		a.AsCoordinator(rows)
	}
}
