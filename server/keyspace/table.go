package keyspace

import (
	"encoding/binary"
	"math/bits"
)

const (
	bucketSlots = 12
	// The table grows above an average of maxLoad keys per bucket and shrinks below minLoad. Just after
	// growing it averages five.
	maxLoad = 10
	minLoad = 2
	// splitsPerInsert is the number of buckets split per insertion while the table grows. Growth
	// completes before the key count rises by another 5%.
	splitsPerInsert = 2
	mergesPerRemove = 2
)

// bucket fills one cache line: twelve references, a one-byte hash tag for each, and a link to an
// overflow bucket. Tag zero marks an empty position.
type bucket struct {
	refs [bucketSlots]uint32
	tags [bucketSlots]uint8
	next uint32 // overflow bucket, zero if none
}

const (
	bucketBytes    = 64
	segmentBuckets = pageBytes / bucketBytes
	segmentShift   = 14
	segmentMask    = segmentBuckets - 1
)

type segment [segmentBuckets]bucket

// table is a linear hash table that maps keys to cells of its arena. With level L and split pointer s
// it has 2^L+s buckets. Buckets below s have been split and are addressed with one more hash bit.
type table struct {
	arena    *arena
	segments []*segment
	level    uint
	split    uint64
	dir      int // +1 growing, -1 shrinking, 0 not resizing
	count    int
	depth    int // longest chain seen, in buckets
	over     overflowPool
	reserved bool       // presized for a load; shrinking is disabled
	scratch  []entryRef // entries of buckets being split or merged
}

// entryRef is a cell reference and its hash tag.
type entryRef struct {
	ref uint32
	tag uint8
}

// tagOf returns the hash byte that a bucket stores for an entry. It is never zero, which marks an empty
// position.
func tagOf(h uint64) uint8 {
	t := uint8(h >> 56)
	if t == 0 {
		return 1
	}
	return t
}

func (t *table) buckets() uint64 {
	if len(t.segments) == 0 {
		return 0
	}
	return 1<<t.level + t.split
}

func (t *table) at(i uint64) *bucket {
	return &t.segments[i>>segmentShift][i&segmentMask]
}

// home returns the number of the bucket a hash belongs to.
func (t *table) home(h uint64) uint64 {
	mask := uint64(1)<<t.level - 1
	i := h & mask
	if i < t.split {
		i = h & (mask<<1 | 1)
	}
	return i
}

// match returns a bitmask of the positions in b that have the given tag.
func (b *bucket) match(tag uint8) uint32 {
	const ones = 0x0101010101010101
	pattern := uint64(tag) * ones
	lo := zeroBytes(binary.LittleEndian.Uint64(b.tags[:8]) ^ pattern)
	hi := zeroBytes(uint64(binary.LittleEndian.Uint32(b.tags[8:])) ^ pattern&0xffffffff)
	return gather(lo) | gather(hi)&0xf<<8
}

// zeroBytes sets the top bit of each byte that is zero, and no other.
func zeroBytes(x uint64) uint64 {
	const low7 = 0x7f7f7f7f7f7f7f7f
	return ^((x&low7 + low7) | x | low7)
}

// gather packs the top bits of the eight bytes of x into one byte.
func gather(x uint64) uint32 { return uint32(x >> 7 * 0x0102040810204080 >> 56) }

// find returns the bucket and position of key, or nil.
func (t *table) find(h uint64, key []byte) (*bucket, int) {
	if t.count == 0 {
		return nil, 0
	}
	tag := tagOf(h)
	for b := t.at(t.home(h)); ; b = t.over.at(b.next) {
		for m := b.match(tag); m != 0; m &= m - 1 {
			i := bits.TrailingZeros32(m)
			if t.arena.hasKey(b.refs[i], key) {
				return b, i
			}
		}
		if b.next == 0 {
			return nil, 0
		}
	}
}

// findRef returns the bucket and position of ref, which must be in the table.
func (t *table) findRef(h uint64, ref uint32) (*bucket, int) {
	for b := t.at(t.home(h)); ; b = t.over.at(b.next) {
		for i, r := range b.refs {
			if r == ref {
				return b, i
			}
		}
		if b.next == 0 {
			panic("keyspace: an entry is missing from its table")
		}
	}
}

// repoint replaces a reference, which must be in the table.
func (t *table) repoint(h uint64, from, to uint32) {
	b, i := t.findRef(h, from)
	b.refs[i] = to
}

// insert adds ref, which must not already be in the table.
func (t *table) insert(h uint64, ref uint32) {
	if len(t.segments) == 0 {
		t.addSegment()
	}
	t.addToChain(t.home(h), entryRef{ref, tagOf(h)})
	t.count++
	if t.dir <= 0 && uint64(t.count) > t.buckets()*maxLoad {
		t.dir = 1
	}
	for n := 0; t.dir > 0 && n < splitsPerInsert; n++ {
		t.splitNext()
	}
}

// addToChain stores p at the first empty position in the chain of bucket i.
func (t *table) addToChain(i uint64, p entryRef) {
	b := t.at(i)
	for depth := 1; ; depth++ {
		t.depth = max(t.depth, depth)
		if m := b.match(0); m != 0 {
			k := bits.TrailingZeros32(m)
			b.refs[k], b.tags[k] = p.ref, p.tag
			return
		}
		if b.next == 0 {
			b.next = t.over.alloc()
		}
		b = t.over.at(b.next)
	}
}

// remove deletes the reference with hash h at position k of b. The last entry of the chain fills the
// gap, so overflow chains shrink as entries are removed.
func (t *table) remove(h uint64, b *bucket, k int) {
	t.fillGap(t.at(t.home(h)), b, k)
	t.count--
	if t.dir >= 0 && t.sparse() {
		t.dir = -1
	}
	for n := 0; t.dir < 0 && n < mergesPerRemove; n++ {
		t.mergeNext()
	}
}

// sparse reports whether the table should shrink.
func (t *table) sparse() bool {
	return t.level > 0 && !t.reserved && uint64(t.count) < t.buckets()*minLoad
}

// fillGap clears position k of b and, if the chain has overflow buckets, moves its last entry there.
func (t *table) fillGap(head, b *bucket, k int) {
	last, before := head, head
	for last.next != 0 {
		before, last = last, t.over.at(last.next)
	}
	if last == head {
		b.refs[k], b.tags[k] = 0, 0
		return
	}
	j := bucketSlots - 1
	for last.tags[j] == 0 {
		j--
	}
	b.refs[k], b.tags[k] = last.refs[j], last.tags[j]
	last.refs[j], last.tags[j] = 0, 0
	if last.match(0) == 1<<bucketSlots-1 {
		t.over.release(before.next)
		before.next = 0
	}
}

// splitNext splits one bucket. Growth stops when the bucket count reaches a power of two, unless the
// load is still above maxLoad.
func (t *table) splitNext() {
	from := t.split
	to := uint64(1)<<t.level + from
	if to>>segmentShift == uint64(len(t.segments)) {
		t.addSegment()
	}
	t.drainChain(from)
	t.split++
	if t.split == 1<<t.level {
		t.level++
		t.split = 0
		t.dir = 0
	}
	t.reinsertDrained()
	if t.dir == 0 && uint64(t.count) > t.buckets()*maxLoad {
		t.dir = 1
	}
}

// mergeNext undoes one split.
func (t *table) mergeNext() {
	if t.split == 0 {
		if t.level == 0 {
			t.dir = 0
			return
		}
		t.level--
		t.split = 1 << t.level
	}
	t.split--
	from := uint64(1)<<t.level + t.split
	t.drainChain(from)
	t.reinsertDrained()
	if from&segmentMask == 0 {
		last := len(t.segments) - 1
		freePage(t.segments[last].asPage())
		t.segments = t.segments[:last]
	}
	if t.split == 0 && (t.level == 0 || uint64(t.count) >= t.buckets()*minLoad) {
		t.dir = 0
	}
}

// drainChain moves all entries in the chain of bucket i to t.scratch.
func (t *table) drainChain(i uint64) {
	t.scratch = t.scratch[:0]
	head := t.at(i)
	t.scratch = head.appendTo(t.scratch)
	for n := head.next; n != 0; {
		b := t.over.at(n)
		t.scratch = b.appendTo(t.scratch)
		next := b.next
		t.over.release(n)
		n = next
	}
	*head = bucket{}
}

// appendTo appends the entries of b, excluding its overflow buckets, to dst.
func (b *bucket) appendTo(dst []entryRef) []entryRef {
	for k, ref := range b.refs {
		if ref != 0 {
			dst = append(dst, entryRef{ref, b.tags[k]})
		}
	}
	return dst
}

// reinsertDrained rehashes the entries in t.scratch into the table.
func (t *table) reinsertDrained() {
	for _, p := range t.scratch {
		t.addToChain(t.home(t.arena.hashOf(p.ref)), p)
	}
}

// resizeStep splits or merges one bucket if needed, and reports whether resizing is still in progress.
func (t *table) resizeStep() bool {
	if t.dir == 0 && t.sparse() {
		t.dir = -1 // the table was presized for more keys than were loaded
	}
	switch {
	case t.dir > 0:
		t.splitNext()
	case t.dir < 0:
		t.mergeNext()
	}
	return t.dir != 0
}

// maxReserve caps the size hint passed to reserve.
const maxReserve = 1 << 27

// reserve presizes an empty table for n keys and disables shrinking until reserve(0) is called.
func (t *table) reserve(n int) {
	t.reserved = n > 0
	if t.count > 0 || !t.reserved {
		return
	}
	t.free()
	t.level = 0
	for want := min(n, maxReserve); want > maxLoad<<t.level; {
		t.level++
	}
	t.split, t.dir = 0, 0
	for uint64(len(t.segments))<<segmentShift < 1<<t.level {
		t.addSegment()
	}
}

func (t *table) addSegment() {
	t.segments = append(t.segments, t.arena.pool.page().asSegment())
}

// free releases the table's memory.
func (t *table) free() {
	for _, s := range t.segments {
		freePage(s.asPage())
	}
	t.segments = nil
	t.count = 0
	t.over.freeSegments()
}

// bytes returns the size of the allocated buckets. The rest of their pages is untouched and not
// counted.
func (t *table) bytes() int64 {
	return int64(t.buckets()+uint64(t.over.top)) * bucketBytes
}

// overflowPool allocates overflow buckets, which are numbered from one.
type overflowPool struct {
	segments []*segment
	free     uint32 // head of the free list, linked through bucket.next
	top      uint32
	used     uint32
}

func (o *overflowPool) at(n uint32) *bucket {
	return &o.segments[(n-1)>>segmentShift][(n-1)&segmentMask]
}

func (o *overflowPool) alloc() uint32 {
	o.used++
	if n := o.free; n != 0 {
		b := o.at(n)
		o.free = b.next
		b.next = 0
		return n
	}
	if o.top>>segmentShift == uint32(len(o.segments)) {
		o.segments = append(o.segments, newPage().asSegment())
	}
	o.top++
	return o.top
}

// release frees bucket n. If no bucket remains in use and the pool has several segments, it frees them
// all.
func (o *overflowPool) release(n uint32) {
	*o.at(n) = bucket{next: o.free}
	o.free = n
	o.used--
	if o.used > 0 || len(o.segments) < 2 {
		return
	}
	o.freeSegments()
}

func (o *overflowPool) freeSegments() {
	for _, s := range o.segments {
		freePage(s.asPage())
	}
	*o = overflowPool{}
}
