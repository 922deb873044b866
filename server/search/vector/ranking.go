package vector

import (
	"math"
	"math/bits"
)

// ranked is a result's ID (see Request.Owner) and its distance, encoded as an order-preserving integer.
// NaN sorts last.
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

// before returns 1 if r is nearer than o, and 0 otherwise. Ties are broken by owner ID.
func (r ranked) before(o ranked) int {
	_, borrow := bits.Sub64(uint64(r.owner), uint64(o.owner), 0)
	_, borrow = bits.Sub64(r.key, o.key, borrow)
	return int(borrow)
}

// ranking is a bounded top-k heap of the nearest results.
type ranking struct {
	limit int
	heap  []ranked // max-heap by distance
	// keys maps each result ID (owner) to its current encoded distance. Heap entries with another
	// distance are stale and are deleted lazily; the root is never stale. keys is nil while IDs cannot
	// repeat.
	keys map[uint32]uint64
	// bound is the largest distance that can still be admitted, rounded to float32. It is +Inf until
	// the ranking is full.
	bound float32
}

func (r *ranking) reset(limit int) {
	*r = ranking{limit: limit, heap: r.heap[:0], bound: float32(math.Inf(1))}
}

// allowRepeats lets a result ID be offered more than once, keeping only its smallest distance.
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
		if prev, ok := r.keys[e.owner]; ok && prev <= e.key {
			return
		}
		r.keys[e.owner] = e.key
		r.push(e)
		if r.dropOutdated(); len(r.keys) > r.limit {
			r.pop()
		}
	case full:
		r.replaceTop(e)
	default:
		r.push(e)
	}
	if r.len() == r.limit {
		r.bound = float32(r.heap[0].distance())
	}
}

// pop removes and returns the farthest result.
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
		if key, ok := r.keys[r.heap[0].owner]; ok && key == r.heap[0].key {
			return
		}
		r.dropFirst()
	}
}

func (r *ranking) dropFirst() {
	last := r.heap[len(r.heap)-1]
	if r.heap = r.heap[:len(r.heap)-1]; len(r.heap) > 0 {
		r.replaceTop(last)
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

// replaceTop replaces the root with e and sifts it down.
func (r *ranking) replaceTop(e ranked) {
	h, i := r.heap, 0
	for child := 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) {
			child += h[child].before(h[child+1])
		}
		if e.before(h[child]) == 0 {
			break
		}
		h[i], i = h[child], child
	}
	h[i] = e
}
