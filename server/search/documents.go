package search

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
)

// A version of a document is a number; its entry in the table is that plus one.
const (
	pageDocs  = 1024
	docsShift = 10
)

// living has a bit for each of many documents: those alive. They lie next to each other, since most queries
// look at all of them.
type living [livingDocs / 64]uint64

const (
	livingDocs  = 1 << livingShift
	livingShift = 14
	livingBytes = livingDocs / 8
)

// documents has the keys and numbers of all documents, without their values.
type documents struct {
	mem     *memory
	seed    maphash.Seed
	byKey   table
	keys    keys
	counts  []uint16 // of those alive in each page of numbers
	living  []uint32 // 0: nobody there is alive
	lengths columns  // of all words of each: see score
	next    uint32   // number
	live    int
	inUse   int     // pages with somebody alive
	dead    int     // numbers that lists may still have
	length  float64 // of all that are alive

	deadLength float64 // of the dead ones
}

func newDocuments(m *memory, seed maphash.Seed) *documents {
	d := &documents{mem: m, seed: seed, lengths: columns{mem: m}}
	d.keys = keys{mem: m, alive: d.alive, all: make([]byte, 0, 64)}
	d.byKey = table{mem: m, hash: func(entry uint32) uint32 { return d.hash(d.key(entry - 1)) }}
	return d
}

// around returns who is alive around n; nil: nobody.
func (d *documents) around(n uint32) *living {
	if i := int(n >> livingShift); i < len(d.living) && d.living[i] != 0 {
		return (*living)(d.mem.at(d.living[i]))
	}
	return nil
}

// alive reports whether n is the current version of a document, or is retained for a [Snapshot].
func (d *documents) alive(n uint32) bool {
	l := d.around(n)
	return l != nil && l[n&(livingDocs-1)>>6]>>(n&63)&1 != 0
}

// after returns the first document alive from n on, below until; until if there is none.
func (d *documents) after(n, until uint32) uint32 {
	for n < until && n < d.next {
		l := d.around(n)
		if l == nil {
			n = n&^(livingDocs-1) + livingDocs
			continue
		}
		if word := l[n&(livingDocs-1)>>6] >> (n & 63); word != 0 {
			return min(n+uint32(bits.TrailingZeros64(word)), until)
		}
		n = n&^63 + 64
	}
	return until
}

// key returns the key of a document that is alive. It is good until the next call.
func (d *documents) key(n uint32) []byte { return d.keys.get(n) }

func (d *documents) hash(key []byte) uint32 { return uint32(maphash.Bytes(d.seed, key)) }

func (d *documents) find(key []byte) (n uint32, hash uint32, there bool) {
	hash = d.hash(key)
	entry := d.byKey.find(hash, func(entry uint32) bool { return bytes.Equal(d.key(entry-1), key) })
	return entry - 1, hash, entry != 0
}

// add gives a key, which has none, a number.
func (d *documents) add(key []byte, hash uint32) uint32 {
	n := d.next
	d.keys.add(n, key)
	if n&(pageDocs-1) == 0 {
		d.counts = append(d.counts, 0)
		d.inUse++
		if n&(livingDocs-1) == 0 {
			ref, _ := d.mem.take(livingBytes)
			d.living = append(d.living, ref)
		}
		if n > 0 {
			d.dropEmpty(n - 1)
		}
	}
	d.next++
	d.around(n)[n&(livingDocs-1)>>6] |= 1 << (n & 63)
	d.counts[n>>docsShift]++
	d.live++
	d.byKey.insert(n+1, hash)
	return n
}

// unlist makes a version cease to be the current one of its key. It stays alive until remove.
func (d *documents) unlist(n uint32) {
	d.byKey.remove(n + 1)
	d.length -= d.lengths.get(n)
	if d.live--; d.live == 0 {
		d.length = 0 // without rounding errors
	}
}

// remove marks an unlisted version as dead. A page is given back with its last live document.
func (d *documents) remove(n uint32) {
	word := &d.around(n)[n&(livingDocs-1)>>6]
	*word &^= 1 << (n & 63)
	d.keys.remove(n, bits.OnesCount32(uint32(*word>>(n&63&^(groupDocs-1)))))
	d.dead++
	d.deadLength += d.lengths.get(n)
	d.counts[n>>docsShift]--
	if n>>docsShift != d.next>>docsShift {
		d.dropEmpty(n)
	}
}

// dropEmpty gives back the page of a number if nobody there is alive.
func (d *documents) dropEmpty(n uint32) {
	i := int(n >> docsShift)
	if d.keys.pages[i] == 0 || d.counts[i] > 0 {
		return
	}
	d.keys.dropPage(i)
	d.lengths.dropPage(i)
	d.inUse--
	const pages = livingDocs / pageDocs
	first := n >> livingShift * pages
	if n>>livingShift == d.next>>livingShift || slices.ContainsFunc(d.keys.pages[first:first+pages], func(ref uint32) bool { return ref != 0 }) {
		return
	}
	d.mem.give(d.living[n>>livingShift], livingBytes)
	d.living[n>>livingShift] = 0
}

// memory is what all this takes without byKey, in bytes.
func (d *documents) memory() int64 {
	return d.keys.bytes + d.keys.heap + d.lengths.bytes
}
