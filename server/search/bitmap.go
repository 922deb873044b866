package search

import "math/bits"

// windowDocs is the number of document IDs in a bitmap window.
const (
	windowDocs  = 1 << windowShift
	windowShift = 12
)

// bitmapWindow is a bitmap of candidate matches over windowDocs consecutive IDs.
type bitmapWindow struct {
	from         uint32 // ID of bit 0; a multiple of windowDocs
	start, until uint32 // only bits in [start, until) are set; readers must not seek past until
	bits         [windowDocs / 64]uint64
}

// liveWindow returns the window containing ID n, with bits set for its live documents in [n, until).
func (d *documents) liveWindow(n, until uint32) (w bitmapWindow) {
	w.from = n &^ (windowDocs - 1)
	w.start, w.until = n, min(until, w.from+windowDocs)
	if l := d.bitmapFor(n); l != nil {
		copy(w.bits[:], l[w.from&(liveBitmapDocs-1)>>6:])
	}
	w.clamp(n, until)
	return w
}

// clamp clears the bits of IDs outside [from, until).
func (w *bitmapWindow) clamp(from, until uint32) {
	if from <= w.from && until-w.from >= windowDocs {
		return
	}
	for i := range w.bits {
		at := w.from + uint32(i)*64
		switch {
		case at+64 <= from || at >= until:
			w.bits[i] = 0
		case at < from:
			w.bits[i] &= ^uint64(0) << (from - at)
		}
		if at < until && until-at < 64 {
			w.bits[i] &= 1<<(until-at) - 1
		}
	}
}

func (w *bitmapWindow) count() (n int) {
	for _, b := range w.bits {
		n += bits.OnesCount64(b)
	}
	return n
}

// filterFunc clears the bits of documents for which has returns false.
func (w *bitmapWindow) filterFunc(has func(n uint32) bool) {
	for i := range w.bits {
		filterBits(&w.bits[i], w.from+uint32(i)*64, has)
	}
}

// filterBits is like bitmapWindow.filterFunc for one 64-bit word, whose bit 0 is ID from.
func filterBits(w *uint64, from uint32, has func(n uint32) bool) {
	for rest := *w; rest != 0; rest &= rest - 1 {
		if at := bits.TrailingZeros64(rest); !has(from + uint32(at)) {
			*w &^= 1 << at
		}
	}
}

func (w *bitmapWindow) and(o *[windowDocs / 64]uint64) {
	for i := range w.bits {
		w.bits[i] &= o[i]
	}
}

// With at most maxProbeDocs candidates, seeking to each is faster than reading the posting list
// sequentially.
const maxProbeDocs = 8

// filterByIteration implements matcher.filter generically, using m.has and m.next.
func filterByIteration(m matcher, w *bitmapWindow) {
	if w.count() <= maxProbeDocs {
		w.filterFunc(m.has)
		return
	}
	var found [windowDocs / 64]uint64
	for n := m.next(w.start, w.until); n < w.until; n = m.next(n+1, w.until) {
		found[(n-w.from)>>6] |= 1 << (n & 63)
	}
	w.and(&found)
}

func (m *matchWord) filter(w *bitmapWindow)   { filterByIteration(m, w) }
func (m *matchPhrase) filter(w *bitmapWindow) { filterByIteration(m, w) }

func (m *matchAll) filter(*bitmapWindow)           {}
func (matchNone) filter(w *bitmapWindow)           { w.bits = [windowDocs / 64]uint64{} }
func (m *profilingMatcher) filter(w *bitmapWindow) { m.n.calls++; m.matcher.filter(w) }
func (m *matchNot) filter(w *bitmapWindow)         { all := *w; m.negated.filter(&all); w.andNot(&all) }

func (w *bitmapWindow) andNot(o *bitmapWindow) {
	for i := range w.bits {
		w.bits[i] &^= o.bits[i]
	}
}

func (m *matchList) filter(w *bitmapWindow) {
	if w.count() <= maxProbeDocs {
		w.filterFunc(m.has)
		return
	}
	var found [windowDocs / 64]uint64
	m.r.fill(found[:], w.from, w.until)
	w.and(&found)
}

func (m *matchBitmap) filter(w *bitmapWindow) {
	first := int(w.from >> 6)
	for i := range w.bits {
		if first+i < len(m.bits) {
			w.bits[i] &= m.bits[first+i]
		} else {
			w.bits[i] = 0
		}
	}
	if m.predicate != nil {
		w.filterFunc(m.predicate)
	}
}

func (m *matchAnd) filter(w *bitmapWindow) {
	m.first.filter(w)
	for _, o := range m.rest {
		o.filter(w)
	}
}

func (m *matchOr) filter(w *bitmapWindow) {
	unmatched := *w
	for _, o := range m.children {
		matched := unmatched // skip documents that an earlier child matched
		o.filter(&matched)
		unmatched.andNot(&matched)
	}
	w.andNot(&unmatched)
}

// lowerBound returns a cheap lower bound, in [n, until], for the ID of the next match.
func lowerBound(m matcher, n, until uint32) uint32 {
	switch m := m.(type) {
	case *matchAnd:
		return lowerBound(m.first, n, until)
	case *matchProximity:
		return lowerBound(m.all, n, until)
	case *matchList:
		return m.next(n, until)
	case *matchIDs:
		return m.next(n, until)
	case *matchWord:
		return m.next(n, until)
	case *matchPhrase:
		return lowerBound(m.all.first, n, until)
	case *matchOr:
		for i := 0; i < len(m.children) && until > n; i++ {
			until = lowerBound(m.children[i], n, until)
		}
		return until
	case *profilingMatcher:
		return lowerBound(m.matcher, n, until)
	case *weightedMatcher:
		return lowerBound(m.matcher, n, until)
	case *matchBitmap:
		for n < until && int(n>>6) < len(m.bits) && m.bits[n>>6]>>(n&63) == 0 {
			n = n&^63 + 64
		}
		return min(n, until)
	case matchNone:
		return until
	}
	return n
}

// runBitmap evaluates the query one bitmap window at a time, without term scores, resuming at s.cursor.
func (s *Search) runBitmap(more func() bool, visit func(n uint32, m matcher)) (done bool) {
	span := s.plan.filterWindow()
	if span < minFilterWindow {
		return s.runIterator(more, visit)
	}
	m := s.plan.open(s.q.root)
	if first, rest := s.selectiveDriver(m); first != nil && s.plan.window() >= candidateBatch/8 {
		return s.runSelective(first, rest, more, visit)
	}
	// For a cheap query, checking the clock after every bitmap window would cost too much.
	light := !s.hasTextTerms && s.plan.filterCost < maxLightCost
	for windows := 1; s.cursor < s.plan.until; windows++ {
		if s.cursor = lowerBound(m, s.cursor, s.plan.until); s.cursor >= s.plan.until {
			break
		}
		w := s.ix.docs.liveWindow(s.cursor, min(s.cursor+span, s.plan.until))
		m.filter(&w)
		if s.onlyCounts() {
			s.Total += w.count()
		} else if !s.visitWindow(&w, m, more, visit) {
			return false
		}
		if s.cursor = w.until; (windows%8 == 0 || !light || !s.onlyCounts()) && !more() {
			break
		}
	}
	return s.cursor >= s.plan.until
}

// onlyCounts reports whether the result page is final, so that further matches only need counting.
func (s *Search) onlyCounts() bool {
	return s.hits.presorted && s.hits.n == s.hits.limit && s.q.nearest == nil && !s.restricted()
}

// visitWindow calls visit for each document in w that the search may return. It returns false if the
// time slice ended first.
func (s *Search) visitWindow(w *bitmapWindow, m matcher, more func() bool, visit func(n uint32, m matcher)) bool {
	for i, rest := range w.bits {
		for ; rest != 0; rest &= rest - 1 {
			n := w.from + uint32(i*64+bits.TrailingZeros64(rest))
			if !s.eligible(n) {
				continue
			}
			if visit(n, m); s.loadsDocs && !more() {
				s.cursor = n + 1
				return false
			}
		}
	}
	return true
}
