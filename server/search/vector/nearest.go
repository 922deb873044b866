package vector

import "slices"

// SearchEF is the default candidate list size of a search.
const SearchEF = 10

// Search holds the parameters of a nearest neighbor search.
type Search struct {
	K     int
	EF    int  // candidate list size, at least K; larger values improve recall
	Exact bool // use brute force
	// Allow, if not nil, filters results by slot. The Most field, if not 0, limits the nodes visited in
	// layer 0.
	Allow func(p uint32) bool
	Most  int
}

// Nearest returns the nearest neighbors of query, nearest first. Match.ID is the slot.
func (d *Dense) Nearest(query []byte, s Search) []Match { return d.nearest(d.query(query), s) }

// NearestTo is like Nearest, using the vector in slot p as the query.
func (d *Dense) NearestTo(p uint32, s Search) []Match { return d.nearest(d.bytes.at(p), s) }

func (d *Dense) nearest(row []byte, s Search) []Match {
	if d.n == 0 || s.K <= 0 {
		return nil
	}
	q := d.search(row, Request{K: min(s.K, d.n), EF: s.EF, Exact: s.Exact, Owner: ownerIf(s.Allow)})
	q.maxVisits = s.Most
	return q.matches()
}

// ownerIf converts an optional filter to a Request.Owner function that reports each accepted vector
// under its own ID.
func ownerIf(allow func(id uint32) bool) func(uint32) (uint32, bool) {
	if allow == nil {
		return nil
	}
	return func(id uint32) (uint32, bool) { return id, allow(id) }
}

// distanceTo returns the distance from row to the vector in slot p.
func (d *Dense) distanceTo(row []byte, p uint32) float64 {
	if d.exact != nil {
		return d.clamp(d.exact(row, d.bytes.at(p)))
	}
	return d.clamp(float64(d.distances(d.getScratch(), row, []uint32{p})[0]))
}

func sortMatches(all []Match) {
	slices.SortFunc(all, func(a, b Match) int {
		x, y := rankAt(a.Distance, a.ID), rankAt(b.Distance, b.ID)
		return y.before(x) - x.before(y)
	})
}
