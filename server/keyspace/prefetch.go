package keyspace

import (
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// WarmMax is the maximum number of keys that [DB.Warm] prefetches per call.
const WarmMax = 16

// cacheLine is the CPU cache line size in bytes. Small entries span up to three lines.
const cacheLine = 64

// Warm prefetches the buckets and cells of up to WarmMax keys into the CPU cache. A lookup incurs two
// cache misses, for the bucket and for the cell; batching overlaps the misses of all keys. Warm
// modifies nothing. Its result only keeps the compiler from eliminating the loads.
func (db *DB) Warm(keys [][]byte) (sink byte) {
	t := &db.ds.keys
	if t.count == 0 {
		return 0
	}
	var (
		tags    [WarmMax]uint8
		homes   [WarmMax]*bucket
		cells   [WarmMax]cell
		found   int // entries used in cells
		ends    [WarmMax]EndWarmer
		numEnds int // entries used in ends
	)
	// Keep the loops that miss the cache minimal: the CPU's out-of-order window is only a few hundred
	// instructions.
	keys = keys[:min(len(keys), WarmMax)]
	for i, key := range keys {
		h := db.space.hash.sum(key)
		tags[i], homes[i] = tagOf(h), t.at(t.home(h))
	}
	for _, b := range homes[:len(keys)] {
		sink ^= b.tags[0]
	}
	for i, b := range homes[:len(keys)] {
		if m := b.match(tags[i]); m != 0 {
			cells[found] = db.ds.arena.cell(b.refs[bits.TrailingZeros32(m)])
			found++
		}
	}
	for _, c := range cells[:found] {
		sink ^= c[0] ^ c[min(cacheLine, len(c)-1)] ^ c[min(2*cacheLine-1, len(c)-1)]
	}
	for _, c := range cells[:found] {
		if c.kind() == Series {
			_, o := db.ds.arena.valueOf(c, c.layout())
			if e, ok := o.(EndWarmer); ok {
				ends[numEnds] = e
				numEnds++
			}
		}
	}
	for step := range endSteps {
		for _, e := range ends[:numEnds] {
			sink ^= e.WarmEnd(step)
		}
	}
	return sink
}

// EndWarmer is an append-mostly Object whose tail is reached through several pointers. WarmEnd
// prefetches the tail, following one more pointer at each step so that the cache misses of several
// objects overlap.
type EndWarmer interface{ WarmEnd(step int) (sink byte) }

const endSteps = 3

// Warmer is an Object that can prefetch the memory needed to look up a batch of up to WarmMax elements,
// as [DB.Warm] does for keys.
type Warmer interface {
	Object
	Warm(elements [][]byte) (sink byte)
}

// DrawWarmer is a Warmer that can also prefetch the next n random elements that r will select.
type DrawWarmer interface {
	Warmer
	WarmDraws(r *dict.Draws, n int) (sink byte)
}

// minPrefetchLen is the minimum number of elements for prefetching. Smaller collections are likely to
// be cached already.
const minPrefetchLen = 1 << 10

// FarWarmer is a Warmer whose Far method reports whether prefetching is worthwhile. Far replaces the
// default test of the element count against minPrefetchLen.
type FarWarmer interface {
	Warmer
	Far() bool
}

// Warmer returns the collection at key if its elements are worth prefetching. It has no side effects,
// even if the key has expired.
func (db *DB) Warmer(key []byte) (Warmer, bool) {
	b, k := db.ds.keys.find(db.space.hash.sum(key), key)
	if b == nil {
		return nil, false
	}
	o, _ := db.ds.entry(b.refs[k]).Object().(Warmer)
	if far, ok := o.(FarWarmer); ok {
		return o, far.Far()
	}
	return o, o != nil && o.Len() >= minPrefetchLen
}
