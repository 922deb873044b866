package search

import "math/bits"

// windowDocs is how many numbers are looked at together.
const (
	windowDocs  = 1 << windowShift
	windowShift = 12
)

// sieve is a run of documents with a bit for each: those that are set may still match.
type sieve struct {
	from         uint32 // a multiple of windowDocs
	start, until uint32 // no bit is set outside these; no list is to be read beyond until
	bits         [windowDocs / 64]uint64
}

// openSieve returns the documents alive around number n, from n on and below until.
func (d *documents) openSieve(n, until uint32) (w sieve) {
	w.from = n &^ (windowDocs - 1)
	w.start, w.until = n, min(until, w.from+windowDocs)
	if l := d.around(n); l != nil {
		copy(w.bits[:], l[w.from&(livingDocs-1)>>6:])
	}
	w.keep(n, until)
	return w
}

// keep clears the bits of documents below from, and from until on.
func (w *sieve) keep(from, until uint32) {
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

func (w *sieve) count() (n int) {
	for _, b := range w.bits {
		n += bits.OnesCount64(b)
	}
	return n
}

// each clears the bits of documents for which has returns false.
func (w *sieve) each(has func(n uint32) bool) {
	for i := range w.bits {
		siftWord(&w.bits[i], w.from+uint32(i)*64, has)
	}
}

// siftWord is each for 64 documents from from on.
func siftWord(w *uint64, from uint32, has func(n uint32) bool) {
	for rest := *w; rest != 0; rest &= rest - 1 {
		if at := bits.TrailingZeros64(rest); !has(from + uint32(at)) {
			*w &^= 1 << at
		}
	}
}

func (w *sieve) and(o *[windowDocs / 64]uint64) {
	for i := range w.bits {
		w.bits[i] &= o[i]
	}
}

// fewDocs is up to how many documents it is quicker to look for each in a list than to read the list.
const fewDocs = 8

// siftWords sifts with what a matcher finds by itself.
func siftWords(m matcher, w *sieve) {
	if w.count() <= fewDocs {
		w.each(m.has)
		return
	}
	var found [windowDocs / 64]uint64
	for n := m.next(w.start, w.until); n < w.until; n = m.next(n+1, w.until) {
		found[(n-w.from)>>6] |= 1 << (n & 63)
	}
	w.and(&found)
}

func (m *matchWord) sift(w *sieve)   { siftWords(m, w) }
func (m *matchPhrase) sift(w *sieve) { siftWords(m, w) }

func (m *matchAll) sift(*sieve)   {}
func (matchNone) sift(w *sieve)   { w.bits = [windowDocs / 64]uint64{} }
func (m *counted) sift(w *sieve)  { m.n.asked++; m.matcher.sift(w) }
func (m *matchNot) sift(w *sieve) { all := *w; m.no.sift(&all); w.without(&all) }

func (w *sieve) without(o *sieve) {
	for i := range w.bits {
		w.bits[i] &^= o.bits[i]
	}
}

func (m *matchList) sift(w *sieve) {
	if w.count() <= fewDocs {
		w.each(m.has)
		return
	}
	var found [windowDocs / 64]uint64
	m.r.fill(found[:], w.from, w.until)
	w.and(&found)
}

func (m *matchMarks) sift(w *sieve) {
	first := int(w.from >> 6)
	for i := range w.bits {
		if first+i < len(m.bits) {
			w.bits[i] &= m.bits[first+i]
		} else {
			w.bits[i] = 0
		}
	}
	if m.fits != nil {
		w.each(m.fits)
	}
}

func (m *matchAnd) sift(w *sieve) {
	m.first.sift(w)
	for _, o := range m.rest {
		o.sift(w)
	}
}

func (m *matchOr) sift(w *sieve) {
	none := *w
	for _, o := range m.any {
		one := none // a document that another part has need not be looked for
		o.sift(&one)
		none.without(&one)
	}
	w.without(&none)
}

// earliest returns a number from n on before which nothing matches: until at most. It costs little.
func earliest(m matcher, n, until uint32) uint32 {
	switch m := m.(type) {
	case *matchAnd:
		return earliest(m.first, n, until)
	case *matchClose:
		return earliest(m.all, n, until)
	case *matchList:
		return m.next(n, until)
	case *matchFew:
		return m.next(n, until)
	case *matchWord:
		return m.next(n, until)
	case *matchPhrase:
		return earliest(m.all.first, n, until)
	case *matchOr:
		for i := 0; i < len(m.any) && until > n; i++ {
			until = earliest(m.any[i], n, until)
		}
		return until
	case *counted:
		return earliest(m.matcher, n, until)
	case *weighted:
		return earliest(m.matcher, n, until)
	case *matchMarks:
		for n < until && int(n>>6) < len(m.bits) && m.bits[n>>6]>>(n&63) == 0 {
			n = n&^63 + 64
		}
		return min(n, until)
	case matchNone:
		return until
	}
	return n
}

// sift visits the matches from where it stopped the last time, without their scores.
func (s *Search) sift(more func() bool, visit func(n uint32, m matcher)) (done bool) {
	span := s.plan.siftWindow()
	if span < minSiftWindow {
		return s.walk(more, visit)
	}
	m := s.plan.open(s.q.root)
	if first, rest := s.leading(m); first != nil && s.plan.window() >= fewAtOnce/8 {
		return s.follow(first, rest, more, visit)
	}
	light := !s.words && s.plan.siftCost < maxLightCost // a window takes less time than some looks at the clock
	for asked := 1; s.at < s.plan.until; asked++ {
		if s.at = earliest(m, s.at, s.plan.until); s.at >= s.plan.until {
			break
		}
		w := s.ix.docs.openSieve(s.at, min(s.at+span, s.plan.until))
		m.sift(&w)
		if s.onlyCounts() {
			s.Total += w.count()
		} else if !s.visitSieve(&w, m, more, visit) {
			return false
		}
		if s.at = w.until; (asked%8 == 0 || !light || !s.onlyCounts()) && !more() {
			break
		}
	}
	return s.at >= s.plan.until
}

// onlyCounts reports whether all hits that are returned are known, and further matches need not be visited.
func (s *Search) onlyCounts() bool {
	return s.hits.alike && s.hits.n == s.hits.keep && s.q.nearest == nil && !s.restricted()
}

// visitSieve visits what is left of a window. It returns false if it stopped within.
func (s *Search) visitSieve(w *sieve, m matcher, more func() bool, visit func(n uint32, m matcher)) bool {
	for i, rest := range w.bits {
		for ; rest != 0; rest &= rest - 1 {
			n := w.from + uint32(i*64+bits.TrailingZeros64(rest))
			if !s.wanted(n) {
				continue
			}
			if visit(n, m); s.reads && !more() {
				s.at = n + 1
				return false
			}
		}
	}
	return true
}
