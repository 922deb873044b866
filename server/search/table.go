package search

import (
	"encoding/binary"
	"math/bits"
)

// hashTable is an off-heap hash table of nonzero uint32 entries (references or IDs) whose keys are
// stored elsewhere. It grows by linear hashing, one bucket split at a time, so there is no rehash
// pause.
//
// A bucket holds a 2-byte entry count, a 1-byte hash fingerprint per entry, and then the entries, 3 or
// 4 bytes each. With the fingerprints, a lookup almost always compares just one key.
type hashTable struct {
	mem      *arena
	segments []uint32 // references to arrays of bucket references
	buckets  uint32
	count    uint32
	bytes    int64                     // total size of buckets and segments
	hash     func(entry uint32) uint32 // returns the hash of an entry's key
}

const (
	segmentShift = 10
	segmentHeads = 1 << segmentShift
	// bucketFill is the load factor: the average number of entries per bucket.
	bucketFill       = 24
	bucketHeaderSize = 2
)

func (t *hashTable) head(i uint32) *uint32 {
	seg := (*[segmentHeads]uint32)(t.mem.at(t.segments[i>>segmentShift]))
	return &seg[i&(segmentHeads-1)]
}

// prevPowerOfTwo returns the largest power of two below n, at least one.
func prevPowerOfTwo(n uint32) uint32 { return 1 << max(bits.Len32(n-1)-1, 0) }

// bucketOf returns the bucket index for hash in a table of n buckets.
func bucketOf(hash, n uint32) uint32 {
	half := prevPowerOfTwo(n)
	if i := hash & (half<<1 - 1); i < n {
		return i
	}
	return hash & (half - 1)
}

// fingerprint returns the hash byte that a bucket stores for each entry.
func fingerprint(hash uint32) byte { return byte(hash >> 24) }

// bucket is a decoded view of a hash bucket.
type bucket struct {
	n            int    // number of entries
	width        int    // bytes per entry
	fingerprints []byte // one per entry, followed by at least 7 readable bytes
	entries      []byte
}

// wideEntriesFlag is set in a bucket's entry count if its entries are 4 bytes wide.
const wideEntriesFlag = 1 << 15

func sizeOfBucket(n, width int) int { return bucketHeaderSize + n*(1+width) }

func (t *hashTable) bucket(ref uint32) (b bucket) {
	if ref == 0 {
		return bucket{width: 3}
	}
	n := int(binary.LittleEndian.Uint16(t.mem.bytes(ref, bucketHeaderSize)))
	b = bucket{n: n &^ wideEntriesFlag, width: 3 + n/wideEntriesFlag}
	b.fingerprints = t.mem.bytes(ref, sizeOfBucket(b.n, b.width)+unitBytes)[bucketHeaderSize:]
	b.entries = b.fingerprints[b.n:]
	return b
}

func (b *bucket) entry(at int) uint32 {
	return binary.LittleEndian.Uint32(b.entries[at*b.width:]) & (1<<(8*b.width) - 1)
}

func (b *bucket) set(at int, entry uint32, fp byte) {
	b.fingerprints[at] = fp
	e := b.entries[at*b.width:]
	e[0], e[1], e[2] = byte(entry), byte(entry>>8), byte(entry>>16)
	if b.width == 4 {
		e[3] = byte(entry >> 24)
	}
}

// entry returns the entry in the given slot of bucket i and reports whether the slot exists.
func (t *hashTable) entry(i uint32, at int) (entry uint32, ok bool) {
	b := t.bucket(*t.head(i))
	if at >= b.n {
		return 0, false
	}
	return b.entry(at), true
}

// find returns the entry with the given hash for which match returns true, or 0 if there is none.
func (t *hashTable) find(hash uint32, match func(entry uint32) bool) uint32 {
	if t.count == 0 {
		return 0
	}
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	b := t.bucket(*t.head(bucketOf(hash, t.buckets)))
	for i := 0; i < b.n; i += 8 {
		// Compare eight fingerprints at a time (SWAR). Matching bytes become zero; the zero-byte test
		// may have false positives.
		x := binary.LittleEndian.Uint64(b.fingerprints[i:]) ^ uint64(fingerprint(hash))*ones
		for hits := (x - ones) &^ x & highs; hits != 0; hits &= hits - 1 {
			at := i + bits.TrailingZeros64(hits)/8
			if at >= b.n {
				break
			}
			if entry := b.entry(at); match(entry) {
				return entry
			}
		}
	}
	return 0
}

// insert adds an entry.
func (t *hashTable) insert(entry, hash uint32) {
	if t.count++; t.count > t.buckets*bucketFill {
		t.split()
	}
	head := t.head(bucketOf(hash, t.buckets))
	old := t.bucket(*head)
	b := t.resize(head, old, old.n+1, widthOf(entry, old.width))
	b.set(old.n, entry, fingerprint(hash))
}

func widthOf(entry uint32, minWidth int) int {
	if entry >= 1<<24 {
		return 4
	}
	return minWidth
}

// resize resizes the bucket at *head, currently decoded as old, to n entries. It preserves the leading
// entries.
func (t *hashTable) resize(head *uint32, old bucket, n, width int) (b bucket) {
	oldRef, oldSize, newSize := *head, sizeOfBucket(old.n, old.width), sizeOfBucket(n, width)
	if old.n == 0 || n == 0 || width != old.width || allocSize(oldSize) != allocSize(newSize) {
		if *head = 0; n > 0 {
			*head, _ = t.mem.allocNoZero(newSize)
			t.bytes += int64(allocSize(newSize))
		}
	}
	if n > 0 {
		binary.LittleEndian.PutUint16(t.mem.bytes(*head, newSize), uint16(n+(width-3)*wideEntriesFlag))
		b = t.bucket(*head)
		kept := min(old.n, n)
		if width == old.width {
			copy(b.entries, old.entries[:width*kept]) // move entries first: old and new may overlap
			copy(b.fingerprints, old.fingerprints[:kept])
		} else {
			for i := range kept {
				b.set(i, old.entry(i), old.fingerprints[i])
			}
		}
	}
	if oldRef != *head && oldRef != 0 {
		t.mem.release(oldRef, oldSize)
		t.bytes -= int64(allocSize(oldSize))
	}
	return b
}

// split adds a bucket and redistributes the entries of one existing bucket between the two.
func (t *hashTable) split() {
	if t.buckets&(segmentHeads-1) == 0 {
		ref, _ := t.mem.alloc(segmentHeads * 4)
		t.segments, t.bytes = append(t.segments, ref), t.bytes+segmentHeads*4
	}
	t.buckets++
	if t.buckets == 1 {
		return
	}
	from, to := t.head(t.buckets-1-prevPowerOfTwo(t.buckets)), t.head(t.buckets-1)
	old := t.bucket(*from)
	var buf [4 * bucketFill]uint64
	moved, stay, width := buf[:0], 0, 3
	for i := range old.n {
		entry, fp := old.entry(i), old.fingerprints[i]
		if t.head(bucketOf(t.hash(entry), t.buckets)) == to {
			moved, width = append(moved, uint64(entry)<<8|uint64(fp)), widthOf(entry, width)
		} else {
			old.set(stay, entry, fp)
			stay++
		}
	}
	t.resize(from, old, stay, old.width)
	b := t.resize(to, bucket{}, len(moved), width)
	for i, m := range moved {
		b.set(i, uint32(m>>8), byte(m))
	}
}

// remove deletes an entry, which must be present.
func (t *hashTable) remove(entry uint32) {
	head := t.head(bucketOf(t.hash(entry), t.buckets))
	b := t.bucket(*head)
	for at := range b.n {
		if b.entry(at) == entry {
			b.set(at, b.entry(b.n-1), b.fingerprints[b.n-1])
			break
		}
	}
	t.resize(head, b, b.n-1, b.width)
	t.count--
}
