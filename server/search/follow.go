package search

// A search that a tag or a range of few documents leads follows those, and does not look at the ones between.

const (
	// fewShare is how many documents there are at least for each one of a tag that is followed.
	fewShare = 16
	// fewAtOnce is how many of them are looked at together.
	fewAtOnce = 512
)

// lead is what has few documents.
type lead interface {
	// take appends its documents from from on to docs, as far as there is room.
	take(docs []uint32, from uint32) []uint32
}

// leading returns what a matcher walks, and what else its documents must match; nil: it has too many.
func (s *Search) leading(m matcher) (first lead, rest []matcher) {
	switch m := m.(type) {
	case *matchFew:
		return m, nil
	case *matchList:
		if int(m.docs) < int(s.plan.until)/fewShare {
			return m, nil
		}
	case *counted:
		m.n.asked++
		return s.leading(m.matcher)
	case *weighted:
		return s.leading(m.matcher)
	case *matchAnd:
		first, rest = s.leading(m.first)
		return first, append(rest, m.rest...)
	}
	return nil, nil
}

// follow is sift for a search that few documents lead.
func (s *Search) follow(first lead, rest []matcher, more func() bool, visit func(n uint32, m matcher)) (done bool) {
	var room [fewAtOnce]uint32
	for s.at < s.plan.until {
		docs := first.take(room[:0], s.at)
		next := s.plan.until
		if len(docs) == cap(docs) {
			next = min(next, docs[len(docs)-1]+1)
		}
		for len(docs) > 0 && docs[len(docs)-1] >= s.plan.until {
			docs = docs[:len(docs)-1]
		}
		for _, o := range rest {
			docs = pick(o, docs)
		}
		docs = s.ix.docs.pick(docs)
		if s.onlyCounts() {
			s.Total += len(docs)
		} else if !s.visitAll(docs, more, visit) {
			return false
		}
		if s.at = next; !more() {
			break
		}
	}
	return s.at >= s.plan.until
}

// visitAll visits documents. It returns false if it stopped within.
func (s *Search) visitAll(docs []uint32, more func() bool, visit func(n uint32, m matcher)) bool {
	for _, n := range docs {
		if !s.wanted(n) {
			continue
		}
		if visit(n, nil); s.reads && !more() {
			s.at = n + 1
			return false
		}
	}
	return true
}

func (m *matchList) take(docs []uint32, from uint32) []uint32 { return m.r.take(docs, from) }

// matchFew matches the documents of a range that has few.
type matchFew struct {
	unscored
	docs []uint32 // in order; those that nobody asks for any more are gone
}

func (m *matchFew) next(n, until uint32) uint32 {
	for len(m.docs) > 0 && m.docs[0] < n {
		m.docs = m.docs[1:]
	}
	if len(m.docs) > 0 {
		return min(m.docs[0], until)
	}
	return until
}

func (m *matchFew) has(n uint32) bool { return m.next(n, none) == n }
func (m *matchFew) sift(w *sieve)     { siftWords(m, w) }

func (m *matchFew) take(docs []uint32, from uint32) []uint32 {
	m.next(from, none)
	n := min(len(m.docs), cap(docs)-len(docs))
	docs = append(docs, m.docs[:n]...)
	m.docs = m.docs[n:]
	return docs
}

// pick returns those of docs that match, in the same memory.
func pick(m matcher, docs []uint32) []uint32 {
	switch m := m.(type) {
	case *counted:
		m.n.asked++
		return pick(m.matcher, docs)
	case *matchList:
		return m.pick(docs)
	case *matchNumbers:
		if !m.isCircle {
			return m.pick(docs)
		}
	case *matchNot:
		return m.pick(docs)
	}
	return keep(docs, m.has)
}

// pick returns those of docs that are in the list, in the same memory.
func (m *matchList) pick(docs []uint32) []uint32 {
	kept := 0
	for from := 0; from < len(docs); {
		some := together(docs[from:], windowShift)
		if from += len(some); len(some) <= fewDocs {
			kept += copy(docs[kept:], keep(some, m.has))
			continue
		}
		var found [windowDocs / 64]uint64
		start := some[0] &^ (windowDocs - 1)
		m.r.fill(found[:], start, start+windowDocs)
		for _, n := range some {
			docs[kept] = n
			kept += int(found[(n-start)>>6&(windowDocs/64-1)] >> (n & 63) & 1)
		}
	}
	return docs[:kept]
}

// pick returns those of docs that do not match, in the same memory.
func (m *matchNot) pick(docs []uint32) []uint32 {
	var room [fewAtOnce]uint32
	no := pick(m.no, append(room[:0], docs...))
	kept := docs[:0]
	for _, n := range docs {
		if len(no) > 0 && no[0] == n {
			no = no[1:]
			continue
		}
		kept = append(kept, n)
	}
	return kept
}

// keep returns those of docs for which has returns true, in the same memory.
func keep(docs []uint32, has func(n uint32) bool) []uint32 {
	kept := docs[:0]
	for _, n := range docs {
		if has(n) {
			kept = append(kept, n)
		}
	}
	return kept
}

// pick returns those of docs that are alive, in the same memory.
func (d *documents) pick(docs []uint32) []uint32 {
	kept, page := 0, uint32(none)
	var l *living
	for _, n := range docs {
		if n>>livingShift != page {
			page = n >> livingShift
			if l = d.around(n); l == nil {
				l = new(living)
			}
		}
		docs[kept] = n
		kept += int(l[n&(livingDocs-1)>>6] >> (n & 63) & 1)
	}
	return docs[:kept]
}

// together returns the first of docs, as far as they are in the same page of 1<<shift.
func together(docs []uint32, shift int) []uint32 {
	n := 1
	for n < len(docs) && docs[n]>>shift == docs[0]>>shift {
		n++
	}
	return docs[:n]
}
