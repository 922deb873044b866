package dict

import (
	"hash/maphash"
	"iter"
	"math/bits"
	"unsafe"
)

const (
	// The table grows above an average of maxLoad entries per page and shrinks below minLoad. Pages not
	// yet split hold up to twice the average.
	maxLoad = 16
	minLoad = 5
)

// Dict is a hash table. Keys and values passed in are copied and must not alias the table. Returned
// slices alias it and are valid until the next modification.
type Dict struct {
	seed  maphash.Seed
	pages directory
	level uint // there are 2^level + split pages
	split uint64
	count int
	bytes int64 // total size of all pages, including external entries
}

// New returns an empty table with a random hash seed.
func New() *Dict {
	d := &Dict{seed: maphash.MakeSeed()}
	d.pages.push(page{})
	return d
}

// Len returns the number of entries.
func (d *Dict) Len() int { return d.count }

// Shape returns the number of pages, the nominal capacity in entries, and the entry count of the
// fullest page. It takes time linear in the number of pages.
func (d *Dict) Shape() (pages, capacity, depth int) {
	for i := range d.size() {
		depth = max(depth, d.pages.group(i/groupPages).count(int(i%groupPages)))
	}
	return int(d.size()), int(d.size()) * maxLoad, depth
}

func (d *Dict) hash(key []byte) uint64 { return maphash.Bytes(d.seed, key) }

// tagOf returns the hash byte that is stored with an entry.
func tagOf(h uint64) byte { return byte(h >> 56) }

// size returns the number of pages.
func (d *Dict) size() uint64 { return 1<<d.level + d.split }

// home returns the index of the page (hash bucket) for hash h.
func (d *Dict) home(h uint64) uint64 {
	mask := uint64(1)<<d.level - 1
	i := h & mask
	if i < d.split {
		i = h & (mask<<1 | 1)
	}
	return i
}

// Get returns the value of key; it may be empty.
func (d *Dict) Get(key []byte) (val []byte, ok bool) {
	h := d.hash(key)
	p := d.pages.at(d.home(h))
	e, _, ok := p.find(tagOf(h), key)
	if !ok {
		return nil, false
	}
	return p.val(e), true
}

// maxPrefetch is the maximum number of pages prefetched per batch.
const maxPrefetch = 16

// Warm prefetches the pages of keys into the CPU cache, overlapping their cache misses. The result only
// keeps the compiler from eliminating the loads.
func (d *Dict) Warm(keys [][]byte) (sink byte) {
	var pages [maxPrefetch]*page
	keys = keys[:min(len(keys), maxPrefetch)]
	for i, key := range keys {
		pages[i] = d.pages.at(d.home(d.hash(key)))
	}
	return prefetch(pages[:len(keys)])
}

// prefetch loads every cache line of each page, since the entry may be anywhere in it.
func prefetch(pages []*page) (sink byte) {
	const cacheLine = 64
	for _, p := range pages {
		for at := len(p.data) - 1; at >= 0; at -= cacheLine {
			sink ^= p.data[at]
		}
	}
	return sink
}

// Has reports whether key exists.
func (d *Dict) Has(key []byte) bool {
	_, ok := d.Get(key)
	return ok
}

// Ref returns the value of key as a slice that the caller may overwrite but not resize. It is valid
// until the next modification of the table.
func (d *Dict) Ref(key []byte) (val []byte, ok bool) {
	h := d.hash(key)
	i := d.home(h)
	e, _, ok := d.pages.at(i).find(tagOf(h), key)
	if !ok {
		return nil, false
	}
	before := d.pages.at(i).bytes()
	p := d.pages.mutablePage(i)
	if e.isExternal() {
		p.external.own(e.blobIndex)
	}
	d.bytes += p.bytes() - before
	return p.val(e), true
}

// Set stores val at key and reports whether the key is new.
func (d *Dict) Set(key, val []byte) (isNew bool) {
	h := d.hash(key)
	i := d.home(h)
	e, index, ok := d.pages.at(i).find(tagOf(h), key)
	if ok && len(val) == 0 && len(d.pages.at(i).val(e)) == 0 {
		return false // both values are empty, as when a set member is re-added
	}
	before := d.pages.at(i).bytes()
	p := d.pages.mutablePage(i)
	if ok {
		p.replace(e, index, tagOf(h), key, val)
		d.bytes += p.bytes() - before
		return false
	}
	p.add(tagOf(h), key, val)
	d.bytes += p.bytes() - before
	d.pages.updateCount(i)
	d.count++
	if uint64(d.count) > d.size()*maxLoad {
		d.splitNext()
	}
	return true
}

// Expect presizes an empty table for the given n entries, so that inserting them neither reallocates
// nor splits a page. The keys must be distinct.
func (d *Dict) Expect(n int, entries iter.Seq2[[]byte, []byte]) {
	for d.size()*maxLoad < uint64(n) {
		d.pages.push(page{})
		if d.split++; d.split == 1<<d.level {
			d.level++
			d.split = 0
		}
	}
	sizes := make([]int32, d.size())
	for key, val := range entries {
		sizes[d.home(d.hash(key))] += int32(entrySize(key, val) + tagBytes)
	}
	for i, n := range sizes {
		if n > 0 {
			p := d.pages.at(uint64(i))
			p.data = makeData(int(n) + countBytes)
			d.bytes += p.bytes()
		}
	}
}

// Delete removes key and reports whether it existed.
func (d *Dict) Delete(key []byte) bool {
	h := d.hash(key)
	i := d.home(h)
	e, index, ok := d.pages.at(i).find(tagOf(h), key)
	if !ok {
		return false
	}
	before := d.pages.at(i).bytes()
	p := d.pages.mutablePage(i)
	p.remove(e, index)
	p.trim()
	d.bytes += p.bytes() - before
	d.pages.updateCount(i)
	d.count--
	if d.size() > 1 && uint64(d.count) < d.size()*minLoad {
		d.mergeLast()
	}
	d.pages.refineMaxGroupCount()
	return true
}

// splitNext grows the table by one linear hashing step: it splits page d.split and advances that index.
func (d *Dict) splitNext() {
	from := d.pages.at(d.split)
	bit := uint64(1) << d.level
	stay, move := from.partition(func(key []byte) bool { return d.hash(key)&bit != 0 })
	d.bytes += stay.bytes() + move.bytes() - from.bytes()
	d.pages.set(d.split, stay)
	d.pages.push(move)
	d.split++
	if d.split == bit {
		d.level++
		d.split = 0
	}
}

// mergeLast undoes the last split.
func (d *Dict) mergeLast() {
	if d.split == 0 {
		d.level--
		d.split = 1 << d.level
	}
	d.split--
	low, high := d.pages.at(d.split), d.pages.at(1<<d.level+d.split)
	both := join(low, high)
	d.bytes += both.bytes() - low.bytes() - high.bytes()
	d.pages.set(d.split, both)
	d.pages.pop()
}

// Scan visits the entries of one page and returns the next cursor. A scan starts and ends with cursor
// zero. An entry that exists for the whole scan is visited at least once, even if the table changes
// between calls. visit must not modify the table.
func (d *Dict) Scan(cursor uint64, visit func(key, val []byte)) (next uint64) {
	mask := uint64(1)<<d.level - 1
	i := cursor & mask
	if i < d.split {
		mask = mask<<1 | 1
		i = cursor & mask
	}
	for key, val := range d.pages.at(i).all {
		visit(key, val)
	}
	return bits.Reverse64(bits.Reverse64(cursor|^mask) + 1)
}

// All iterates over the entries in unspecified order. The table must not be modified during the
// iteration.
func (d *Dict) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, val []byte) bool) {
		for i := range d.size() {
			for key, val := range d.pages.at(i).all {
				if !yield(key, val) {
					return
				}
			}
		}
	}
}

// Freeze returns a copy-on-write snapshot in constant time. The two tables can be modified
// independently, and one may be read by another goroutine while the other changes.
func (d *Dict) Freeze() *Dict {
	f := *d
	f.pages.share()
	d.pages.share()
	return &f
}

// MemoryUsage returns the exact size of the table in bytes, in constant time. It ignores samples.
func (d *Dict) MemoryUsage(samples int) int64 {
	return int64(unsafe.Sizeof(*d)) + d.pages.bytes() + d.bytes
}

// FreeEffort returns the number of entries, which is Redis's estimate of the cost of freeing a table.
func (d *Dict) FreeEffort() int { return d.count }
