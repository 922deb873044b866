package vector

import (
	"math/bits"
	"slices"
)

// Index stores vectors by caller-assigned IDs, which need not be contiguous.
type Index struct {
	d *Dense
	// slots maps IDs to slots, and ids is the inverse mapping.
	slots map[uint32]uint32
	ids   pages[uint32]
	saved *savedGraph // graph being restored, or nil
}

// New returns an empty index.
func New(o Options) (*Index, error) {
	d, err := NewDense(o)
	if err != nil {
		return nil, err
	}
	return &Index{d: d, slots: map[uint32]uint32{}, ids: newPages[uint32](1, linkPage/4)}, nil
}

// Options returns the index's options with defaults filled in.
func (x *Index) Options() Options { return x.d.Options }

// Size returns the size of an input vector in bytes.
func (x *Index) Size() int { return x.d.Dim * x.d.Type.Size() }

// Len returns the number of vectors.
func (x *Index) Len() int { return x.d.n }

// Has reports whether id is in the index.
func (x *Index) Has(id uint32) bool {
	_, ok := x.slots[id]
	return ok
}

// Set inserts or replaces the vector for id. It must have Size bytes.
func (x *Index) Set(id uint32, vector []byte) {
	x.Add(id, vector)
	x.Link(func() bool { return true })
}

// Add is like Set, but defers graph insertion to [Index.Link]. Until then, searches compare the vector
// by brute force.
func (x *Index) Add(id uint32, vector []byte) {
	x.Delete(id)
	x.ids.resize(x.d.n + 1)
	x.assign(uint32(x.d.n), id)
	if x.d.store(vector); x.d.Flat {
		x.d.addNode(0)
	}
}

func (x *Index) assign(p, id uint32) { x.ids.mutable(p)[0], x.slots[id] = id, p }

// Unlinked returns how many vectors are not in the graph yet.
func (x *Index) Unlinked() int { return x.d.n - x.d.linked }

// Link inserts pending vectors into the graph until more, which is called after each, returns false. It
// reports whether all are inserted.
func (x *Index) Link(more func() bool) (done bool) {
	for spent := 0; x.saved != nil; {
		if spent += x.restore(); spent >= yieldBytes {
			if spent = 0; !more() {
				return false
			}
		}
	}
	for x.Unlinked() > 0 {
		// Promote only 1 in 16 vectors to each higher layer, which shortens the descent.
		x.d.linkNext(LayerOf(uint64(*x.ids.first(uint32(x.d.linked))))/2, 0)
		if !more() {
			break
		}
	}
	return x.Unlinked() == 0
}

// swap exchanges the slots of two vectors that are not in the graph yet.
func (x *Index) swap(p, q uint32) {
	d := x.d
	row, a, b := slices.Clone(d.bytes.at(p)), *x.ids.first(p), *x.ids.first(q)
	copy(d.bytes.mutable(p), d.bytes.at(q))
	copy(d.bytes.mutable(q), row)
	x.assign(p, b)
	x.assign(q, a)
	d.changes++
	d.swaps++
}

// Delete removes the vector for id and reports whether it existed.
func (x *Index) Delete(id uint32) bool {
	p, ok := x.slots[id]
	if !ok {
		return false
	}
	delete(x.slots, id)
	x.d.remove(p, func(from, to uint32) { x.assign(to, *x.ids.first(from)) })
	x.ids.resize(x.d.n)
	return true
}

// Match is a search result.
type Match struct {
	ID       uint32
	Distance float64
}

// Nearest returns the k nearest neighbors of query, nearest first, filtered by allow if it is not nil.
// ef is the candidate list size (at least k); larger values improve recall.
func (x *Index) Nearest(query []byte, k, ef int, allow func(id uint32) bool) []Match {
	if k = min(k, x.Len()); k <= 0 {
		return nil
	}
	return x.Search(query, Request{K: k, EF: ef, Owner: ownerIf(allow)}).matches()
}

// Within scans all vectors and returns those within radius of query, nearest first, filtered by allow
// if it is not nil.
func (x *Index) Within(query []byte, radius float64, allow func(id uint32) bool) []Match {
	return x.Search(query, Request{Radius: radius, Exact: true, Owner: ownerIf(allow)}).matches()
}

// Distance returns the distance from query to the vector for id, and reports whether id exists.
func (x *Index) Distance(query []byte, id uint32) (float64, bool) {
	p, ok := x.slots[id]
	if !ok {
		return 0, false
	}
	return x.d.distanceTo(x.d.query(query), p), true
}

// Memory returns the size of the index in bytes.
func (x *Index) Memory() int64 {
	const mapEntryBytes = 20
	n := x.d.Memory() + x.ids.bytes(4) + int64(len(x.slots))*mapEntryBytes
	if x.saved != nil {
		n += x.saved.memory()
	}
	return n
}

// LayerOf derives a vector's top layer from an ID or hash. A quarter of each layer's vectors are
// promoted to the next.
func LayerOf(x uint64) int {
	x += 0x9e3779b97f4a7c15 // splitmix64
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	x ^= x >> 31
	return min(bits.TrailingZeros64(x)/2, LayersMax)
}
