package vector

import (
	"math/bits"
	"slices"
)

// Index holds vectors by numbers that the caller gives. Numbers may have gaps.
type Index struct {
	d *Dense
	// places has the place of each number, + 1, and numbers the number in each place.
	places  map[uint32]uint32
	numbers pages[uint32]
	saved   *savedGraph // nil: none is being restored
}

// New returns an empty index.
func New(o Options) (*Index, error) {
	d, err := NewDense(o)
	if err != nil {
		return nil, err
	}
	return &Index{d: d, places: map[uint32]uint32{}, numbers: newPages[uint32](1, linkPage/4)}, nil
}

// Options returns those of the index, with the defaults that were left out.
func (x *Index) Options() Options { return x.d.Options }

// Size returns how many bytes a vector has that is passed in.
func (x *Index) Size() int { return x.d.Dim * x.d.Type.Size() }

// Len returns the number of vectors.
func (x *Index) Len() int { return x.d.n }

// Has reports whether a number has a vector.
func (x *Index) Has(id uint32) bool {
	_, ok := x.places[id]
	return ok
}

// Set gives a number a vector of Size bytes, in place of the one it may have.
func (x *Index) Set(id uint32, vector []byte) {
	x.Add(id, vector)
	x.Link(func() bool { return true })
}

// Add is Set, but leaves the work on the graph to [Index.Link]. Until then each search compares the
// vector with its query.
func (x *Index) Add(id uint32, vector []byte) {
	x.Delete(id)
	x.numbers.resize(x.d.n + 1)
	x.assign(uint32(x.d.n), id)
	if x.d.store(vector); x.d.Flat {
		x.d.place(0)
	}
}

func (x *Index) assign(p, id uint32) { x.numbers.own(p)[0], x.places[id] = id, p }

// Unlinked returns how many vectors are not in the graph yet.
func (x *Index) Unlinked() int { return x.d.n - x.d.linked }

// Link adds vectors to the graph until all are in it (true) or more, which is called after each,
// returns false.
func (x *Index) Link(more func() bool) (done bool) {
	for spent := 0; x.saved != nil; {
		if spent += x.restore(); spent >= yieldBytes {
			if spent = 0; !more() {
				return false
			}
		}
	}
	for x.Unlinked() > 0 {
		// One vector in 16 rises by each layer, which shortens the descent.
		x.d.linkNext(LayerOf(uint64(*x.numbers.first(uint32(x.d.linked))))/2, 0)
		if !more() {
			break
		}
	}
	return x.Unlinked() == 0
}

// swap exchanges two unlinked vectors.
func (x *Index) swap(p, q uint32) {
	d := x.d
	row, a, b := slices.Clone(d.bytes.at(p)), *x.numbers.first(p), *x.numbers.first(q)
	copy(d.bytes.own(p), d.bytes.at(q))
	copy(d.bytes.own(q), row)
	x.assign(p, b)
	x.assign(q, a)
	d.changes++
	d.swaps++
}

// Delete takes the vector of a number away, if there is one.
func (x *Index) Delete(id uint32) bool {
	p, ok := x.places[id]
	if !ok {
		return false
	}
	delete(x.places, id)
	x.d.remove(p, func(from, to uint32) { x.assign(to, *x.numbers.first(from)) })
	x.numbers.resize(x.d.n)
	return true
}

// Match is a vector that was found.
type Match struct {
	ID       uint32
	Distance float64
}

// Nearest returns the k vectors that are nearest to query, the nearest first: those for which
// allow is true, if it is not nil. ef is how many candidates are kept on the way, k at least;
// the more, the surer are the best found.
func (x *Index) Nearest(query []byte, k, ef int, allow func(id uint32) bool) []Match {
	if k = min(k, x.Len()); k <= 0 {
		return nil
	}
	return x.Search(query, Request{K: k, EF: ef, Owner: ownerIf(allow)}).matches()
}

// Within returns the vectors whose distance from query is at most radius, the nearest first:
// those for which allow is true, if it is not nil. Each is looked at.
func (x *Index) Within(query []byte, radius float64, allow func(id uint32) bool) []Match {
	return x.Search(query, Request{Radius: radius, Exact: true, Owner: ownerIf(allow)}).matches()
}

// Distance returns that of a number's vector from query; false if it has none.
func (x *Index) Distance(query []byte, id uint32) (float64, bool) {
	p, ok := x.places[id]
	if !ok {
		return 0, false
	}
	return x.d.far(x.d.query(query), p), true
}

// Memory returns the bytes that the index takes.
func (x *Index) Memory() int64 {
	const mapped = 20 // bytes for a number and its place
	n := x.d.Memory() + x.numbers.bytes(4) + int64(len(x.places))*mapped
	if x.saved != nil {
		n += x.saved.memory()
	}
	return n
}

// LayerOf makes of a number, or of a hash, the highest layer of a vector: a quarter of them
// rises by each.
func LayerOf(x uint64) int {
	x += 0x9e3779b97f4a7c15 // splitmix64
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	x ^= x >> 31
	return min(bits.TrailingZeros64(x)/2, LayersMax)
}
