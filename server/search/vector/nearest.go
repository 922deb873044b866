package vector

import "slices"

// SearchEF is how many candidates a search keeps unless told.
const SearchEF = 10

// Search says how to look for neighbours.
type Search struct {
	K     int
	EF    int  // candidates that are kept, K at least; the more, the surer are the best found
	Exact bool // look at all
	// Allow reports whether a place may be found; nil: all may. Most is how many are looked at
	// in layer 0 at most; 0: all.
	Allow func(p uint32) bool
	Most  int
}

// Nearest returns the vectors that are nearest to query, by their places, the nearest first.
func (d *Dense) Nearest(query []byte, s Search) []Match { return d.nearest(d.query(query), s) }

// NearestTo is Nearest for the vector in a place.
func (d *Dense) NearestTo(p uint32, s Search) []Match { return d.nearest(d.bytes.at(p), s) }

func (d *Dense) nearest(row []byte, s Search) []Match {
	if d.n == 0 || s.K <= 0 {
		return nil
	}
	q := d.search(row, Request{K: min(s.K, d.n), EF: s.EF, Exact: s.Exact, Owner: ownerIf(s.Allow)})
	q.most = s.Most
	return q.matches()
}

// ownerIf makes each vector its own owner, if allow is nil or true for it.
func ownerIf(allow func(id uint32) bool) func(uint32) (uint32, bool) {
	if allow == nil {
		return nil
	}
	return func(id uint32) (uint32, bool) { return id, allow(id) }
}

// far returns the distance of a place from a row.
func (d *Dense) far(row []byte, p uint32) float64 {
	if d.exact != nil {
		return d.clamp(d.exact(row, d.bytes.at(p)))
	}
	return d.clamp(float64(d.distances(d.lend(), row, []uint32{p})[0]))
}

func sortMatches(all []Match) {
	slices.SortFunc(all, func(a, b Match) int {
		x, y := rankAt(a.Distance, a.ID), rankAt(b.Distance, b.ID)
		return y.before(x) - x.before(y)
	})
}
