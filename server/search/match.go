package search

import (
	"math"
	"math/bits"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// matcher iterates over the documents that match a query node, including deleted ones that GC has not
// yet removed. Callers must pass non-decreasing IDs.
type matcher interface {
	// next returns the first match in [n, until), or until if there is none.
	next(n, until uint32) uint32
	has(n uint32) bool
	// score returns the relevance score of document n, which must match.
	score(n uint32) float64
	// filter clears the bits of documents that do not match.
	filter(w *bitmapWindow)
}

// unscored is embedded in matchers that add nothing to the score.
type unscored struct{}

func (unscored) score(uint32) float64 { return 0 }

// matchAll matches all live documents. Its has method also accepts deleted ones, because the search
// filters those out itself.
type matchAll struct {
	unscored
	docs *documents
}

func (m *matchAll) next(n, until uint32) uint32 { return m.docs.nextLive(n, until) }
func (m *matchAll) has(uint32) bool             { return true }

type matchNone struct{ unscored }

func (matchNone) next(_, until uint32) uint32 { return until }
func (matchNone) has(uint32) bool             { return false }

// matchList matches the posting list of a tag or of a marker term such as "missing".
type matchList struct {
	unscored
	r    docReader
	docs uint32 // estimated number of matches
}

func (m *matchList) next(n, until uint32) uint32 { return min(m.r.seek(n), until) }
func (m *matchList) has(n uint32) bool           { return m.r.seek(n) == n }

// matchBitmap matches the documents in a materialized bitmap that also satisfy the optional predicate.
type matchBitmap struct {
	unscored
	*docSet
	predicate func(n uint32) bool
}

func (m *matchBitmap) has(n uint32) bool {
	return int(n>>6) < len(m.bits) && m.bits[n>>6]>>(n&63)&1 != 0 && (m.predicate == nil || m.predicate(n))
}

func (m *matchBitmap) next(n, until uint32) uint32 {
	for n < until && int(n>>6) < len(m.bits) {
		rest := m.bits[n>>6] >> (n & 63)
		if rest == 0 {
			n = n&^63 + 64
			continue
		}
		if n += uint32(bits.TrailingZeros64(rest)); n < until && (m.predicate == nil || m.predicate(n)) {
			return n
		}
		n++
	}
	return until
}

// matchAnd is an intersection. It iterates over its cheapest child and probes the others.
type matchAnd struct {
	first matcher
	rest  []matcher
}

func (m *matchAnd) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.first.next(n, until); n >= until || m.restMatch(n) {
			return n
		}
	}
}

func (m *matchAnd) restMatch(n uint32) bool {
	for _, o := range m.rest {
		if !o.has(n) {
			return false
		}
	}
	return true
}

func (m *matchAnd) has(n uint32) bool { return m.first.has(n) && m.restMatch(n) }

func (m *matchAnd) score(n uint32) float64 {
	sum := m.first.score(n)
	for _, o := range m.rest {
		sum += o.score(n)
	}
	return sum
}

type matchOr struct {
	children []matcher
	cursors  []unionCursor // position of each child; nil until next is called
}

// unionCursor caches the last result of a child's next method, since matchers cannot move backward.
type unionCursor struct {
	doc   uint32
	match bool // doc is a match, rather than only a lower bound for the next one
}

func (m *matchOr) next(n, until uint32) uint32 {
	if m.cursors == nil {
		m.cursors = make([]unionCursor, len(m.children))
	}
	for i, o := range m.children {
		c := &m.cursors[i]
		if c.doc < n || c.doc < until && !c.match {
			c.doc = o.next(max(n, c.doc), until)
			c.match = c.doc < until
		}
		until = min(until, c.doc)
	}
	return until
}

// matches reports whether child i matches n. A child that has already advanced past n must not be
// probed again.
func (m *matchOr) matches(i int, n uint32) bool {
	if m.cursors != nil && (m.cursors[i].doc > n || m.cursors[i] == unionCursor{n, true}) {
		return m.cursors[i].doc == n
	}
	return m.children[i].has(n)
}

func (m *matchOr) has(n uint32) bool {
	for i := range m.children {
		if m.matches(i, n) {
			return true
		}
	}
	return false
}

func (m *matchOr) score(n uint32) (sum float64) {
	for i, o := range m.children {
		if m.matches(i, n) {
			sum += o.score(n)
		}
	}
	return sum
}

type matchNot struct {
	unscored
	docs    *documents
	negated matcher
}

func (m *matchNot) has(n uint32) bool { return !m.negated.has(n) }

func (m *matchNot) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.docs.nextLive(n, until); n >= until || !m.negated.has(n) {
			return n
		}
	}
}

// matchOptional implements the ~ operator. It matches all documents and boosts those that match its
// operand.
type matchOptional struct {
	matchAll
	optional matcher
}

func (m *matchOptional) score(n uint32) float64 {
	if m.optional.has(n) {
		return m.optional.score(n)
	}
	return 0
}

// weightedMatcher multiplies a matcher's scores by a weight.
type weightedMatcher struct {
	matcher
	weight float64
}

func (m *weightedMatcher) score(n uint32) float64 { return m.weight * m.matcher.score(n) }

// inCircle returns a predicate that tests whether a geohash lies within area.
func inCircle(area *geohash.Shape) func(v float64) bool {
	return func(v float64) bool {
		_, ok := area.Contains(geohash.Decode(uint64(v)))
		return ok
	}
}

// matchPhrase matches documents that contain a phrase within one field.
type matchPhrase struct {
	all       matchAnd
	words     []*postingReader // the intersection's readers, in phrase order
	slop      int              // -1 for unlimited
	inOrder   bool
	positions [][]uint32
}

func (m *matchPhrase) score(n uint32) float64 { return m.all.score(n) }
func (m *matchPhrase) has(n uint32) bool      { return m.all.has(n) && m.withinSlop() }

func (m *matchPhrase) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.all.next(n, until); n >= until || m.withinSlop() {
			return n
		}
	}
}

// withinSlop reports whether the word positions in the current document satisfy slop and inOrder.
func (m *matchPhrase) withinSlop() bool {
	for i, r := range m.words {
		if m.positions[i] = r.appendPositions(m.positions[i][:0]); len(m.positions[i]) == 0 {
			return false // a NOOFFSETS index stores no positions
		}
	}
	return withinSlop(m.positions, m.slop, m.inOrder)
}

// withinSlopOrdered reports whether one position can be chosen from each list, in increasing order,
// with at most slop intervening words in total.
func withinSlopOrdered(positions [][]uint32, slop uint32) bool {
starts:
	for _, start := range positions[0] {
		last := start
		for i, p := range positions[1:] {
			at, _ := slices.BinarySearch(p, last+1)
			if at == len(p) {
				return false
			}
			if last = p[at]; last-start-uint32(i+1) > slop {
				continue starts
			}
		}
		return true
	}
	return false
}

// withinSlopUnordered is like withinSlopOrdered but accepts any order.
func withinSlopUnordered(positions [][]uint32, slop uint32) bool {
	at := make([]int, len(positions))
	for {
		minList, low, high := 0, uint32(math.MaxUint32), uint32(0)
		for i, p := range positions {
			v := p[at[i]]
			if high = max(high, v); v < low {
				minList, low = i, v
			}
		}
		if gap := high - low; gap < uint32(len(positions)) || gap-uint32(len(positions)-1) <= slop {
			return true
		}
		if at[minList]++; at[minList] == len(positions[minList]) {
			return false
		}
	}
}
