package vectors

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// Query holds the parameters of a similarity search.
type Query struct {
	// Vector is the query, with Options.Dim or Options.Input components. If it is nil, the element at
	// index Place is the query.
	Vector  []byte
	Place   uint32
	Count   int
	EF      int     // size of the HNSW candidate list
	Exact   bool    // use a brute-force scan
	Filter  *Filter // optional
	Look    int     // maximum elements to examine when filtering
	Epsilon float64 // drop results with a score below 1-Epsilon
}

// Found is a search result. Place is the element index.
type Found struct {
	Place uint32
	Score float64 // 1: the same direction, 0: the opposite one
}

// Search returns the elements whose vectors are the most similar, the best first.
func (s *Set) Search(q *Query) []Found {
	if s.Len() == 0 {
		return nil
	}
	v := vector.Search{K: q.Count, EF: q.EF, Exact: q.Exact}
	if q.Filter != nil {
		m := q.Filter.matcher()
		v.Allow = func(p uint32) bool {
			_, attributes, canonical := s.meta(p).parts()
			return m.matches(attributes, canonical)
		}
		v.Most = q.Look
	}
	var near []vector.Match
	if q.Vector == nil {
		near = s.graph.NearestTo(q.Place, v)
	} else {
		near = s.graph.Nearest(s.reduce(q.Vector), v)
	}
	found := make([]Found, 0, len(near))
	for _, m := range near {
		score := 1 - m.Distance/2
		if score < 1-q.Epsilon {
			break
		}
		found = append(found, Found{m.ID, score})
	}
	return found
}

// Effort estimates the cost of a search, expressed in bytes read.
func (s *Set) Effort(q *Query) int {
	const (
		step       = 512  // fixed cost of ranking one vector
		attributes = 2000 // cost of evaluating the filter once
	)
	// About half of each candidate's layer-0 neighbors are unvisited; Room(1) is half the layer-0 link
	// limit.
	visits := min(q.EF*s.graph.Room(1), s.Len())
	each := s.graph.Width() + step
	if q.Exact {
		visits = s.Len()
	}
	if q.Filter != nil {
		each += attributes
		if !q.Exact {
			visits = min(max(visits, q.Look), s.Len())
		}
	}
	return visits * each
}

// Names returns the first n names, in lexicographic order, that within accepts. A negative n means no
// limit.
func (s *Set) Names(n int, within func(name []byte) bool) (names [][]byte) {
	const slack = 1000
	for name := range s.indexByName.All() {
		if !within(name) {
			continue
		}
		names = append(names, name)
		if n >= 0 && len(names) >= 2*n+slack { // prune to bound memory use
			slices.SortFunc(names, bytes.Compare)
			names = names[:n]
		}
	}
	slices.SortFunc(names, bytes.Compare)
	if n >= 0 && len(names) > n {
		names = names[:n]
	}
	return names
}
