package vectors

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// Query says what to search for, and how.
type Query struct {
	Vector  []byte // of Dim or of Input numbers; nil: the one in Place
	Place   uint32
	Count   int
	EF      int     // candidates that are kept
	Exact   bool    // look at all elements
	Filter  *Filter // nil: none
	Look    int     // with a filter: the most elements to look at
	Epsilon float64 // the score may be lower than 1 by so much
}

// Found is an element that was found.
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
			_, attributes, plain := s.text(p).parts()
			return m.matches(attributes, plain)
		}
		v.Most = q.Look
	}
	var near []vector.Match
	if q.Vector == nil {
		near = s.near.NearestTo(q.Place, v)
	} else {
		near = s.near.Nearest(s.reduce(q.Vector), v)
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

// Effort is about how many bytes a search reads.
func (s *Set) Effort(q *Query) int {
	const (
		step       = 512  // bytes that stand for ranking one vector
		attributes = 2000 // bytes that stand for the work of a filter
	)
	looks := min(q.EF*s.near.Room(1), s.Len()) // about half of each candidate's links are new
	each := s.near.Width() + step
	if q.Exact {
		looks = s.Len()
	}
	if q.Filter != nil {
		each += attributes
		if !q.Exact {
			looks = min(max(looks, q.Look), s.Len())
		}
	}
	return looks * each
}

// Names returns the first names for which within is true, in the order of their bytes; n at
// most, unless it is negative.
func (s *Set) Names(n int, within func(name []byte) bool) (names [][]byte) {
	const few = 1000
	for name := range s.places.All() {
		if !within(name) {
			continue
		}
		names = append(names, name)
		if n >= 0 && len(names) >= 2*n+few { // half of them stay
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
