package search

import (
	"encoding/binary"
	"math/bits"
)

// table finds entries, which are references or numbers but zero, by the hash of their names. It grows by linear
// hashing: a bucket is split now and then, so there is never a pause.
//
// A bucket has the number of its entries in two bytes, a byte of the hash of each, and then the entries, of three bytes
// or four. So one that is looked for is, nearly always, the only one whose name has to be compared.
type table struct {
	mem      *memory
	segments []uint32 // of references to buckets
	buckets  uint32
	count    uint32
	bytes    int64                     // of buckets and segments
	hash     func(entry uint32) uint32 // of its name
}

const (
	segmentShift = 10
	segmentHeads = 1 << segmentShift
	// bucketFill is how many entries a bucket has on average.
	bucketFill = 24
	bucketHead = 2
)

func (t *table) head(i uint32) *uint32 {
	seg := (*[segmentHeads]uint32)(t.mem.at(t.segments[i>>segmentShift]))
	return &seg[i&(segmentHeads-1)]
}

// halfOf returns the largest power of two below n, at least one.
func halfOf(n uint32) uint32 { return 1 << max(bits.Len32(n-1)-1, 0) }

// bucketOf returns the bucket of a hash among n.
func bucketOf(hash, n uint32) uint32 {
	half := halfOf(n)
	if i := hash & (half<<1 - 1); i < n {
		return i
	}
	return hash & (half - 1)
}

// checkOf returns the byte of a hash that a bucket has.
func checkOf(hash uint32) byte { return byte(hash >> 24) }

// bucket is what a table has in one place.
type bucket struct {
	n       int    // entries
	width   int    // bytes of each
	checks  []byte // one for each entry; at least seven more can be read
	entries []byte
}

// wide is set in the number of entries if they have four bytes.
const wide = 1 << 15

func sizeOfBucket(n, width int) int { return bucketHead + n*(1+width) }

func (t *table) bucket(ref uint32) (b bucket) {
	if ref == 0 {
		return bucket{width: 3}
	}
	n := int(binary.LittleEndian.Uint16(t.mem.bytes(ref, bucketHead)))
	b = bucket{n: n &^ wide, width: 3 + n/wide}
	b.checks = t.mem.bytes(ref, sizeOfBucket(b.n, b.width)+unitBytes)[bucketHead:]
	b.entries = b.checks[b.n:]
	return b
}

func (b *bucket) entry(at int) uint32 {
	return binary.LittleEndian.Uint32(b.entries[at*b.width:]) & (1<<(8*b.width) - 1)
}

func (b *bucket) set(at int, entry uint32, check byte) {
	b.checks[at] = check
	e := b.entries[at*b.width:]
	e[0], e[1], e[2] = byte(entry), byte(entry>>8), byte(entry>>16)
	if b.width == 4 {
		e[3] = byte(entry >> 24)
	}
}

// entry returns the entry at a place of a bucket; false if it has fewer.
func (t *table) entry(i uint32, at int) (entry uint32, ok bool) {
	b := t.bucket(*t.head(i))
	if at >= b.n {
		return 0, false
	}
	return b.entry(at), true
}

// find returns the entry with a hash that is wanted; zero: none.
func (t *table) find(hash uint32, wanted func(entry uint32) bool) uint32 {
	if t.count == 0 {
		return 0
	}
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	b := t.bucket(*t.head(bucketOf(hash, t.buckets)))
	for i := 0; i < b.n; i += 8 {
		// A byte that becomes zero here is the one that is looked for. A few others may be marked with it.
		x := binary.LittleEndian.Uint64(b.checks[i:]) ^ uint64(checkOf(hash))*ones
		for hits := (x - ones) &^ x & highs; hits != 0; hits &= hits - 1 {
			at := i + bits.TrailingZeros64(hits)/8
			if at >= b.n {
				break
			}
			if entry := b.entry(at); wanted(entry) {
				return entry
			}
		}
	}
	return 0
}

// insert adds an entry.
func (t *table) insert(entry, hash uint32) {
	if t.count++; t.count > t.buckets*bucketFill {
		t.split()
	}
	head := t.head(bucketOf(hash, t.buckets))
	was := t.bucket(*head)
	b := t.resize(head, was, was.n+1, widthOf(entry, was.width))
	b.set(was.n, entry, checkOf(hash))
}

func widthOf(entry uint32, least int) int {
	if entry >= 1<<24 {
		return 4
	}
	return least
}

// resize gives a bucket, which was as it says, memory for n entries, and keeps the first of those it had.
func (t *table) resize(head *uint32, was bucket, n, width int) (b bucket) {
	before, had, need := *head, sizeOfBucket(was.n, was.width), sizeOfBucket(n, width)
	if was.n == 0 || n == 0 || width != was.width || sizeOf(had) != sizeOf(need) {
		if *head = 0; n > 0 {
			*head, _ = t.mem.takeDirty(need)
			t.bytes += int64(sizeOf(need))
		}
	}
	if n > 0 {
		binary.LittleEndian.PutUint16(t.mem.bytes(*head, need), uint16(n+(width-3)*wide))
		b = t.bucket(*head)
		kept := min(was.n, n)
		if width == was.width {
			copy(b.entries, was.entries[:width*kept]) // first, since it may be the same memory
			copy(b.checks, was.checks[:kept])
		} else {
			for i := range kept {
				b.set(i, was.entry(i), was.checks[i])
			}
		}
	}
	if before != *head && before != 0 {
		t.mem.give(before, had)
		t.bytes -= int64(sizeOf(had))
	}
	return b
}

// split adds a bucket, and gives it its part of another.
func (t *table) split() {
	if t.buckets&(segmentHeads-1) == 0 {
		ref, _ := t.mem.take(segmentHeads * 4)
		t.segments, t.bytes = append(t.segments, ref), t.bytes+segmentHeads*4
	}
	t.buckets++
	if t.buckets == 1 {
		return
	}
	from, to := t.head(t.buckets-1-halfOf(t.buckets)), t.head(t.buckets-1)
	was := t.bucket(*from)
	var few [4 * bucketFill]uint64
	moved, stay, width := few[:0], 0, 3
	for i := range was.n {
		entry, check := was.entry(i), was.checks[i]
		if t.head(bucketOf(t.hash(entry), t.buckets)) == to {
			moved, width = append(moved, uint64(entry)<<8|uint64(check)), widthOf(entry, width)
		} else {
			was.set(stay, entry, check)
			stay++
		}
	}
	t.resize(from, was, stay, was.width)
	b := t.resize(to, bucket{}, len(moved), width)
	for i, m := range moved {
		b.set(i, uint32(m>>8), byte(m))
	}
}

// remove takes an entry out, which is there.
func (t *table) remove(entry uint32) {
	head := t.head(bucketOf(t.hash(entry), t.buckets))
	b := t.bucket(*head)
	for at := range b.n {
		if b.entry(at) == entry {
			b.set(at, b.entry(b.n-1), b.checks[b.n-1])
			break
		}
	}
	t.resize(head, b, b.n-1, b.width)
	t.count--
}
