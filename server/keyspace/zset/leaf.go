package zset

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/vedette-ha/vedette/internal/rope"
)

// leaf is a sorted run of entries in columnar layout. The header is the copy-on-write generation (8
// bytes) and the entry count (4). It is followed by the scores (8 bytes each), member end offsets (4),
// hash tags (1) and member bytes.
type leaf []byte

const (
	leafHead  = 12
	entryHead = 8 + 4 + 1

	// maxLeafBytes is the size above which a leaf with several entries is split. It trades write cost
	// (an insertion moves half a leaf) against tree height.
	maxLeafBytes = 2048

	// A leaf smaller than minLeafBytes is merged with a neighbor if the result is at most
	// maxMergedBytes.
	minLeafBytes   = maxLeafBytes / 4
	maxMergedBytes = maxLeafBytes * 3 / 4
)

var le = binary.LittleEndian

func (l leaf) gen() uint64 { return le.Uint64(l) }
func (l leaf) len() int    { return int(le.Uint32(l[8:])) }

func (l leaf) score(i int) float64 {
	return math.Float64frombits(le.Uint64(l[leafHead+8*i:]))
}

func (l leaf) setScore(i int, score float64) {
	le.PutUint64(l[leafHead+8*i:], math.Float64bits(score))
}

// bodyAt returns the offset of the member bytes in a leaf of n entries.
func bodyAt(n int) int { return leafHead + entryHead*n }

// end returns the end offset of member i, relative to bodyAt(n).
func (l leaf) end(n, i int) int {
	if i < 0 {
		return 0
	}
	return int(le.Uint32(l[leafHead+8*n+4*i:]))
}

func (l leaf) tags(n int) []byte { return l[leafHead+12*n : leafHead+13*n] }

// member returns member i of n. It aliases the leaf.
func (l leaf) member(n, i int) []byte {
	body := bodyAt(n)
	from, to := body+l.end(n, i-1), body+l.end(n, i)
	return l[from:to:to]
}

// find returns the index of member, or -1. tag is one byte of the member's hash.
func (l leaf) find(member []byte, tag byte) int {
	n := l.len()
	tags := l.tags(n)
	for from := 0; ; from++ {
		i := bytes.IndexByte(tags[from:], tag)
		if i < 0 {
			return -1
		}
		from += i
		if bytes.Equal(l.member(n, from), member) {
			return from
		}
	}
}

// search returns the index of the first entry that is at least k.
func (l leaf) search(k *key) int {
	n := l.len()
	lo, hi := 0, n
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		s := l.score(mid)
		if s < k.score || s == k.score && bytes.Compare(l.member(n, mid), k.member) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

// newLeaf returns an empty leaf with capacity for size bytes.
func newLeaf(size int, gen uint64) leaf {
	l := leaf(rope.Make(max(size, leafHead)))[:leafHead]
	clear(l)
	le.PutUint64(l, gen)
	return l
}

// sizeOf returns the size in bytes of entries [from, to) in a leaf of n entries.
func (l leaf) sizeOf(n, from, to int) int {
	return (to-from)*entryHead + l.end(n, to-1) - l.end(n, from-1)
}

// leafSlack is the spare capacity of a reallocated leaf, in bytes. It is small because leaves are
// numerous and the allocator rounds up further.
const leafSlack = 64

// inserted returns l with k inserted at index i. It works in place if l is unshared (has copy-on-write
// generation gen) and has enough capacity.
func (l leaf) inserted(i int, k *key, tag byte, gen uint64) leaf {
	n, size := l.len(), len(l)+entryHead+len(k.member)
	var to leaf
	if l.gen() == gen && size <= cap(l) {
		to = l[:size]
	} else {
		capacity := size + leafSlack
		if i == n {
			capacity = max(capacity, k.leafCap)
		}
		to = newLeaf(capacity, gen)[:size]
	}
	oldBody, newBody := bodyAt(n), bodyAt(n+1)
	cut := l.end(n, i-1)
	// The columns are copied last to first, so the destination may alias l.
	src := l
	rope.Move(to[newBody+cut+len(k.member):], src[oldBody+cut:])
	rope.Move(to[newBody:newBody+cut], src[oldBody:oldBody+cut])
	rope.Copy(to[newBody+cut:], k.member)
	copyWithGap(to, src, leafHead+12*(n+1), leafHead+12*n, i, n, 1)
	to[leafHead+12*(n+1)+i] = tag
	copyWithGap(to, src, leafHead+8*(n+1), leafHead+8*n, i, n, 4)
	ends := to[leafHead+8*(n+1):]
	for j := i + 1; j <= n; j++ {
		le.PutUint32(ends[4*j:], le.Uint32(ends[4*j:])+uint32(len(k.member)))
	}
	le.PutUint32(ends[4*i:], uint32(cut+len(k.member)))
	copyWithGap(to, src, leafHead, leafHead, i, n, 8)
	to.setScore(i, k.score)
	le.PutUint32(to[8:], uint32(n+1))
	return to
}

// copyWithGap copies n items of width bytes from src[old:] to to[dst:], leaving a one-item gap at index
// i.
func copyWithGap(to, src []byte, dst, old, i, n, width int) {
	copy(to[dst+(i+1)*width:], src[old+i*width:old+n*width])
	copy(to[dst:dst+i*width], src[old:old+i*width])
}

// slice returns a new leaf with entries [from, to) of l.
func (l leaf) slice(from, to int, gen uint64) leaf {
	return newLeaf(leafHead+l.sizeOf(l.len(), from, to)+leafSlack/4, gen).appended(l, from, to)
}

// appended appends entries [from, to) of src to l, which must have enough capacity.
func (l leaf) appended(src leaf, from, to int) leaf {
	sn, n, more := src.len(), l.len(), to-from
	size := len(l) + src.sizeOf(sn, from, to)
	all := n + more
	out := l[:size]
	if n > 0 { // shift the existing columns, last to first
		copy(out[bodyAt(all):], l[bodyAt(n):])
		copy(out[leafHead+12*all:], l[leafHead+12*n:leafHead+13*n])
		copy(out[leafHead+8*all:], l[leafHead+8*n:leafHead+12*n])
	}
	base, begin := out.end(all, n-1), src.end(sn, from-1)
	rope.Move(out[bodyAt(all)+base:], src[bodyAt(sn)+begin:bodyAt(sn)+src.end(sn, to-1)])
	copy(out[leafHead+12*all+n:], src.tags(sn)[from:to])
	ends := out[leafHead+8*all:]
	for j := range more {
		le.PutUint32(ends[4*(n+j):], uint32(base+src.end(sn, from+j)-begin))
	}
	copy(out[leafHead+8*n:], src[leafHead+8*from:leafHead+8*to])
	le.PutUint32(out[8:], uint32(all))
	return out
}

// removed returns l without entries [from, to). It works in place if l is unshared (has copy-on-write
// generation gen) and stays at least half full.
func (l leaf) removed(from, to int, gen uint64) leaf {
	n := l.len()
	if l.gen() != gen || len(l)-l.sizeOf(n, from, to) < cap(l)/2 {
		out := newLeaf(len(l)-l.sizeOf(n, from, to)+leafSlack/4, gen)
		return out.appended(l, 0, from).appended(l, to, n)
	}
	left := n - (to - from)
	a, b := l.end(n, from-1), l.end(n, to-1)
	copy(l[leafHead+8*from:], l[leafHead+8*to:leafHead+8*n])
	ends := l[leafHead+8*left:]
	old := l[leafHead+8*n:]
	copy(ends, old[:4*from]) // work forward, since the destination precedes the source
	for j := from; j < left; j++ {
		le.PutUint32(ends[4*j:], le.Uint32(old[4*(j+to-from):])-uint32(b-a))
	}
	t := l[leafHead+12*left:]
	copy(t, l[leafHead+12*n:leafHead+12*n+from])
	copy(t[from:], l[leafHead+12*n+to:leafHead+13*n])
	body := l[bodyAt(left):]
	oldEnd := len(l)
	copy(body, l[bodyAt(n):bodyAt(n)+a])
	copy(body[a:], l[bodyAt(n)+b:oldEnd])
	le.PutUint32(l[8:], uint32(left))
	return l[:oldEnd-(to-from)*entryHead-(b-a)]
}
