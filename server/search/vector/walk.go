package vector

import "slices"

// scratch holds buffers that searches reuse.
type scratch struct {
	seen        []uint64 // bitmap of visited slots
	visited     []uint32 // slots whose bit is set in seen
	slots       []uint32 // input buffer for distances
	dists       []float32
	rows        []*byte
	next        heap
	best        heap // entries are bitwise complemented to form a max-heap
	found       []candidate
	row         []byte
	chosen      []candidate
	linked      []candidate
	beam        ranking
	results     ranking
	budget      int // remaining work budget of the current update
	lastVisited int // nodes visited by the last searchLayer
}

func (w *scratch) bytes() int64 {
	return int64(cap(w.seen)+cap(w.next)+cap(w.best)+cap(w.found)+cap(w.chosen)+cap(w.linked)+cap(w.rows))*8 +
		int64(cap(w.visited)+cap(w.slots)+cap(w.dists))*4 + int64(cap(w.beam.heap)+cap(w.results.heap))*16 + int64(cap(w.row))
}

func (d *Dense) getScratch() *scratch {
	if d.scratch == nil {
		d.scratch = new(scratch)
	}
	return d.scratch
}

// query converts vector to the stored row format in a scratch buffer.
func (d *Dense) query(vector []byte) []byte {
	w := d.getScratch()
	w.row = slices.Grow(w.row[:0], d.width)[:d.width]
	d.encode(w.row, vector)
	return w.row
}

// reserve grows the visited bitmap to cover n slots.
func (w *scratch) reserve(n int) {
	if words := (n + 63) / 64; len(w.seen) < words {
		w.seen = append(w.seen, make([]uint64, words+words/4-len(w.seen))...)
	}
}

func (w *scratch) markVisited(p uint32) (isNew bool) {
	word, bit := &w.seen[p/64], uint64(1)<<(p%64)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	w.visited = append(w.visited, p)
	return true
}

func (w *scratch) clearVisited() {
	if len(w.seen) < 8*len(w.visited) {
		clear(w.seen)
	} else {
		for _, p := range w.visited {
			w.seen[p/64] = 0
		}
	}
	w.visited = w.visited[:0]
}

// descend greedily searches the layers above floor and returns the nearest node found.
func (d *Dense) descend(w *scratch, row []byte, floor int) candidate {
	w.reserve(d.n)
	w.markVisited(d.entry)
	best := makeCandidate(d.distances(w, row, w.visited)[0], d.entry)
	for layer := d.top; layer > floor; {
		at := best
		fresh := d.visitNeighbors(w, at.slot(), layer) // visited nodes cannot be nearer than best
		for i, dist := range d.distances(w, row, fresh) {
			best = min(best, makeCandidate(dist, fresh[i]))
		}
		if best == at {
			layer--
		}
	}
	w.clearVisited()
	return best
}

// searchLayer runs a beam search in one layer from the given entry points, stopping after maxVisits
// nodes. It returns up to ef candidates, nearest first, valid until the next call.
func (d *Dense) searchLayer(row []byte, from []candidate, layer, ef, maxVisits int) []candidate {
	w := d.scratch
	w.next, w.best = w.next[:0], w.best[:0]
	for _, n := range from {
		if w.markVisited(n.slot()) {
			w.addCandidate(n, ef)
		}
	}
	for len(w.next) > 0 && len(w.visited) < maxVisits {
		at := w.next.pop()
		if len(w.best) == ef && at > ^w.best[0] {
			break
		}
		fresh := d.visitNeighbors(w, at.slot(), layer)
		for i, dist := range d.distances(w, row, fresh) {
			if n := makeCandidate(dist, fresh[i]); len(w.best) < ef || n < ^w.best[0] {
				w.addCandidate(n, ef)
			}
		}
	}
	w.lastVisited = len(w.visited)
	w.clearVisited()
	return w.sorted()
}

// addCandidate queues n for expansion, and adds it to the best ef results if it qualifies.
func (w *scratch) addCandidate(n candidate, ef int) {
	w.next.push(n)
	if len(w.best) < ef {
		w.best.push(^n)
	} else if n < ^w.best[0] {
		w.best.replaceTop(^n)
	}
}

// sorted drains w.best into a slice, nearest first.
func (w *scratch) sorted() []candidate {
	w.found = slices.Grow(w.found[:0], len(w.best))[:len(w.best)]
	for i := len(w.found) - 1; i >= 0; i-- {
		w.found[i] = ^w.best.pop()
	}
	return w.found
}
