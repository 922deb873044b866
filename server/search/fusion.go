package search

import "container/heap"

// candidate is a hit from the text or vector search of FT.HYBRID, with its score or distance.
type candidate struct {
	key   string
	value float64
	row   []Cell // nil until loaded
}

// joinStep is the first pipeline step of FT.HYBRID. It fuses the results of both searches into rows.
type joinStep struct {
	fusion
	collected int // number of searches whose hits have been collected
}

func (s *joinStep) push(row []Cell) ([]Cell, bool) { return row, true }

func (s *joinStep) flush(more func() bool) (rows paged[[]Cell], done bool) {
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
	h      *Hybrid
	lists  [2][]candidate // text and vector hits, best first
	rank   [2]int         // hits scored so far in each list
	byKey  map[string]*fusedHit
	all    []*fusedHit // in order of first appearance
	best   fusedHeap
	pushed int // number of hits pushed onto the heap so far
}

// fusedHit is a document found by one or both searches.
type fusedHit struct {
	candidate
	order  int
	scores [3]float64 // indexed like Hybrid.scoreNames
	found  [3]bool
}

// fuse pushes rows to the given pipeline step in descending order of combined score. It returns false
// if the time slice ended first.
func (f *fusion) fuse(more func() bool, step int) (done bool) {
	for i := range f.lists {
		for f.rank[i] < len(f.lists[i]) {
			if f.score(i); !more() {
				return false
			}
		}
	}
	for f.h.Found = len(f.all); f.pushed < len(f.all); {
		heap.Push(&f.best, f.all[f.pushed])
		if f.pushed++; f.pushed%64 == 0 && !more() {
			return false
		}
	}
	for len(f.best) > 0 {
		if f.h.push(step, f.h.fusedRow(heap.Pop(&f.best).(*fusedHit))); !more() {
			return false
		}
	}
	return true
}

// score adds the next hit of search i to the score of its document.
func (f *fusion) score(i int) {
	h, hit := f.h, f.lists[i][f.rank[i]]
	doc := f.byKey[hit.key]
	if doc == nil {
		if f.byKey == nil {
			f.byKey = map[string]*fusedHit{}
		}
		doc = &fusedHit{candidate: hit, order: len(f.all), found: [3]bool{2: true}}
		f.byKey[doc.key], f.all = doc, append(f.all, doc)
	}
	score, weight := hit.value, h.alpha
	if i == 1 {
		score, weight = h.similarity(hit.value), h.beta
	}
	doc.scores[i], doc.found[i] = score, true
	if f.rank[i]++; h.linear {
		doc.scores[2] += weight * score
	} else {
		doc.scores[2] += 1 / (h.constant + float64(f.rank[i]))
	}
}

func (h *Hybrid) fusedRow(doc *fusedHit) []Cell {
	row := doc.row
	if row == nil {
		row = h.loadRow([]byte(doc.key))
	}
	for i, name := range h.scoreNames {
		if name != "" && doc.found[i] {
			row = h.putComputed(row, name, doc.scores[i])
		}
	}
	return row
}

// fusedHeap is a max-heap ordered by combined score.
type fusedHeap []*fusedHit

func (b fusedHeap) Len() int      { return len(b) }
func (b fusedHeap) Swap(i, j int) { b[i], b[j] = b[j], b[i] }
func (b *fusedHeap) Push(doc any) { *b = append(*b, doc.(*fusedHit)) }

func (b fusedHeap) Less(i, j int) bool {
	x, y := b[i].scores[2], b[j].scores[2]
	return x > y || x == y && b[i].order < b[j].order
}

func (b *fusedHeap) Pop() any {
	last := (*b)[len(*b)-1]
	*b = (*b)[:len(*b)-1]
	return last
}
