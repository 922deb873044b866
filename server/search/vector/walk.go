package vector

import "slices"

// work is memory that searches reuse.
type work struct {
	seen    []uint64 // a bit for each place
	visited []uint32 // those whose bit is set
	places  []uint32 // the argument of distances
	far     []float32
	rows    []*byte
	next    heap
	best    heap // the farthest first: its members are inverted
	found   []near
	row     []byte
	chosen  []near
	linked  []near
	beam    ranking
	results ranking
	left    int // of what a change may cost
	looked  int // how many places the last walk has looked at
}

func (w *work) bytes() int64 {
	return int64(cap(w.seen)+cap(w.next)+cap(w.best)+cap(w.found)+cap(w.chosen)+cap(w.linked)+cap(w.rows))*8 +
		int64(cap(w.visited)+cap(w.places)+cap(w.far))*4 + int64(cap(w.beam.heap)+cap(w.results.heap))*16 + int64(cap(w.row))
}

func (d *Dense) lend() *work {
	if d.work == nil {
		d.work = new(work)
	}
	return d.work
}

// query returns a vector as a row.
func (d *Dense) query(vector []byte) []byte {
	w := d.lend()
	w.row = slices.Grow(w.row[:0], d.width)[:d.width]
	d.put(w.row, vector)
	return w.row
}

// reserve makes room to mark n places as seen.
func (w *work) reserve(n int) {
	if words := (n + 63) / 64; len(w.seen) < words {
		w.seen = append(w.seen, make([]uint64, words+words/4-len(w.seen))...)
	}
}

func (w *work) see(p uint32) (isNew bool) {
	word, bit := &w.seen[p/64], uint64(1)<<(p%64)
	if *word&bit != 0 {
		return false
	}
	*word |= bit
	w.visited = append(w.visited, p)
	return true
}

func (w *work) forget() {
	if len(w.seen) < 8*len(w.visited) {
		clear(w.seen)
	} else {
		for _, p := range w.visited {
			w.seen[p/64] = 0
		}
	}
	w.visited = w.visited[:0]
}

// descend searches the layers above floor greedily, and returns the nearest place that it finds.
func (d *Dense) descend(w *work, row []byte, floor int) near {
	w.reserve(d.n)
	w.see(d.entry)
	best := nearAt(d.distances(w, row, w.visited)[0], d.entry)
	for layer := d.top; layer > floor; {
		at := best
		fresh := d.unseen(w, at.place(), layer) // a place that was seen is no nearer than best
		for i, far := range d.distances(w, row, fresh) {
			best = min(best, nearAt(far, fresh[i]))
		}
		if best == at {
			layer--
		}
	}
	w.forget()
	return best
}

// walk returns the candidates for links in a layer, ef at most, the nearest first; they are valid
// until the next walk. It begins at some places, and stops once it has looked at most others.
func (d *Dense) walk(row []byte, from []near, layer, ef, most int) []near {
	w := d.work
	w.next, w.best = w.next[:0], w.best[:0]
	for _, n := range from {
		if w.see(n.place()) {
			w.keep(n, ef)
		}
	}
	for len(w.next) > 0 && len(w.visited) < most {
		at := w.next.pop()
		if len(w.best) == ef && at > ^w.best[0] {
			break
		}
		fresh := d.unseen(w, at.place(), layer)
		for i, far := range d.distances(w, row, fresh) {
			if n := nearAt(far, fresh[i]); len(w.best) < ef || n < ^w.best[0] {
				w.keep(n, ef)
			}
		}
	}
	w.looked = len(w.visited)
	w.forget()
	return w.sorted()
}

// keep makes a place a candidate, and one of the best ef if it is near enough.
func (w *work) keep(n near, ef int) {
	w.next.push(n)
	if len(w.best) < ef {
		w.best.push(^n)
	} else if n < ^w.best[0] {
		w.best.sink(^n)
	}
}

// sorted takes the best out of their heap.
func (w *work) sorted() []near {
	w.found = slices.Grow(w.found[:0], len(w.best))[:len(w.best)]
	for i := len(w.found) - 1; i >= 0; i-- {
		w.found[i] = ^w.best.pop()
	}
	return w.found
}
