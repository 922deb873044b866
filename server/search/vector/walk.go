package vector

import "slices"

// work is memory that searches use again.
type work struct {
	seen    []uint64 // a bit for each place
	visited []uint32 // those whose bit is set
	fresh   []uint32 // those to be looked at next
	next    heap
	best    heap // the farthest first: its members are inverted
	found   []near
	row     []byte
	chosen  []near
	linked  []near
	left    int // of what a change may cost
	looked  int // how many places the last walk has looked at
}

func (w *work) bytes() int64 {
	return int64(cap(w.seen)+cap(w.next)+cap(w.best)+cap(w.found)+cap(w.chosen)+cap(w.linked))*8 + int64(cap(w.visited)+cap(w.fresh))*4 + int64(cap(w.row))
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
	for _, p := range w.visited {
		w.seen[p/64] = 0
	}
	w.visited = w.visited[:0]
}

// descend goes from a place in one layer to the nearest it finds there, step by step.
func (d *Dense) descend(row []byte, from near, layer int) near {
	for {
		at := from
		for _, l := range linked(d.links(at.place(), layer)) {
			from = min(from, nearAt(d.distance(row, d.bytes.at(l-1)), l-1))
		}
		if from == at {
			return at
		}
	}
}

// ahead is how many rows before its turn a row is got from memory.
const ahead = 2

// walk returns the nearest places in a layer, ef at most, the nearest first; they are valid
// until the next walk. It begins at some places, and looks at most at others. Those that allow
// refuses are followed, but not returned.
func (d *Dense) walk(row []byte, from []near, layer, ef, most int, allow func(p uint32) bool) []near {
	w := d.lend()
	if words := (d.n + 63) / 64; len(w.seen) < words {
		w.seen = make([]uint64, words+words/4)
	}
	w.next, w.best = w.next[:0], w.best[:0]
	for _, n := range from {
		if w.see(n.place()) {
			w.next.push(n)
			w.keep(n, ef, allow)
		}
	}
	for len(w.next) > 0 && len(w.visited) < most {
		at := w.next.pop()
		if len(w.best) == ef && at > ^w.best[0] {
			break
		}
		w.fresh = w.fresh[:0]
		for _, l := range linked(d.links(at.place(), layer)) {
			if w.see(l - 1) {
				w.fresh = append(w.fresh, l-1)
			}
		}
		for i, p := range w.fresh {
			if i+ahead < len(w.fresh) {
				prefetch(d.bytes.at(w.fresh[i+ahead]))
			}
			n := nearAt(d.distance(row, d.bytes.at(p)), p)
			if len(w.best) < ef || n < ^w.best[0] {
				w.next.push(n)
				w.keep(n, ef, allow)
			}
		}
	}
	w.looked = len(w.visited)
	w.forget()
	return w.sorted()
}

// keep takes a place into the best ef, if it is allowed.
func (w *work) keep(n near, ef int, allow func(p uint32) bool) {
	if allow != nil && !allow(n.place()) {
		return
	}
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

// scan is walk over all vectors.
func (d *Dense) scan(row []byte, k int, allow func(p uint32) bool) []near {
	w := d.lend()
	w.best = w.best[:0]
	for p := range uint32(d.n) {
		if allow == nil || allow(p) {
			w.keep(nearAt(d.distance(row, d.bytes.at(p)), p), k, nil)
		}
	}
	return w.sorted()
}
