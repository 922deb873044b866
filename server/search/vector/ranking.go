package vector

import (
	"math"
	"math/bits"
)

// ranked is an owner with its distance, as an integer of the same order. NaN is last.
type ranked struct {
	key   uint64
	owner uint32
}

func rankAt(distance float64, owner uint32) ranked {
	if distance != distance {
		return ranked{math.MaxUint64, owner}
	}
	b := math.Float64bits(distance)
	return ranked{b ^ (uint64(int64(b)>>63) | 1<<63), owner}
}

func (r ranked) distance() float64 {
	return math.Float64frombits(r.key ^ (uint64(int64(^r.key)>>63) | 1<<63))
}

// before returns 1 if r is nearer than o, else 0. Equal distances are in the order of the owners.
func (r ranked) before(o ranked) int {
	_, borrow := bits.Sub64(uint64(r.owner), uint64(o.owner), 0)
	_, borrow = bits.Sub64(r.key, o.key, borrow)
	return int(borrow)
}

// ranking keeps the nearest owners of those that are offered.
type ranking struct {
	limit int
	heap  []ranked // the farthest first
	// keys has the current key of each owner in the heap. Other entries are outdated, and the first
	// never is. It is nil while no owner can be offered twice.
	keys map[uint32]uint64
	// bound is the largest distance that can still enter, rounded; +Inf until the ranking is full.
	bound float32
}

func (r *ranking) reset(limit int) {
	*r = ranking{limit: limit, heap: r.heap[:0], bound: float32(math.Inf(1))}
}

// allowRepeats prepares for owners that are offered more than once: the nearest offer counts.
func (r *ranking) allowRepeats() {
	if r.keys == nil {
		r.keys = make(map[uint32]uint64, len(r.heap))
		for _, e := range r.heap {
			r.keys[e.owner] = e.key
		}
	}
}

func (r *ranking) len() int {
	if r.keys != nil {
		return len(r.keys)
	}
	return len(r.heap)
}

func (r *ranking) offer(e ranked) {
	full := r.len() == r.limit
	switch {
	case full && e.before(r.heap[0]) == 0:
		return
	case r.keys != nil:
		if was, there := r.keys[e.owner]; there && was <= e.key {
			return
		}
		r.keys[e.owner] = e.key
		r.push(e)
		if r.dropOutdated(); len(r.keys) > r.limit {
			r.pop()
		}
	case full:
		r.sink(e)
	default:
		r.push(e)
	}
	if r.len() == r.limit {
		r.bound = float32(r.heap[0].distance())
	}
}

// pop removes the farthest owner.
func (r *ranking) pop() ranked {
	first := r.heap[0]
	r.dropFirst()
	if r.keys != nil {
		delete(r.keys, first.owner)
		r.dropOutdated()
	}
	return first
}

func (r *ranking) dropOutdated() {
	for len(r.heap) > 0 {
		if key, there := r.keys[r.heap[0].owner]; there && key == r.heap[0].key {
			return
		}
		r.dropFirst()
	}
}

func (r *ranking) dropFirst() {
	last := r.heap[len(r.heap)-1]
	if r.heap = r.heap[:len(r.heap)-1]; len(r.heap) > 0 {
		r.sink(last)
	}
}

func (r *ranking) push(e ranked) {
	r.heap = append(r.heap, e)
	h, i := r.heap, len(r.heap)-1
	for ; i > 0 && h[(i-1)/2].before(e) == 1; i = (i - 1) / 2 {
		h[i] = h[(i-1)/2]
	}
	h[i] = e
}

// sink replaces the first entry with e.
func (r *ranking) sink(e ranked) {
	h, i := r.heap, 0
	for down := 1; down < len(h); down = 2*i + 1 {
		if down+1 < len(h) {
			down += h[down].before(h[down+1])
		}
		if e.before(h[down]) == 0 {
			break
		}
		h[i], i = h[down], down
	}
	h[i] = e
}
