package search

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// request returns the vector search for n, without its callbacks.
func (n *near) request(ix *Index) vector.Request {
	spec := ix.Fields[n.field].Vector
	candidates := knnCandidates
	if n.k == 0 {
		candidates = rangeCandidates
	}
	return vector.Request{K: n.k, Radius: n.radius, Epsilon: cmp.Or(n.epsilon, spec.epsilon),
		EF: cmp.Or(n.ef, max(spec.ef, candidates, 2*n.k)), Shared: ix.vectors[n.field].shared > 0}
}

// How many candidates a graph search keeps at least, unless the query names a number. A range gets more,
// since its result is taken to be complete.
const knnCandidates, rangeCandidates = 40, 100

// within marks the documents of VECTOR_RANGE.
func (p *plan) within(n *node) bool {
	m, v, near := p.marksOf(n), p.ix.vectors[n.near.field], n.near
	if near.query == nil {
		near.found = map[uint32]float64{}
		r := near.request(p.ix)
		r.Owner = func(id uint32) (uint32, bool) { return v.docs[id], v.docs[id] < p.until }
		r.Found = func(doc uint32, distance float64) {
			if was, before := near.found[doc]; !before || distance < was {
				near.found[doc] = distance
				m.bits[doc>>6] |= 1 << (doc & 63)
			}
		}
		near.query = v.Search(near.vector, r)
	}
	if !near.query.Step(p.more) {
		return false
	}
	n.size, m.done = len(near.found), true
	return true
}

const (
	// The documents that pass a filter are compared one by one if there are fewer than exactFew, or fewer
	// than one in exactShare: a graph search would mostly meet others.
	exactShare, exactFew = 20, 1000
	// scanShare: with more than one document in so many, scanning all vectors is faster than looking each up.
	scanShare = 3
	// listedAtOnce is how many vectors are looked up for one batch.
	listedAtOnce = 32
	// sortedMost is how many results are sorted in one step. A bitmap orders larger numbers.
	sortedMost = 4096
)

// stepNearest finds the nearest of the documents that the filter has let through, and makes hits of them.
func (s *Search) stepNearest(more func() bool) bool {
	near := s.q.nearest
	if near.query == nil {
		near.query = s.ix.vectors[near.field].Search(near.vector, s.nearestRequest())
	}
	if !s.ranked {
		if !near.query.Step(more) {
			return false
		}
		slices.Sort(s.nearest.docs)
		s.ranked, s.measured = true, 0
	}
	return s.takeNearest(more)
}

// nearestRequest chooses how to search, and collects the results in s.nearest.
func (s *Search) nearestRequest() vector.Request {
	near, v := s.q.nearest, s.ix.vectors[s.q.nearest.field]
	r := near.request(s.ix)
	r.Owner = func(id uint32) (uint32, bool) {
		n := v.docs[id] // alive, or none
		if s.allowed != nil {
			return n, n < s.plan.until && s.allowed[n>>6]>>(n&63)&1 != 0
		}
		return n, n < s.plan.until && s.wanted(n)
	}
	r.AllOwned = s.allowed == nil && !s.restricted() && len(v.dead) == 0 && s.plan.until == s.ix.docs.next
	if s.allowed != nil {
		r.Exact = v.Options().Flat || s.passed < max(exactFew, r.EF, s.ix.docs.live/exactShare)
		if r.Exact && s.passed < s.ix.docs.live/scanShare {
			r.Only = s.listAllowed(v)
		}
	}
	near.found = make(map[uint32]float64, min(near.k, sortedMost))
	if near.k > sortedMost {
		s.nearest.bits = make([]uint64, s.plan.until/64+1)
	} else {
		s.nearest.docs = make([]uint32, 0, near.k)
	}
	r.Found = func(n uint32, distance float64) {
		if near.found[n] = distance; s.nearest.bits != nil {
			s.nearest.bits[n>>6] |= 1 << (n & 63)
		} else {
			s.nearest.docs = append(s.nearest.docs, n)
		}
	}
	return r
}

// listAllowed returns a function that lists the vectors of the documents that pass the filter.
func (s *Search) listAllowed(v *vectors) func([]uint32) []uint32 {
	all, from := &matchMarks{marks: &marks{bits: s.allowed}}, uint32(0)
	return func(ids []uint32) []uint32 {
		for len(ids) < listedAtOnce {
			n := all.next(from, s.plan.until)
			if n >= s.plan.until {
				break
			}
			if from = n + 1; s.ix.docs.alive(n) {
				v.of.each(n, func(id float64) bool { ids = append(ids, uint32(id)); return true })
			}
		}
		return ids
	}
}

// takeNearest makes hits of the nearest documents.
func (s *Search) takeNearest(more func() bool) bool {
	var all matcher = &matchFew{docs: s.nearest.docs}
	if s.nearest.bits != nil {
		all = &matchMarks{marks: &s.nearest}
	}
	m, looked := s.plan.open(s.q.root), 0
	for n := all.next(s.measured, s.plan.until); n < s.plan.until; n = all.next(n+1, s.plan.until) {
		if s.ix.docs.alive(n) {
			m.has(n)
			s.take(n, m)
		}
		looked++
		if s.measured = n + 1; (s.reads || looked%min(64, int(s.plan.window())) == 0) && !more() {
			return false
		}
	}
	return true
}

// Distance is how far a vector of a hit is from one of the query, under the name that it asks for.
type Distance struct {
	Name string
	Far  float64
}

// Distances returns those of a hit, in the order in which the query has them.
func (s *Search) Distances(h *Hit) (all []Distance) {
	for _, near := range s.q.yields {
		if d, ok := near.found[h.number]; ok && near.name != "" {
			all = append(all, Distance{near.name, d})
		}
	}
	return all
}
