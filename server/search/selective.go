package search

// When a query is driven by a selective tag or range, the search reads candidate IDs from it in batches
// and tests only those against the rest of the query.

const (
	// A tag is selective if it matches fewer than 1/selectiveTagRatio of the documents.
	selectiveTagRatio = 16
	// candidateBatch is the number of candidates filtered together.
	candidateBatch = 512
)

// driver is a selective matcher that supplies candidate IDs.
type driver interface {
	// appendDocs appends matching IDs >= from to docs, up to its capacity.
	appendDocs(docs []uint32, from uint32) []uint32
}

// selectiveDriver splits m into a matcher with few matches, which supplies the candidates, and the
// remaining matchers that candidates must satisfy. first is nil if m is not selective enough.
func (s *Search) selectiveDriver(m matcher) (first driver, rest []matcher) {
	switch m := m.(type) {
	case *matchIDs:
		return m, nil
	case *matchList:
		if int(m.docs) < int(s.plan.until)/selectiveTagRatio {
			return m, nil
		}
	case *profilingMatcher:
		m.n.calls++
		return s.selectiveDriver(m.matcher)
	case *weightedMatcher:
		return s.selectiveDriver(m.matcher)
	case *matchAnd:
		first, rest = s.selectiveDriver(m.first)
		return first, append(rest, m.rest...)
	}
	return nil, nil
}

// runSelective evaluates the query by reading candidates from first, which has few matches, and testing
// them against rest. It is the alternative to runBitmap.
func (s *Search) runSelective(first driver, rest []matcher, more func() bool, visit func(n uint32, m matcher)) (done bool) {
	var buf [candidateBatch]uint32
	for s.cursor < s.plan.until {
		docs := first.appendDocs(buf[:0], s.cursor)
		next := s.plan.until
		if len(docs) == cap(docs) {
			next = min(next, docs[len(docs)-1]+1)
		}
		for len(docs) > 0 && docs[len(docs)-1] >= s.plan.until {
			docs = docs[:len(docs)-1]
		}
		for _, o := range rest {
			docs = filterIDs(o, docs)
		}
		docs = s.ix.docs.filterLive(docs)
		if s.onlyCounts() {
			s.Total += len(docs)
		} else if !s.visitAll(docs, more, visit) {
			return false
		}
		if s.cursor = next; !more() {
			break
		}
	}
	return s.cursor >= s.plan.until
}

// visitAll calls visit for each of docs that the search may return. It returns false if the time slice
// ended first.
func (s *Search) visitAll(docs []uint32, more func() bool, visit func(n uint32, m matcher)) bool {
	for _, n := range docs {
		if !s.eligible(n) {
			continue
		}
		if visit(n, nil); s.loadsDocs && !more() {
			s.cursor = n + 1
			return false
		}
	}
	return true
}

func (m *matchList) appendDocs(docs []uint32, from uint32) []uint32 {
	return m.r.appendDocs(docs, from)
}

// matchIDs matches a short, precomputed list of IDs, such as the result of a selective range.
type matchIDs struct {
	unscored
	docs []uint32 // remaining IDs in ascending order
}

func (m *matchIDs) next(n, until uint32) uint32 {
	for len(m.docs) > 0 && m.docs[0] < n {
		m.docs = m.docs[1:]
	}
	if len(m.docs) > 0 {
		return min(m.docs[0], until)
	}
	return until
}

func (m *matchIDs) has(n uint32) bool      { return m.next(n, noDoc) == n }
func (m *matchIDs) filter(w *bitmapWindow) { filterByIteration(m, w) }

func (m *matchIDs) appendDocs(docs []uint32, from uint32) []uint32 {
	m.next(from, noDoc)
	n := min(len(m.docs), cap(docs)-len(docs))
	docs = append(docs, m.docs[:n]...)
	m.docs = m.docs[n:]
	return docs
}

// filterIDs filters docs in place, keeping the IDs that m matches.
func filterIDs(m matcher, docs []uint32) []uint32 {
	switch m := m.(type) {
	case *profilingMatcher:
		m.n.calls++
		return filterIDs(m.matcher, docs)
	case *matchList:
		return m.filterIDs(docs)
	case *matchNumbers:
		if !m.isCircle {
			return m.filterIDs(docs)
		}
	case *matchNot:
		return m.filterIDs(docs)
	}
	return filterFunc(docs, m.has)
}

// filterIDs filters docs in place, keeping the IDs in the posting list.
func (m *matchList) filterIDs(docs []uint32) []uint32 {
	kept := 0
	for from := 0; from < len(docs); {
		batch := samePagePrefix(docs[from:], windowShift)
		if from += len(batch); len(batch) <= maxProbeDocs {
			kept += copy(docs[kept:], filterFunc(batch, m.has))
			continue
		}
		var found [windowDocs / 64]uint64
		start := batch[0] &^ (windowDocs - 1)
		m.r.fill(found[:], start, start+windowDocs)
		for _, n := range batch {
			docs[kept] = n
			kept += int(found[(n-start)>>6&(windowDocs/64-1)] >> (n & 63) & 1)
		}
	}
	return docs[:kept]
}

// filterIDs filters docs in place, dropping the IDs that the negated matcher matches.
func (m *matchNot) filterIDs(docs []uint32) []uint32 {
	var buf [candidateBatch]uint32
	excluded := filterIDs(m.negated, append(buf[:0], docs...))
	kept := docs[:0]
	for _, n := range docs {
		if len(excluded) > 0 && excluded[0] == n {
			excluded = excluded[1:]
			continue
		}
		kept = append(kept, n)
	}
	return kept
}

// filterFunc filters docs in place, keeping the IDs for which has returns true.
func filterFunc(docs []uint32, has func(n uint32) bool) []uint32 {
	kept := docs[:0]
	for _, n := range docs {
		if has(n) {
			kept = append(kept, n)
		}
	}
	return kept
}

// filterLive filters docs in place, keeping the live IDs.
func (d *documents) filterLive(docs []uint32) []uint32 {
	kept, page := 0, uint32(noDoc)
	var l *liveBitmap
	for _, n := range docs {
		if n>>liveBitmapShift != page {
			page = n >> liveBitmapShift
			if l = d.bitmapFor(n); l == nil {
				l = new(liveBitmap)
			}
		}
		docs[kept] = n
		kept += int(l[n&(liveBitmapDocs-1)>>6] >> (n & 63) & 1)
	}
	return docs[:kept]
}

// samePagePrefix returns the longest prefix of docs that lies within one page of 1<<shift IDs.
func samePagePrefix(docs []uint32, shift int) []uint32 {
	n := 1
	for n < len(docs) && docs[n]>>shift == docs[0]>>shift {
		n++
	}
	return docs[:n]
}
