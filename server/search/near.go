package search

import "container/heap"

// within looks for the documents of VECTOR_RANGE, one by one.
func (p *plan) within(n *node) bool {
	m, v, near := p.marksOf(n), p.ix.vectors[n.near.field], n.near
	if near.found == nil {
		near.found = map[uint32]float64{}
	}
	for ; int(m.doc) < len(v.docs); m.doc++ {
		if !p.goOn() {
			return false
		}
		doc := v.docs[m.doc]
		if doc >= p.until {
			continue
		}
		d, ok := v.Distance(near.vector, m.doc)
		if was, before := near.found[doc]; ok && d <= near.radius && (!before || d < was) {
			near.found[doc] = d
			m.bits[doc>>6] |= 1 << (doc & 63)
		}
	}
	n.size, m.done = len(near.found), true
	return true
}

// exactShare is how many vectors there are at least for each one that passes the filter if all of
// those are looked at; a graph is of no use for so few. With exactFew it never is.
const exactShare, exactFew = 20, 1000

// A walk through a graph cannot be interrupted. If it would keep more than candidatesLeast candidates, and
// these have walkMost bytes together, all vectors are looked at instead, in slices.
const walkMost, candidatesLeast = 6 << 20, 100

// candidates is how many a walk keeps.
func (s *Search) candidates() int {
	near := s.q.nearest
	if near.ef > 0 {
		return max(near.ef, near.k)
	}
	return max(s.ix.Fields[near.field].Vector.ef, 40, 2*near.k)
}

// looksAtAll reports whether the distance of all vectors that pass the filter is measured.
func (s *Search) looksAtAll() bool {
	v := s.ix.vectors[s.q.nearest.field]
	return v.Options().Flat || s.candidates() > v.candidatesMost()
}

// candidatesMost is how many candidates a walk may meet.
func (v *vectors) candidatesMost() int {
	const overhead = 2048 // of a candidate, in bytes that are compared meanwhile
	return max(candidatesLeast, walkMost/(v.Size()+overhead))
}

// stepNearest finds the nearest of the documents that the filter has let through, and makes hits of them.
func (s *Search) stepNearest(more func() bool) bool {
	if !s.ranked {
		if v := s.ix.vectors[s.q.nearest.field]; s.allowed == nil ||
			!s.looksAtAll() && s.passed >= exactFew && s.passed >= v.Len()/exactShare &&
				s.candidates()*v.Len()/s.passed <= v.candidatesMost() { // a walk meets those that do not pass, too
			s.walkGraph(v)
		} else if !s.lookAtAll(v, more) {
			return false
		}
		s.ranked, s.measured = true, 0
	}
	return s.takeNearest(more)
}

// walkGraph leaves those allowed that a graph finds.
func (s *Search) walkGraph(v *vectors) {
	near := s.q.nearest
	near.found = map[uint32]float64{}
	for _, m := range v.Nearest(near.vector, near.k, s.candidates(), func(id uint32) bool {
		n := v.docs[id]
		return n < s.plan.until && (s.allowed == nil && s.ix.docs.alive(n) && s.wanted(n) || s.allowed != nil && s.allowed[n>>6]>>(n&63)&1 != 0)
	}) {
		n := v.docs[m.ID]
		if was, there := near.found[n]; !there || m.Distance < was {
			near.found[n] = m.Distance
		}
	}
	s.allowed = make([]uint64, s.plan.until/64+1)
	for n := range near.found {
		s.allowed[n>>6] |= 1 << (n & 63)
	}
}

// distant is a document and how far its vector is away.
type distant struct {
	number uint32
	far    float64
}

// farthest is a heap with the farthest of the nearest on top.
type farthest []distant

func (f farthest) Len() int { return len(f) }
func (f farthest) Less(i, j int) bool {
	return f[i].far > f[j].far || f[i].far == f[j].far && f[i].number > f[j].number
}
func (f farthest) Swap(i, j int) { f[i], f[j] = f[j], f[i] }
func (f *farthest) Push(x any)   { *f = append(*f, x.(distant)) }
func (f *farthest) Pop() any {
	last := (*f)[len(*f)-1]
	*f = (*f)[:len(*f)-1]
	return last
}

// lookAtAll measures the distance of each document that is allowed, and leaves the nearest allowed.
func (s *Search) lookAtAll(v *vectors, more func() bool) bool {
	near := s.q.nearest
	if near.found == nil {
		near.found = map[uint32]float64{}
	}
	all := &matchMarks{marks: &marks{bits: s.allowed}}
	looked := 0
	for n := all.next(s.measured, s.plan.until); n < s.plan.until; n = all.next(n+1, s.plan.until) {
		far, ok := v.distance(near.vector, n)
		leaves := n
		switch {
		case ok && len(s.nearest) < near.k:
			heap.Push(&s.nearest, distant{n, far})
			near.found[n] = far
		case ok && far < s.nearest[0].far:
			leaves = s.nearest[0].number
			delete(near.found, leaves)
			s.nearest[0], near.found[n] = distant{n, far}, far
			heap.Fix(&s.nearest, 0)
			fallthrough
		default:
			s.allowed[leaves>>6] &^= 1 << (leaves & 63)
		}
		looked++
		if s.measured = n + 1; looked%64 == 0 && !more() {
			return false
		}
	}
	return true
}

// takeNearest makes hits of those that are allowed.
func (s *Search) takeNearest(more func() bool) bool {
	m, all := s.plan.open(s.q.root), &matchMarks{marks: &marks{bits: s.allowed}}
	looked := 0
	for n := all.next(s.measured, s.plan.until); n < s.plan.until; n = all.next(n+1, s.plan.until) {
		if s.ix.docs.alive(n) {
			m.has(n)
			s.take(n, m)
		}
		looked++
		if s.measured = n + 1; looked%64 == 0 && !more() {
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
