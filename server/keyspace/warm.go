package keyspace

import (
	"math/bits"

	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// WarmMax is how many keys [DB.Warm] takes.
const WarmMax = 16

// cacheLine is as much as the processor fetches at once; small entries take up to three.
const cacheLine = 64

// Warm brings what a lookup of each of keys will read into the processor's cache. A
// lookup waits for memory twice, for the bucket and for the cell; here the waits of
// all keys overlap. It changes nothing and its result means nothing: it keeps the
// compiler from leaving the reads out. Keys beyond WarmMax are left cold.
func (db *DB) Warm(keys [][]byte) (sink byte) {
	t := &db.ds.keys
	if t.count == 0 {
		return 0
	}
	var (
		tags   [WarmMax]uint8
		homes  [WarmMax]*bucket
		cells  [WarmMax]cell
		found  int // how many cells there are
		ends   [WarmMax]EndWarmer
		behind int // how many there are
	)
	// Loops that wait for memory do nothing else: the processor looks ahead for a few hundred
	// instructions only.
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
				ends[behind] = e
				behind++
			}
		}
	}
	for step := range endSteps {
		for _, e := range ends[:behind] {
			sink ^= e.WarmEnd(step)
		}
	}
	return sink
}

// EndWarmer is an Object that mostly grows at its end, and lies behind several pointers: WarmEnd
// brings the end into the processor's cache. It follows one pointer more in each step, so that the
// waits of several objects overlap.
type EndWarmer interface{ WarmEnd(step int) (sink byte) }

const endSteps = 3

// Warmer is an Object that can do for its elements what [DB.Warm] does for keys: Warm
// brings what it takes to find up to WarmMax of them into the processor's cache.
type Warmer interface {
	Object
	Warm(elements [][]byte) (sink byte)
}

// DrawWarmer is a Warmer that can do it for the next n elements drawn with r, too.
type DrawWarmer interface {
	Warmer
	WarmDraws(r *dict.Draws, n int) (sink byte)
}

// warmLen is how many elements a collection must have: a smaller one is in the cache
// anyhow.
const warmLen = 1 << 10

// FarWarmer is a Warmer that knows itself whether its elements are worth warming.
type FarWarmer interface {
	Warmer
	Far() bool
}

// Warmer returns the collection at key if its elements are worth warming. Nothing is
// changed, not even if the key has expired.
func (db *DB) Warmer(key []byte) (Warmer, bool) {
	b, k := db.ds.keys.find(db.space.hash.sum(key), key)
	if b == nil {
		return nil, false
	}
	o, _ := db.ds.entry(b.refs[k]).Object().(Warmer)
	if far, knows := o.(FarWarmer); knows {
		return o, far.Far()
	}
	return o, o != nil && o.Len() >= warmLen
}
