package search

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
)

// Document IDs are grouped into pages. The key hash table stores ID+1, because 0 is not a valid entry.
const (
	pageDocs  = 1024
	docsShift = 10
)

// liveBitmap has one bit per document ID, set if the document is live. The bits are stored contiguously
// because most queries scan all of them.
type liveBitmap [liveBitmapDocs / 64]uint64

const (
	liveBitmapDocs  = 1 << liveBitmapShift
	liveBitmapShift = 14
	liveBitmapBytes = liveBitmapDocs / 8
)

// documents is the document table, which maps between keys and IDs. It stores no field values.
type documents struct {
	mem         *arena
	seed        maphash.Seed
	byKey       hashTable
	keys        keyStore
	counts      []uint16 // live documents per page
	liveBitmaps []uint32 // bitmap references; 0 if the ID range has no live documents
	lengths     columns  // weighted word count of each document, for scoring
	postings    columns  // posting count of each document, for estimating garbage
	next        uint32   // next ID to assign
	live        int
	pagesInUse  int // pages with live documents
	// dead counts the IDs of deleted or replaced documents that may remain in posting lists.
	dead   int
	length float64 // total length of live documents

	deadLength float64 // total length of deleted or replaced documents
	// Only text has a length, so the share of garbage in other fields is estimated from their postings.
	livePostings, deadPostings float64
}

func newDocuments(m *arena, seed maphash.Seed) *documents {
	d := &documents{mem: m, seed: seed, lengths: columns{mem: m}, postings: columns{mem: m}}
	d.keys = keyStore{mem: m, alive: d.alive, groupBuf: make([]byte, 0, 64)}
	d.byKey = hashTable{mem: m, hash: func(entry uint32) uint32 { return d.hash(d.key(entry - 1)) }}
	return d
}

// bitmapFor returns the live bitmap that covers ID n, or nil if none is allocated.
func (d *documents) bitmapFor(n uint32) *liveBitmap {
	if i := int(n >> liveBitmapShift); i < len(d.liveBitmaps) && d.liveBitmaps[i] != 0 {
		return (*liveBitmap)(d.mem.at(d.liveBitmaps[i]))
	}
	return nil
}

// alive reports whether n is the current version of a document, or is retained for a [Snapshot].
func (d *documents) alive(n uint32) bool {
	l := d.bitmapFor(n)
	return l != nil && l[n&(liveBitmapDocs-1)>>6]>>(n&63)&1 != 0
}

// nextLive returns the first live ID in [n, until), or until if there is none.
func (d *documents) nextLive(n, until uint32) uint32 {
	for n < until && n < d.next {
		l := d.bitmapFor(n)
		if l == nil {
			n = n&^(liveBitmapDocs-1) + liveBitmapDocs
			continue
		}
		if word := l[n&(liveBitmapDocs-1)>>6] >> (n & 63); word != 0 {
			return min(n+uint32(bits.TrailingZeros64(word)), until)
		}
		n = n&^63 + 64
	}
	return until
}

// key returns the key of a live document. The result is valid until the next call.
func (d *documents) key(n uint32) []byte { return d.keys.get(n) }

func (d *documents) hash(key []byte) uint32 { return uint32(maphash.Bytes(d.seed, key)) }

func (d *documents) find(key []byte) (n uint32, hash uint32, ok bool) {
	hash = d.hash(key)
	entry := d.byKey.find(hash, func(entry uint32) bool { return bytes.Equal(d.key(entry-1), key) })
	return entry - 1, hash, entry != 0
}

// add assigns the next ID to key, which must not be in the table.
func (d *documents) add(key []byte, hash uint32) uint32 {
	n := d.next
	d.keys.add(n, key)
	if n&(pageDocs-1) == 0 {
		d.counts = append(d.counts, 0)
		d.pagesInUse++
		if n&(liveBitmapDocs-1) == 0 {
			ref, _ := d.mem.alloc(liveBitmapBytes)
			d.liveBitmaps = append(d.liveBitmaps, ref)
		}
		if n > 0 {
			d.dropEmpty(n - 1)
		}
	}
	d.next++
	d.bitmapFor(n)[n&(liveBitmapDocs-1)>>6] |= 1 << (n & 63)
	d.counts[n>>docsShift]++
	d.live++
	d.byKey.insert(n+1, hash)
	return n
}

// unlink removes the mapping from a key to document ID n. The ID stays live until remove is called.
func (d *documents) unlink(n uint32) {
	d.byKey.remove(n + 1)
	d.length -= d.lengths.get(n)
	d.livePostings -= d.postings.get(n)
	if d.live--; d.live == 0 {
		d.length = 0 // discard accumulated rounding error
	}
}

// remove marks document ID n as dead, after unlink has detached it from its key. Removing a page's last
// live document frees the page.
func (d *documents) remove(n uint32) {
	word := &d.bitmapFor(n)[n&(liveBitmapDocs-1)>>6]
	*word &^= 1 << (n & 63)
	d.keys.remove(n, bits.OnesCount32(uint32(*word>>(n&63&^(groupDocs-1)))))
	d.dead++
	d.deadLength += d.lengths.get(n)
	d.deadPostings += d.postings.get(n)
	d.counts[n>>docsShift]--
	if n>>docsShift != d.next>>docsShift {
		d.dropEmpty(n)
	}
}

// dropEmpty frees the page containing ID n if it has no live documents.
func (d *documents) dropEmpty(n uint32) {
	i := int(n >> docsShift)
	if d.keys.pages[i] == 0 || d.counts[i] > 0 {
		return
	}
	d.keys.dropPage(i)
	d.lengths.dropPage(i)
	d.postings.dropPage(i)
	d.pagesInUse--
	const pages = liveBitmapDocs / pageDocs
	first := n >> liveBitmapShift * pages
	if n>>liveBitmapShift == d.next>>liveBitmapShift || slices.ContainsFunc(d.keys.pages[first:first+pages], func(ref uint32) bool { return ref != 0 }) {
		return
	}
	d.mem.release(d.liveBitmaps[n>>liveBitmapShift], liveBitmapBytes)
	d.liveBitmaps[n>>liveBitmapShift] = 0
}

// memory returns the size of the keys, lengths and posting counts in bytes, excluding byKey.
func (d *documents) memory() int64 {
	return d.keys.bytes + d.keys.heap + d.lengths.bytes + d.postings.bytes
}
