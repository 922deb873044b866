package search

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// Order is what a search returns, and in which order.
type Order struct {
	Offset, Count int
	Scorer        Scorer
	// By is the number of the field to sort by; -1: by score. Numbers are the index's own; Text
	// returns the value of any other field of a document, and false if it has none.
	By   int
	Desc bool
	Text func(key []byte) (string, bool)
	Now  int64 // Unix ms: what expired before is not found
	// Keys, if it is not nil, limits the search to documents with these keys.
	Keys map[string]bool
	// Each, if it is not nil, gets the hits in place of Hits, in no order that a client asked for.
	Each    func(key []byte, h *Hit)
	Profile bool // for [Search.Parts]
	// Snapshot, if it is not nil, keeps documents visible that are updated between the steps.
	Snapshot   *Snapshot
	withScores bool  // hits have scores although they are sorted by a field
	near       *near // to sort by its distance; nil: by By
}

// Hit is a document that was found.
type Hit struct {
	Score  float64
	Sort   Sort
	number uint32
}

// Sort is what a hit is sorted by.
type Sort struct {
	There  bool
	Number float64
	Text   string
	IsText bool
}

// Search is a query that is being answered.
type Search struct {
	Total int // found so far
	ix    *Index
	q     *Query
	o     Order
	plan  plan
	at    uint32
	hits  hits
	words bool // the score depends on the document
	reads bool // each match is read, which may take long
	given int  // hits that Next has returned
	epoch int  // Index.closed when it began
	// The matcher of walk, which is valid while Index.changes stays the same.
	walker  matcher
	changes uint64
	// Of a search for the nearest:
	allowed  []uint64 // documents that pass the filter; nil: all
	passed   int
	filtered bool   // allowed has all that pass
	ranked   bool   // nearest is complete
	measured uint32 // up to which document nearest has been followed
	nearest  marks
}

// Search returns what answers a query: [Search.Step] does it, with the documents that are there when it is
// called first.
func (ix *Index) Search(q *Query, o Order) *Search {
	s := &Search{ix: ix, q: q, o: o}
	s.plan = plan{ix: ix, q: q, by: o.Scorer.by, profile: o.Profile, scored: o.Count > 0}
	s.hits = hits{keep: o.Offset + o.Count, o: &s.o}
	s.words, s.epoch = q.root.hasWords(), ix.closed
	s.reads = o.Each != nil || o.near == nil && o.By >= 0 && ix.numbers[o.By] == nil
	// All scores are the same, so those that come first stay first.
	s.hits.alike = !s.words && ix.scores == nil && o.By < 0 && o.near == nil && o.Each == nil
	return s
}

func (n *node) hasWords() bool {
	switch n.op {
	case opWord, opPrefix, opSuffix, opInfix, opPattern, opFuzzy, opPhrase:
		return true
	}
	return slices.ContainsFunc(n.kids, (*node).hasWords)
}

// Step goes on until the answer is complete (true), or more, which is asked now and then, returns
// false. The index may change between two calls: documents that came after the first are not found,
// and those that have gone are not counted.
func (s *Search) Step(more func() bool) (done bool) {
	if s.ix.closed != s.epoch {
		s.Total, s.hits.n, s.hits.left = 0, 0, 0
		return true
	}
	if s.plan.more == nil { // the first call
		s.plan.until = s.o.Snapshot.limit(s.ix)
	}
	s.plan.more = more
	if !s.plan.ready() {
		return s.plan.err != nil
	}
	if s.q.nearest == nil {
		if s.words && s.scores() {
			return s.walk(more, s.take)
		}
		return s.sift(more, s.take)
	}
	if !s.filtered && s.q.root.op != opAll {
		if s.allowed == nil {
			s.allowed = make([]uint64, s.plan.until/64+1)
		}
		if !s.sift(more, func(n uint32, _ matcher) {
			s.allowed[n>>6] |= 1 << (n & 63)
			s.passed++
		}) {
			return false
		}
	}
	s.filtered = true
	return s.stepNearest(more)
}

// walk visits the matches from where it stopped the last time, with what gives them their scores.
func (s *Search) walk(more func() bool, visit func(n uint32, m matcher)) (done bool) {
	if s.walker == nil || s.changes != s.ix.changes {
		s.walker, s.changes = s.plan.open(s.q.root), s.ix.changes
	}
	m, window := s.walker, s.plan.window()
	for s.at < s.plan.until {
		s.at = earliest(m, s.at, s.plan.until)
		until := min(s.at+window, s.plan.until)
		for n := m.next(s.at, until); n < until; n = m.next(n+1, until) {
			if !s.ix.docs.alive(n) || !s.wanted(n) {
				continue
			}
			if visit(n, m); s.reads && !more() {
				s.at = n + 1
				return s.at >= s.plan.until
			}
		}
		if s.at = until; !more() {
			break
		}
	}
	return s.at >= s.plan.until
}

func (s *Search) wanted(n uint32) bool {
	if s.ix.expiry != nil && s.ix.expiry.get(n) < float64(s.o.Now) {
		return false
	}
	return s.visible(n) && (s.o.Keys == nil || s.o.Keys[string(s.ix.docs.key(n))])
}

// IsKNN reports whether the search is for nearest neighbors. It has no hits until it is nearly finished.
func (s *Search) IsKNN() bool { return s.q.nearest != nil }

// Truncated reports whether a pattern has matched more words than [QueryOptions.MaxExpansions].
func (s *Search) Truncated() bool { return s.plan.truncated }

// scores reports whether hits need their scores.
func (s *Search) scores() bool { return s.o.By < 0 || s.o.near != nil || s.o.withScores }

// take counts a match, and keeps it if it is one of the first.
func (s *Search) take(n uint32, m matcher) {
	s.Total++
	if s.hits.keep == 0 || s.hits.alike && s.hits.n == s.hits.keep {
		return
	}
	h := Hit{number: n}
	if s.scores() {
		sum := 0.0
		if s.words {
			sum = m.score(n)
		}
		h.Score = s.ix.finish(s.o.Scorer.by, n, sum, s.words)
	}
	switch {
	case s.o.near != nil:
		h.Sort.Number, h.Sort.There = s.o.near.found[n]
	case s.o.By < 0:
	case s.ix.numbers[s.o.By] != nil:
		h.Sort.Number = s.ix.numbers[s.o.By].first(n)
		h.Sort.There = !math.IsNaN(h.Sort.Number)
	default:
		h.Sort.IsText = true
		h.Sort.Text, h.Sort.There = s.o.Text(s.ix.docs.key(n))
	}
	if s.o.Each != nil {
		own := h // a copy for the heap, so that h can stay on the stack
		s.o.Each(s.ix.docs.key(n), &own)
		return
	}
	s.hits.offer(h)
}

// Sort puts the hits in order, until more, which is asked now and then, returns false.
func (s *Search) Sort(more func() bool) (done bool) {
	for h := &s.hits; h.left > 0; {
		h.left--
		h.Swap(0, h.left)
		if heap.Fix(h, 0); h.left%64 == 0 && !more() {
			return h.left == 0
		}
	}
	return true
}

// Next returns the next hit in order with its key, and leaves out what is gone by now; false at the end.
// The hits must have been sorted.
func (s *Search) Next() (key []byte, h *Hit, ok bool) {
	for s.ix.closed == s.epoch && s.o.Offset+s.given < s.hits.n {
		h = s.hits.at(s.o.Offset + s.given)
		if s.given++; s.ix.docs.alive(h.number) {
			return s.ix.docs.key(h.number), h, true
		}
	}
	return nil, nil, false
}

// compare orders hits. Equal ones come in the order of their last change, with a descending field
// the latest first.
func (o *Order) compare(a, b *Hit) int {
	if o.By < 0 && o.near == nil {
		return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.number, b.number))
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
	if c = cmp.Or(c, cmp.Compare(a.number, b.number)); o.Desc {
		return -c
	}
	return c
}

// hits are the first of all that were offered: a heap with the last on top, from which Sort takes them.
type hits struct {
	paged[Hit]
	keep  int
	o     *Order
	alike bool // they come in order
	left  int  // in the heap; those behind are in order
}

func (h *hits) Len() int           { return h.left }
func (h *hits) Less(i, j int) bool { return h.o.compare(h.at(i), h.at(j)) > 0 }
func (h *hits) Swap(i, j int)      { h.swap(i, j) }
func (h *hits) Push(any)           { panic("search: hits are offered") }
func (h *hits) Pop() any           { panic("search: Sort takes hits") }

func (h *hits) offer(one Hit) {
	if h.n == h.keep {
		if top := h.at(0); h.o.compare(&one, top) < 0 {
			*top = one
			heap.Fix(h, 0)
		}
		return
	}
	if h.add(one); !h.alike {
		h.left++
		heap.Fix(h, h.left-1)
	}
}
