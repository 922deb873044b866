package search

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// Order holds the sorting, paging and other execution options of a search.
type Order struct {
	Offset, Count int
	Scorer        Scorer
	// By is the index of the sort field, or -1 to sort by score. Numeric sort keys come from the index.
	// For other fields, Text returns a document's sort key and reports whether it has one.
	By   int
	Desc bool
	Text func(key []byte) (string, bool)
	Now  int64 // Unix time in ms; documents that expired earlier are skipped
	// Keys, if it is not nil, limits the search to documents with these keys.
	Keys map[string]bool
	// Each, if not nil, receives every hit as it is found, unsorted. The search then does not store
	// hits.
	Each    func(key []byte, h *Hit)
	Profile bool // collect statistics for [Search.Parts]
	// Snapshot, if not nil, keeps documents visible even if they are updated between steps.
	Snapshot   *Snapshot
	withScores bool          // compute scores even when sorting by a field
	near       *vectorClause // if not nil, sort by this clause's distance instead of By
}

// Hit is a matching document.
type Hit struct {
	Score float64
	Sort  Sort
	id    uint32
}

// Sort is the sort key of a hit. Its There field is false if the document has no sort key.
type Sort struct {
	There  bool
	Number float64
	Text   string
	IsText bool
}

// Search is the execution state of a query.
type Search struct {
	Total        int // matches found so far
	ix           *Index
	q            *Query
	o            Order
	plan         plan
	cursor       uint32
	hits         topHits
	hasTextTerms bool // the query has text terms that contribute to the score
	loadsDocs    bool // each match is loaded from the keyspace, which may be slow
	returned     int  // hits that Next has returned
	epoch        int  // Index.epoch when the search was created
	// The matcher cached by runIterator, valid while Index.changes equals changes.
	matcher matcher
	changes uint64
	// KNN state.
	allowed       []uint64 // bitmap of documents that pass the filter; nil for all
	passed        int
	filtered      bool   // the allowed bitmap is complete
	ranked        bool   // all nearest neighbors have been found
	nearestCursor uint32 // ID at which collectNearest resumes
	nearest       docSet
}

// Search creates a search, which [Search.Step] executes. It covers the documents indexed at the time of
// the first Step.
func (ix *Index) Search(q *Query, o Order) *Search {
	s := &Search{ix: ix, q: q, o: o}
	s.plan = plan{ix: ix, q: q, scorer: o.Scorer.by, profile: o.Profile, scored: o.Count > 0}
	s.hits = topHits{limit: o.Offset + o.Count, o: &s.o}
	s.hasTextTerms, s.epoch = q.root.hasWords(), ix.epoch
	s.loadsDocs = o.Each != nil || o.near == nil && o.By >= 0 && ix.numbers[o.By] == nil
	// If all scores are equal, hits arrive in their final order.
	s.hits.presorted = !s.hasTextTerms && ix.scores == nil && o.By < 0 && o.near == nil && o.Each == nil
	return s
}

func (n *node) hasWords() bool {
	switch n.op {
	case opWord, opPrefix, opSuffix, opInfix, opPattern, opFuzzy, opPhrase:
		return true
	}
	return slices.ContainsFunc(n.children, (*node).hasWords)
}

// Step runs the search until it completes or more returns false, and reports whether it completed. The
// index may change between calls: documents added after the first call are ignored, and deleted
// documents are skipped.
func (s *Search) Step(more func() bool) (done bool) {
	if s.ix.epoch != s.epoch {
		s.Total, s.hits.n, s.hits.heapLen = 0, 0, 0
		return true
	}
	if s.plan.more == nil { // the first call
		s.plan.until = s.o.Snapshot.limit(s.ix)
	}
	s.plan.more = more
	if !s.plan.ensureReady() {
		return s.plan.err != nil
	}
	if s.q.nearest == nil {
		if s.hasTextTerms && s.needsScores() {
			return s.runIterator(more, s.collect)
		}
		return s.runBitmap(more, s.collect)
	}
	if !s.filtered && s.q.root.op != opAll {
		if s.allowed == nil {
			s.allowed = make([]uint64, s.plan.until/64+1)
		}
		if !s.runBitmap(more, func(n uint32, _ matcher) {
			s.allowed[n>>6] |= 1 << (n & 63)
			s.passed++
		}) {
			return false
		}
	}
	s.filtered = true
	return s.stepNearest(more)
}

// runIterator evaluates the query one document at a time, resuming at s.cursor. It passes each match to
// visit with the matcher that can score it.
func (s *Search) runIterator(more func() bool, visit func(n uint32, m matcher)) (done bool) {
	if s.matcher == nil || s.changes != s.ix.changes {
		s.matcher, s.changes = s.plan.open(s.q.root), s.ix.changes
	}
	m, window := s.matcher, s.plan.window()
	for s.cursor < s.plan.until {
		s.cursor = lowerBound(m, s.cursor, s.plan.until)
		until := min(s.cursor+window, s.plan.until)
		for n := m.next(s.cursor, until); n < until; n = m.next(n+1, until) {
			if !s.ix.docs.alive(n) || !s.eligible(n) {
				continue
			}
			if visit(n, m); s.loadsDocs && !more() {
				s.cursor = n + 1
				return s.cursor >= s.plan.until
			}
		}
		if s.cursor = until; !more() {
			break
		}
	}
	return s.cursor >= s.plan.until
}

func (s *Search) eligible(n uint32) bool {
	if s.ix.expiry != nil && s.ix.expiry.get(n) < float64(s.o.Now) {
		return false
	}
	return s.visible(n) && (s.o.Keys == nil || s.o.Keys[string(s.ix.docs.key(n))])
}

// IsKNN reports whether the search is for nearest neighbors. It has no hits until it is nearly finished.
func (s *Search) IsKNN() bool { return s.q.nearest != nil }

// Truncated reports whether a pattern has matched more words than [QueryOptions.MaxExpansions].
func (s *Search) Truncated() bool { return s.plan.truncated }

func (s *Search) needsScores() bool { return s.o.By < 0 || s.o.near != nil || s.o.withScores }

// collect counts a match and keeps it if it ranks among the top hits.
func (s *Search) collect(n uint32, m matcher) {
	s.Total++
	if s.hits.limit == 0 || s.hits.presorted && s.hits.n == s.hits.limit {
		return
	}
	h := Hit{id: n}
	if s.needsScores() {
		sum := 0.0
		if s.hasTextTerms {
			sum = m.score(n)
		}
		h.Score = s.ix.finalScore(s.o.Scorer.by, n, sum, s.hasTextTerms)
	}
	switch {
	case s.o.near != nil:
		h.Sort.Number, h.Sort.There = s.o.near.distances[n]
	case s.o.By < 0:
	case s.ix.numbers[s.o.By] != nil:
		h.Sort.Number = s.ix.numbers[s.o.By].first(n)
		h.Sort.There = !math.IsNaN(h.Sort.Number)
	default:
		h.Sort.IsText = true
		h.Sort.Text, h.Sort.There = s.o.Text(s.ix.docs.key(n))
	}
	if s.o.Each != nil {
		escaped := h // only this copy escapes, so h can stay on the stack
		s.o.Each(s.ix.docs.key(n), &escaped)
		return
	}
	s.hits.offer(h)
}

// Sort heapsorts the hits incrementally until more returns false. It reports whether sorting is
// complete.
func (s *Search) Sort(more func() bool) (done bool) {
	for h := &s.hits; h.heapLen > 0; {
		h.heapLen--
		h.Swap(0, h.heapLen)
		if heap.Fix(h, 0); h.heapLen%64 == 0 && !more() {
			return h.heapLen == 0
		}
	}
	return true
}

// Next returns the next hit and its key, skipping documents that have since been deleted. It reports
// false at the end. Sort must have completed.
func (s *Search) Next() (key []byte, h *Hit, ok bool) {
	for s.ix.epoch == s.epoch && s.o.Offset+s.returned < s.hits.n {
		h = s.hits.at(s.o.Offset + s.returned)
		if s.returned++; s.ix.docs.alive(h.id) {
			return s.ix.docs.key(h.id), h, true
		}
	}
	return nil, nil, false
}

// compare orders hits. Ties are broken by document ID, that is, by time of last update; a descending
// field sort puts the newest first.
func (o *Order) compare(a, b *Hit) int {
	if o.By < 0 && o.near == nil {
		return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.id, b.id))
	}
	if a.Sort.There != b.Sort.There {
		if a.Sort.There {
			return -1
		}
		return 1
	}
	c := 0
	if a.Sort.There {
		c = cmp.Or(cmp.Compare(a.Sort.Number, b.Sort.Number), cmp.Compare(a.Sort.Text, b.Sort.Text))
	}
	if c = cmp.Or(c, cmp.Compare(a.id, b.id)); o.Desc {
		return -c
	}
	return c
}

// topHits collects the top-k hits in a bounded heap whose root is the worst hit. Sort then sorts it in
// place.
type topHits struct {
	paged[Hit]
	limit     int
	o         *Order
	presorted bool // hits arrive in final order, so no heap is needed
	heapLen   int  // hits still in the heap; hits after them are sorted
}

func (h *topHits) Len() int           { return h.heapLen }
func (h *topHits) Less(i, j int) bool { return h.o.compare(h.at(i), h.at(j)) > 0 }
func (h *topHits) Swap(i, j int)      { h.swap(i, j) }
func (h *topHits) Push(any)           { panic("search: Push is not supported; use offer") }
func (h *topHits) Pop() any           { panic("search: Pop is not supported; use Sort") }

func (h *topHits) offer(hit Hit) {
	if h.n == h.limit {
		if top := h.at(0); h.o.compare(&hit, top) < 0 {
			*top = hit
			heap.Fix(h, 0)
		}
		return
	}
	if h.add(hit); !h.presorted {
		h.heapLen++
		heap.Fix(h, h.heapLen-1)
	}
}
