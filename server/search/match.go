package search

import (
	"math"
	"math/bits"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// matcher finds the documents that a part of a query matches, dead ones among them. The numbers it
// is asked for never become smaller.
type matcher interface {
	// next returns the first match from n on that is below until, or until.
	next(n, until uint32) uint32
	has(n uint32) bool
	// score returns how well a document matches that does.
	score(n uint32) float64
	// sift clears the bits of documents that do not match.
	sift(w *sieve)
}

// unscored is embedded in matchers that add nothing to the score.
type unscored struct{}

func (unscored) score(uint32) float64 { return 0 }

// matchAll matches all live documents. has returns true for dead ones, too: the search checks that itself.
type matchAll struct {
	unscored
	docs *documents
}

func (m *matchAll) next(n, until uint32) uint32 { return m.docs.after(n, until) }
func (m *matchAll) has(uint32) bool             { return true }

type matchNone struct{ unscored }

func (matchNone) next(_, until uint32) uint32 { return until }
func (matchNone) has(uint32) bool             { return false }

// matchList matches the documents of one list: of a tag, or of a mark such as "missing".
type matchList struct {
	unscored
	r    reader
	docs uint32 // about how many
}

func (m *matchList) next(n, until uint32) uint32 { return min(m.r.seek(n), until) }
func (m *matchList) has(n uint32) bool           { return m.r.seek(n) == n }

// matchMarks matches marked documents, if fits is nil or returns true for them.
type matchMarks struct {
	unscored
	*marks
	fits func(n uint32) bool
}

func (m *matchMarks) has(n uint32) bool {
	return int(n>>6) < len(m.bits) && m.bits[n>>6]>>(n&63)&1 != 0 && (m.fits == nil || m.fits(n))
}

func (m *matchMarks) next(n, until uint32) uint32 {
	for n < until && int(n>>6) < len(m.bits) {
		rest := m.bits[n>>6] >> (n & 63)
		if rest == 0 {
			n = n&^63 + 64
			continue
		}
		if n += uint32(bits.TrailingZeros64(rest)); n < until && (m.fits == nil || m.fits(n)) {
			return n
		}
		n++
	}
	return until
}

// matchAnd walks the smallest of its parts, and looks into the others.
type matchAnd struct {
	first matcher
	rest  []matcher
}

func (m *matchAnd) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.first.next(n, until); n >= until || m.others(n) {
			return n
		}
	}
}

func (m *matchAnd) others(n uint32) bool {
	for _, o := range m.rest {
		if !o.has(n) {
			return false
		}
	}
	return true
}

func (m *matchAnd) has(n uint32) bool { return m.first.has(n) && m.others(n) }

func (m *matchAnd) score(n uint32) float64 {
	sum := m.first.score(n)
	for _, o := range m.rest {
		sum += o.score(n)
	}
	return sum
}

type matchOr struct {
	any  []matcher
	came []came // how far each has walked; nil: they are only looked into
}

// came is the last answer of a matcher's next. It cannot be asked again for a smaller number.
type came struct {
	to    uint32
	match bool // to is one; otherwise there is none before
}

func (m *matchOr) next(n, until uint32) uint32 {
	if m.came == nil {
		m.came = make([]came, len(m.any))
	}
	for i, o := range m.any {
		c := &m.came[i]
		if c.to < n || c.to < until && !c.match {
			c.to = o.next(max(n, c.to), until)
			c.match = c.to < until
		}
		until = min(until, c.to)
	}
	return until
}

// matches reports whether part i matches. A part that next has moved beyond n must not be asked again.
func (m *matchOr) matches(i int, n uint32) bool {
	if m.came != nil && (m.came[i].to > n || m.came[i] == came{n, true}) {
		return m.came[i].to == n
	}
	return m.any[i].has(n)
}

func (m *matchOr) has(n uint32) bool {
	for i := range m.any {
		if m.matches(i, n) {
			return true
		}
	}
	return false
}

func (m *matchOr) score(n uint32) (sum float64) {
	for i, o := range m.any {
		if m.matches(i, n) {
			sum += o.score(n)
		}
	}
	return sum
}

type matchNot struct {
	unscored
	docs *documents
	no   matcher
}

func (m *matchNot) has(n uint32) bool { return !m.no.has(n) }

func (m *matchNot) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.docs.after(n, until); n >= until || !m.no.has(n) {
			return n
		}
	}
}

// matchOptional matches all documents. Those that maybe matches, too, have a higher score.
type matchOptional struct {
	matchAll
	maybe matcher
}

func (m *matchOptional) score(n uint32) float64 {
	if m.maybe.has(n) {
		return m.maybe.score(n)
	}
	return 0
}

// weighted multiplies scores.
type weighted struct {
	matcher
	by float64
}

func (m *weighted) score(n uint32) float64 { return m.by * m.matcher.score(n) }

// inCircle tells whether a geohash lies within an area.
func inCircle(area *geohash.Shape) func(v float64) bool {
	return func(v float64) bool {
		_, ok := area.Contains(geohash.Decode(uint64(v)))
		return ok
	}
}

// matchPhrase matches documents in which words stand near to each other in one field.
type matchPhrase struct {
	all     matchAnd
	words   []*mentions // in their order; those of all
	slop    int         // -1: any
	inOrder bool
	places  [][]uint32
}

func (m *matchPhrase) score(n uint32) float64 { return m.all.score(n) }
func (m *matchPhrase) has(n uint32) bool      { return m.all.has(n) && m.together() }

func (m *matchPhrase) next(n, until uint32) uint32 {
	for ; ; n++ {
		if n = m.all.next(n, until); n >= until || m.together() {
			return n
		}
	}
}

// together reports whether the words of the document at which all stand are near enough.
func (m *matchPhrase) together() bool {
	for i, r := range m.words {
		if m.places[i] = r.appendPlaces(m.places[i][:0]); len(m.places[i]) == 0 {
			return false // the index has no places: NOOFFSETS
		}
	}
	return closeEnough(m.places, m.slop, m.inOrder)
}

// ordering reports whether one place of each list can be had in growing order, with at most slop
// others between.
func ordering(places [][]uint32, slop uint32) bool {
starts:
	for _, start := range places[0] {
		last := start
		for i, p := range places[1:] {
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

// window is ordering in any order.
func window(places [][]uint32, slop uint32) bool {
	at := make([]int, len(places))
	for {
		least, low, high := 0, uint32(math.MaxUint32), uint32(0)
		for i, p := range places {
			v := p[at[i]]
			if high = max(high, v); v < low {
				least, low = i, v
			}
		}
		if gap := high - low; gap < uint32(len(places)) || gap-uint32(len(places)-1) <= slop {
			return true
		}
		if at[least]++; at[least] == len(places[least]) {
			return false
		}
	}
}
