package search

import "container/heap"

// candidate is a hit of one of the searches of FT.HYBRID, with its score or its distance.
type candidate struct {
	key   string
	value float64
	row   []Cell // nil: not read yet
}

// joinStep is the first step of FT.HYBRID. It makes rows of what the searches have found.
type joinStep struct {
	fusion
	collected int // searches
}

func (s *joinStep) push(row []Cell) ([]Cell, bool) { return row, true }

func (s *joinStep) end(more func() bool) (rows paged[[]Cell], done bool) {
	for ; s.collected < len(s.lists); s.collected++ {
		i, found := s.collected, s.h.searches[s.collected]
		if !found.Sort(more) {
			return rows, false
		}
		for key, hit, ok := found.Next(); ok; key, hit, ok = found.Next() {
			c := candidate{key: string(key), value: [2]float64{hit.Score, hit.Sort.Number}[i]}
			if s.h.export != nil {
				s.h.export(i, c)
			} else {
				s.lists[i] = append(s.lists[i], c)
			}
			if !more() {
				return rows, false
			}
		}
	}
	return rows, s.fuse(more, 1)
}

// fusion combines the hits of both searches.
type fusion struct {
	h     *Hybrid
	lists [2][]candidate // the best first
	rank  [2]int         // how many of each have been scored
	byKey map[string]*joined
	all   []*joined // in the order in which they were met
	best  bestFirst
	taken int // of all, into best
}

// joined is a document that one of the searches has found, or both.
type joined struct {
	candidate
	order  int
	scores [3]float64 // as in Hybrid.names
	found  [3]bool
}

// fuse sends the rows to a step, the best first, until more returns false.
func (f *fusion) fuse(more func() bool, step int) (done bool) {
	for i := range f.lists {
		for f.rank[i] < len(f.lists[i]) {
			if f.score(i); !more() {
				return false
			}
		}
	}
	for f.h.Found = len(f.all); f.taken < len(f.all); {
		heap.Push(&f.best, f.all[f.taken])
		if f.taken++; f.taken%64 == 0 && !more() {
			return false
		}
	}
	for len(f.best) > 0 {
		if f.h.push(step, f.h.joinedRow(heap.Pop(&f.best).(*joined))); !more() {
			return false
		}
	}
	return true
}

// score adds the next hit of search i to the score of its document.
func (f *fusion) score(i int) {
	h, hit := f.h, f.lists[i][f.rank[i]]
	one := f.byKey[hit.key]
	if one == nil {
		if f.byKey == nil {
			f.byKey = map[string]*joined{}
		}
		one = &joined{candidate: hit, order: len(f.all), found: [3]bool{2: true}}
		f.byKey[one.key], f.all = one, append(f.all, one)
	}
	score, weight := hit.value, h.alpha
	if i == 1 {
		score, weight = h.likeness(hit.value), h.beta
	}
	one.scores[i], one.found[i] = score, true
	if f.rank[i]++; h.linear {
		one.scores[2] += weight * score
	} else {
		one.scores[2] += 1 / (h.constant + float64(f.rank[i]))
	}
}

func (h *Hybrid) joinedRow(one *joined) []Cell {
	row := one.row
	if row == nil {
		row = h.rowOf([]byte(one.key))
	}
	for i, name := range h.names {
		if name != "" && one.found[i] {
			row = h.putComputed(row, name, one.scores[i])
		}
	}
	return row
}

// bestFirst is a heap of documents by their combined score.
type bestFirst []*joined

func (b bestFirst) Len() int      { return len(b) }
func (b bestFirst) Swap(i, j int) { b[i], b[j] = b[j], b[i] }
func (b *bestFirst) Push(one any) { *b = append(*b, one.(*joined)) }

func (b bestFirst) Less(i, j int) bool {
	x, y := b[i].scores[2], b[j].scores[2]
	return x > y || x == y && b[i].order < b[j].order
}

func (b *bestFirst) Pop() any {
	last := (*b)[len(*b)-1]
	*b = (*b)[:len(*b)-1]
	return last
}
