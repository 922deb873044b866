package search

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// request builds the vector.Request for n, leaving its callbacks unset.
func (n *vectorClause) request(ix *Index) vector.Request {
	spec := ix.Fields[n.field].Vector
	candidates := knnCandidates
	if n.k == 0 {
		candidates = rangeCandidates
	}
	return vector.Request{K: n.k, Radius: n.radius, Epsilon: cmp.Or(n.epsilon, spec.epsilon),
		EF: cmp.Or(n.ef, max(spec.ef, candidates, 2*n.k)), Shared: ix.vectors[n.field].multiVectorDocs > 0}
}

// Minimum candidate list size (ef) of a graph search, unless the query sets one. Range queries use more
// because clients expect complete results.
const knnCandidates, rangeCandidates = 40, 100

// materializeVectorRange computes the bitmap of documents that match a VECTOR_RANGE.
func (p *plan) materializeVectorRange(n *node) bool {
	m, v, near := p.docSetOf(n), p.ix.vectors[n.near.field], n.near
	if near.query == nil {
		near.distances = map[uint32]float64{}
		r := near.request(p.ix)
		r.Owner = func(id uint32) (uint32, bool) { return v.docs[id], v.docs[id] < p.until }
		r.Found = func(doc uint32, distance float64) {
			if prev, seen := near.distances[doc]; !seen || distance < prev {
				near.distances[doc] = distance
				m.bits[doc>>6] |= 1 << (doc & 63)
			}
		}
		near.query = v.Search(near.vector, r)
	}
	if !near.query.Step(p.more) {
		return false
	}
	n.size, m.done = len(near.distances), true
	return true
}

const (
	// A filtered KNN query uses brute force if fewer than bruteForceDocs documents, or fewer than
	// 1/bruteForceRatio of all documents, pass the filter. A graph search would mostly visit rejected
	// nodes.
	bruteForceRatio, bruteForceDocs = 20, 1000
	// If more than 1/fullScanRatio of the documents pass, scanning all vectors is faster than looking
	// each one up.
	fullScanRatio = 3
	// vectorLookupBatch is the number of vectors looked up per batch.
	vectorLookupBatch = 32
	// maxSortedResults limits the KNN results that are sorted without yielding to other clients. Larger
	// result sets are ordered through a bitmap.
	maxSortedResults = 4096
)

// stepNearest finds the nearest neighbors among the documents that passed the filter and collects them
// as hits.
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
		s.ranked, s.nearestCursor = true, 0
	}
	return s.collectNearest(more)
}

// nearestRequest chooses the KNN strategy and returns a request that stores its results in s.nearest.
func (s *Search) nearestRequest() vector.Request {
	near, v := s.q.nearest, s.ix.vectors[s.q.nearest.field]
	r := near.request(s.ix)
	r.Owner = func(id uint32) (uint32, bool) {
		n := v.docs[id] // the vector's document, or noDoc if that was removed
		if s.allowed != nil {
			return n, n < s.plan.until && s.allowed[n>>6]>>(n&63)&1 != 0
		}
		return n, n < s.plan.until && s.eligible(n)
	}
	r.AllOwned = s.allowed == nil && !s.restricted() && len(v.dead) == 0 && s.plan.until == s.ix.docs.next
	if s.allowed != nil {
		r.Exact = v.Options().Flat || s.passed < max(bruteForceDocs, r.EF, s.ix.docs.live/bruteForceRatio)
		if r.Exact && s.passed < s.ix.docs.live/fullScanRatio {
			r.Only = s.listAllowed(v)
		}
	}
	near.distances = make(map[uint32]float64, min(near.k, maxSortedResults))
	if near.k > maxSortedResults {
		s.nearest.bits = make([]uint64, s.plan.until/64+1)
	} else {
		s.nearest.docs = make([]uint32, 0, near.k)
	}
	r.Found = func(n uint32, distance float64) {
		if near.distances[n] = distance; s.nearest.bits != nil {
			s.nearest.bits[n>>6] |= 1 << (n & 63)
		} else {
			s.nearest.docs = append(s.nearest.docs, n)
		}
	}
	return r
}

// listAllowed returns a function that lists the vectors of the documents that pass the filter.
func (s *Search) listAllowed(v *vectorField) func([]uint32) []uint32 {
	all, from := &matchBitmap{docSet: &docSet{bits: s.allowed}}, uint32(0)
	return func(ids []uint32) []uint32 {
		for len(ids) < vectorLookupBatch {
			n := all.next(from, s.plan.until)
			if n >= s.plan.until {
				break
			}
			if from = n + 1; s.ix.docs.alive(n) {
				v.byDoc.each(n, func(id float64) bool { ids = append(ids, uint32(id)); return true })
			}
		}
		return ids
	}
}

// collectNearest turns the KNN results into hits.
func (s *Search) collectNearest(more func() bool) bool {
	var all matcher = &matchIDs{docs: s.nearest.docs}
	if s.nearest.bits != nil {
		all = &matchBitmap{docSet: &s.nearest}
	}
	m, examined := s.plan.open(s.q.root), 0
	for n := all.next(s.nearestCursor, s.plan.until); n < s.plan.until; n = all.next(n+1, s.plan.until) {
		if s.ix.docs.alive(n) {
			m.has(n)
			s.collect(n, m)
		}
		examined++
		if s.nearestCursor = n + 1; (s.loadsDocs || examined%min(64, int(s.plan.window())) == 0) && !more() {
			return false
		}
	}
	return true
}

// Distance is the distance (Far) between a hit's vector and a query vector, with its field name in the
// reply.
type Distance struct {
	Name string
	Far  float64
}

// Distances returns a hit's named vector distances in query order.
func (s *Search) Distances(h *Hit) (all []Distance) {
	for _, near := range s.q.yields {
		if d, ok := near.distances[h.id]; ok && near.name != "" {
			all = append(all, Distance{near.name, d})
		}
	}
	return all
}
