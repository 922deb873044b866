// Package intset implements Redis's intset: the sorted array that encodes a set of integers, in memory
// and in RDB files.
//
// An intset is one byte slice, all little endian: the member width (4 bytes: 2, 4 or 8), the member
// count (4 bytes), and the distinct members in ascending order. The width grows to fit a new member and
// never shrinks.
//
// Like append, edits work in place if capacity allows and return the slice. Functions assume a
// well-formed intset, so untrusted input must pass [Validate] first. An intset is not safe for
// concurrent use.
package intset

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

const header = 8

// MaxLen is the maximum number of members, as in Redis.
const MaxLen = 1 << 30

// New returns an empty intset.
func New() []byte { return AppendEmpty(nil) }

// AppendEmpty appends an empty intset to dst.
func AppendEmpty(dst []byte) []byte { return append(dst, 2, 0, 0, 0, 0, 0, 0, 0) }

// Len returns the number of members.
func Len(s []byte) int { return int(binary.LittleEndian.Uint32(s[4:])) }

// Width returns the bytes each member takes: 2, 4 or 8.
func Width(s []byte) int { return int(s[0]) }

// At returns the ith smallest member, for 0 <= i < Len(s).
func At(s []byte, i int) int64 { return at(s, Width(s), i) }

func at(s []byte, width, i int) int64 {
	p := s[header+i*width:]
	switch width {
	case 2:
		return int64(int16(binary.LittleEndian.Uint16(p)))
	case 4:
		return int64(int32(binary.LittleEndian.Uint32(p)))
	}
	return int64(binary.LittleEndian.Uint64(p))
}

func put(s []byte, width, i int, v int64) {
	p := s[header+i*width:]
	switch width {
	case 2:
		binary.LittleEndian.PutUint16(p, uint16(v))
	case 4:
		binary.LittleEndian.PutUint32(p, uint32(v))
	default:
		binary.LittleEndian.PutUint64(p, uint64(v))
	}
}

func widthOf(v int64) int {
	switch {
	case v >= math.MinInt16 && v <= math.MaxInt16:
		return 2
	case v >= math.MinInt32 && v <= math.MaxInt32:
		return 4
	}
	return 8
}

// Find returns the index of v, or the index at which it would be inserted.
func Find(s []byte, v int64) (i int, found bool) {
	width, n := Width(s), Len(s)
	if n == 0 || v > at(s, width, n-1) { // common: insertion in ascending order
		return n, false
	}
	low, high := 0, n
	for low < high {
		mid := int(uint(low+high) >> 1)
		if at(s, width, mid) < v {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, at(s, width, low) == v
}

// Has reports whether v is a member.
func Has(s []byte, v int64) bool {
	_, found := Find(s, v)
	return found
}

// Add inserts v and reports whether it was new. The set must have fewer than [MaxLen] members.
func Add(s []byte, v int64) ([]byte, bool) {
	if widthOf(v) > Width(s) {
		return widen(s, v), true
	}
	i, found := Find(s, v)
	if found {
		return s, false
	}
	width := Width(s)
	from := header + i*width
	s = slices.Grow(s, width)[:len(s)+width]
	copy(s[from+width:], s[from:])
	put(s, width, i, v)
	setLen(s, Len(s)+1)
	return s, true
}

// widen upgrades s to the width of v and adds v, which is necessarily the new minimum or maximum.
func widen(s []byte, v int64) []byte {
	n, old, width := Len(s), Width(s), widthOf(v)
	size := header + (n+1)*width
	s = slices.Grow(s, size-len(s))[:size]
	shift := 0
	if v < 0 {
		shift = 1
	}
	for i := n - 1; i >= 0; i-- { // iterate backward so that unread members are not overwritten
		put(s, width, i+shift, at(s, old, i))
	}
	if v < 0 {
		put(s, width, 0, v)
	} else {
		put(s, width, n, v)
	}
	s[0] = byte(width)
	setLen(s, n+1)
	return s
}

// Remove deletes v and reports whether it was present.
func Remove(s []byte, v int64) ([]byte, bool) {
	i, found := Find(s, v)
	if !found {
		return s, false
	}
	return Delete(s, i), true
}

// Delete removes member i.
func Delete(s []byte, i int) []byte {
	width := Width(s)
	from := header + i*width
	copy(s[from:], s[from+width:])
	setLen(s, Len(s)-1)
	return s[:len(s)-width]
}

func setLen(s []byte, n int) { binary.LittleEndian.PutUint32(s[4:], uint32(n)) }

var errCorrupt = errors.New("an intset is corrupt")

// Validate checks an untrusted intset. One that passes is safe for all functions in this package.
func Validate(b []byte) error {
	if len(b) < header {
		return errCorrupt
	}
	width := binary.LittleEndian.Uint32(b)
	if width != 2 && width != 4 && width != 8 {
		return errCorrupt
	}
	n := uint64(binary.LittleEndian.Uint32(b[4:]))
	if n > MaxLen || header+n*uint64(width) != uint64(len(b)) {
		return errCorrupt
	}
	for i := 1; i < int(n); i++ {
		if at(b, int(width), i-1) >= at(b, int(width), i) {
			return errCorrupt
		}
	}
	return nil
}
