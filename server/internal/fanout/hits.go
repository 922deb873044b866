package fanout

import (
	"cmp"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Ranking is the merge metadata that a shard exports with its FT.SEARCH reply: each hit's sort key and
// the requested page.
type Ranking struct {
	Offset, Count int
	Nearest       int // k of a KNN query, which caps the merged hits; otherwise -1
	Descending    bool
	Hits          []Rank // in the order of the reply
}

// Rank is the sort key of a hit.
type Rank struct {
	Missing  bool // the hit has no sort key and sorts last
	Number   float64
	Text     string
	Distance float64 // vector distance in a KNN query
}

const (
	rankingHeader = 4 // values that precede the hits in an exported Ranking
	rankValues    = 4
)

// Export encodes the ranking. Floats are sent as their bit patterns to avoid rounding.
func (r *Ranking) Export(o *resp.Writer) {
	o.Array(rankingHeader + rankValues*len(r.Hits))
	for _, n := range []int{r.Offset, r.Count, r.Nearest, bit.Of(r.Descending)} {
		o.Int(int64(n))
	}
	for _, h := range r.Hits {
		o.Int(int64(bit.Of(h.Missing)))
		o.Int(int64(math.Float64bits(h.Number)))
		o.BulkString(h.Text)
		o.Int(int64(math.Float64bits(h.Distance)))
	}
}

func importRanking(v resp.Value) (r Ranking) {
	a := v.Array
	r.Offset, r.Count, r.Nearest, r.Descending = int(a[0].Int), int(a[1].Int), int(a[2].Int), a[3].Int != 0
	for h := range slices.Chunk(a[rankingHeader:], rankValues) {
		r.Hits = append(r.Hits, Rank{h[0].Int != 0, math.Float64frombits(uint64(h[1].Int)), h[2].Text(), math.Float64frombits(uint64(h[3].Int))})
	}
	return r
}

// hit pairs a sort key with the hit's elements in the shard's reply.
type hit struct {
	Rank
	values []resp.Value
}

// MergeSearch merges FT.SEARCH replies. Ties keep shard order, so pages do not overlap.
func MergeSearch(replies []Reply) resp.Value {
	var (
		all      []hit
		total    int64
		ranking  Ranking
		warnings []resp.Value
	)
	for _, r := range replies {
		found, values := searchParts(r.Value)
		total, ranking = total+found.Int, importRanking(r.Exported)
		for i, rank := range ranking.Hits {
			width := len(values) / len(ranking.Hits)
			all = append(all, hit{rank, values[i*width : (i+1)*width]})
		}
		if r.Value.Kind == resp.KindMap && len(warnings) == 0 {
			warnings = field(r.Value, "warning").Array
		}
	}
	if ranking.Nearest >= 0 {
		total = min(total, int64(ranking.Nearest))
	}
	var page []resp.Value
	for _, h := range ranking.page(all) {
		page = append(page, h.values...)
	}
	v := replies[0].Value
	found, _ := searchParts(v)
	if found.Int = total; v.Kind == resp.KindMap {
		field(v, "results").Array, field(v, "warning").Array = page, warnings
	} else {
		v.Array = append(v.Array[:1], page...)
	}
	return v
}

// searchParts splits an FT.SEARCH reply into its total count and its hits.
func searchParts(v resp.Value) (total *resp.Value, hits []resp.Value) {
	if v.Kind == resp.KindMap {
		return field(v, "total_results"), field(v, "results").Array
	}
	return &v.Array[0], v.Array[1:]
}

// page sorts the hits and applies the KNN limit and LIMIT.
func (r *Ranking) page(all []hit) []hit {
	if r.Nearest >= 0 && len(all) > r.Nearest {
		slices.SortStableFunc(all, func(a, b hit) int { return cmp.Compare(a.Distance, b.Distance) })
		all = all[:r.Nearest]
	}
	slices.SortStableFunc(all, func(a, b hit) int {
		if a.Missing || b.Missing {
			return bit.Of(a.Missing) - bit.Of(b.Missing)
		}
		if r.Descending {
			a, b = b, a
		}
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Text, b.Text))
	})
	all = all[min(r.Offset, len(all)):]
	return all[:min(r.Count, len(all))]
}

// ProfiledResults returns the results within a reply to FT.PROFILE.
func ProfiledResults(v resp.Value) *resp.Value { return &v.Array[bit.Of(v.Kind == resp.KindMap)] }

// SplitProfiles splits each shard's FT.PROFILE reply: the query results go in Reply.Value and the
// profile in Reply.Profile.
func SplitProfiles(replies []Reply) {
	for i := range replies {
		r := &replies[i]
		r.Value, r.Profile = *ProfiledResults(r.Value), r.Value.Array[len(r.Value.Array)-1]
	}
}
