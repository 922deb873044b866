package listpack

import (
	"encoding/binary"
)

const (
	header       = 6
	end          = 0xff
	countUnknown = 0xffff // header count meaning that the elements must be scanned
)

// New returns an empty listpack.
func New() []byte { return AppendEmpty(nil) }

// AppendEmpty appends an empty listpack to dst.
func AppendEmpty(dst []byte) []byte {
	return append(dst, header+1, 0, 0, 0, 0, 0, end)
}

// Empty is the size of a listpack without elements, in bytes.
const Empty = header + 1

// Len returns the number of elements. It takes constant time for up to 65534 elements.
func Len(lp []byte) int {
	if n := binary.LittleEndian.Uint16(lp[4:]); n != countUnknown {
		return int(n)
	}
	n := 0
	for off := First(lp); off >= 0; off = Next(lp, off) {
		n++
	}
	return n
}

// First returns the offset of the first element, or -1 if lp is empty.
func First(lp []byte) int { return orNone(lp, header) }

// Next returns the offset of the element after the one at off, or -1 at the end.
func Next(lp []byte, off int) int {
	if _, n, ok := Short(lp, off); ok {
		return orNone(lp, off+n+2)
	}
	return orNone(lp, off+sizeAt(lp, off))
}

func orNone(lp []byte, off int) int {
	if lp[off] == end {
		return -1
	}
	return off
}

// Last returns the offset of the last element, or -1 if lp is empty.
func Last(lp []byte) int { return Prev(lp, len(lp)-1) }

// Prev returns the offset of the element before off, or -1 if there is none. off may be len(lp)-1, the
// terminator.
func Prev(lp []byte, off int) int {
	if off <= header {
		return -1
	}
	off--
	size, shift := int(lp[off]&127), 7
	for lp[off]&128 != 0 {
		off--
		size |= int(lp[off]&127) << shift
		shift += 7
	}
	return off - size
}

// Seek returns the offset of the element at index, or -1 if it is out of range. A negative index counts
// from the end.
func Seek(lp []byte, index int) int {
	if n := int(binary.LittleEndian.Uint16(lp[4:])); n != countUnknown {
		if index < 0 {
			index += n
		}
		if index < 0 || index >= n {
			return -1
		}
		if index > n/2 {
			index -= n // scanning backward is shorter
		}
	}
	if index < 0 {
		off := Last(lp)
		for ; index < -1 && off >= 0; index++ {
			off = Prev(lp, off)
		}
		return off
	}
	off := First(lp)
	for ; index > 0 && off >= 0; index-- {
		off = Next(lp, off)
	}
	return off
}

// sizeAt returns the size of the element at off, including its backlen.
func sizeAt(lp []byte, off int) int {
	n := bodySize(lp[off:])
	return n + backlenSize(n)
}

// bodySize returns the size of the first element in p, excluding its backlen.
func bodySize(p []byte) int {
	b := p[0]
	switch {
	case b < 0x80:
		return 1
	case b < 0xc0:
		return 1 + int(b&0x3f)
	case b < 0xe0:
		return 2
	case b < 0xf0:
		return 2 + int(b&0x0f)<<8 + int(p[1])
	case b == 0xf0:
		return 5 + int(binary.LittleEndian.Uint32(p[1:]))
	}
	return 1 + intWidth(b)
}

// intWidth returns the width in bytes of a 16- to 64-bit integer, given its encoding byte.
func intWidth(b byte) int {
	switch b {
	case 0xf1:
		return 2
	case 0xf2:
		return 3
	case 0xf3:
		return 4
	}
	return 8
}

// backlenSize returns the length in bytes of the backlen that encodes size. As in Redis, every
// threshold but the first is one lower than necessary.
func backlenSize(size int) int {
	switch {
	case size < 1<<7:
		return 1
	case size < 1<<14-1:
		return 2
	case size < 1<<21-1:
		return 3
	case size < 1<<28-1:
		return 4
	}
	return 5
}

// putBacklen encodes size into dst, which must be backlenSize(size) bytes long.
func putBacklen(dst []byte, size int) {
	for i := len(dst) - 1; i >= 0; i-- {
		dst[i] = byte(size)&127 | 128
		size >>= 7
	}
	dst[0] &= 127
}
