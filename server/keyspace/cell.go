package keyspace

import "encoding/binary"

// A cell is an encoded entry:
//
//	0     kind in the low five bits, encoding in the others; zero in a free cell
//	1     flags, and the encoding's fourth bit
//	2     snapshot epoch in which the entry was created or last recorded
//	3-5   access mark, little endian (see Access)
//	      expiry in Unix ms, 8 bytes little endian, if hasExpire
//	      key length, unless keyExternal
//	      value length, unless valueExternal
//	      key, or its 4-byte side table index
//	      value, or its 4-byte side table index
//
// A length below 128 takes one byte; others take two, big endian with the top bit set. A cell occupies
// exactly as many 16-byte units as its contents need, so its size is not stored and a chunk can be
// scanned cell by cell.
type cell []byte

// Flags of a cell.
const (
	hasExpire     = 1 << iota
	keyExternal   // the key is on the Go heap; see sideTable
	valueExternal // the value is on the Go heap; see sideTable

	highEncoding = 1 << 7 // not a flag: the fourth bit of the encoding
)

const (
	kindBits     = 5
	kindMask     = 1<<kindBits - 1
	lowEncodings = 1 << (8 - kindBits)
)

const (
	unitBytes       = 16
	maxCellBytes    = 32 << 10 // a larger entry stores its value in the side table
	maxInlineKey    = 16 << 10 // longer keys are stored in the side table
	maxInlineGrowth = 2 << 10  // a value that grows beyond this moves to the side table
	sideIndexBytes  = 4
	offExpire       = 6
	expireBytes     = 8
)

func (c cell) kind() Kind         { return Kind(c[0] & kindMask) }
func (c cell) encoding() Encoding { return Encoding(c[0]>>kindBits | c[1]>>7*lowEncodings) }
func (c cell) has(flag byte) bool { return c[1]&flag != 0 }
func (c cell) epoch() uint8       { return c[2] }
func (c cell) setEpoch(e uint8)   { c[2] = e }

func (c cell) setType(k Kind, e Encoding) {
	c[0] = byte(k) | byte(e)<<kindBits
	c[1] = c[1]&^highEncoding | byte(e)/lowEncodings<<7
}

func (c cell) access() uint32 { return uint32(c[3]) | uint32(c[4])<<8 | uint32(c[5])<<16 }

func (c cell) setAccess(m uint32) { c[3], c[4], c[5] = byte(m), byte(m>>8), byte(m>>16) }

func (c cell) expireAt() int64 {
	if !c.has(hasExpire) {
		return NoExpire
	}
	return int64(binary.LittleEndian.Uint64(c[offExpire:]))
}

func (c cell) setExpireAt(ms int64) { binary.LittleEndian.PutUint64(c[offExpire:], uint64(ms)) }

// layout gives the offsets and lengths of the parts of a cell.
type layout struct {
	flags    byte
	keyAt    int
	keyLen   int // bytes in the cell; sideIndexBytes if the key is external
	valueLen int // bytes in the cell; sideIndexBytes if the value is external
}

func (l layout) valueAt() int { return l.keyAt + l.keyLen }
func (l layout) size() int    { return l.keyAt + l.keyLen + l.valueLen }
func (l layout) units() int   { return unitsFor(l.size()) }

func unitsFor(size int) int { return (size + unitBytes - 1) / unitBytes }

// layout reads the layout of a live cell.
func (c cell) layout() layout {
	l := layout{flags: c[1] &^ highEncoding, keyLen: sideIndexBytes, valueLen: sideIndexBytes}
	at := offExpire + int(l.flags&hasExpire)*expireBytes
	if l.flags&keyExternal == 0 {
		l.keyLen, at = c.length(at)
	}
	if l.flags&valueExternal == 0 {
		l.valueLen, at = c.length(at)
	}
	l.keyAt = at
	return l
}

// length decodes the length at offset at and also returns the offset after it.
func (c cell) length(at int) (n, end int) {
	n = int(c[at])
	if n < 128 {
		return n, at + 1
	}
	return (n&127)<<8 | int(c[at+1]), at + 2
}

func (c cell) putLength(at, n int) int {
	if n < 128 {
		c[at] = byte(n)
		return at + 1
	}
	c[at], c[at+1] = 128|byte(n>>8), byte(n)
	return at + 2
}

func lengthBytes(n int) int {
	if n < 128 {
		return 1
	}
	return 2
}

// planLayout computes the layout of an entry with the given key and value lengths. external forces the
// value into the side table, which Objects and growing values need.
func planLayout(keyLen, valueLen int, expires, external bool) layout {
	l := layout{keyLen: keyLen, valueLen: valueLen}
	at := offExpire
	if expires {
		l.flags |= hasExpire
		at += expireBytes
	}
	const lengthsMax = 4
	if keyLen > maxInlineKey {
		l.flags |= keyExternal
		l.keyLen = sideIndexBytes
	}
	if external || at+lengthsMax+l.keyLen+valueLen > maxCellBytes {
		l.flags |= valueExternal
		l.valueLen = sideIndexBytes
	}
	if l.flags&keyExternal == 0 {
		at += lengthBytes(l.keyLen)
	}
	if l.flags&valueExternal == 0 {
		at += lengthBytes(l.valueLen)
	}
	l.keyAt = at
	return l
}

// withValue returns l with an inline value of n bytes. keyAt is -1 in the result if the value does not
// fit in a cell.
func (l layout) withValue(n int) layout {
	if n > maxCellBytes-2*unitBytes-l.keyLen {
		return layout{keyAt: -1}
	}
	l.keyAt += lengthBytes(n) - lengthBytes(l.valueLen)
	l.valueLen = n
	return l
}

// putLayout writes flags and lengths.
func (c cell) putLayout(l layout) {
	c[1] = c[1]&highEncoding | l.flags
	at := offExpire + int(l.flags&hasExpire)*expireBytes
	if l.flags&keyExternal == 0 {
		at = c.putLength(at, l.keyLen)
	}
	if l.flags&valueExternal == 0 {
		c.putLength(at, l.valueLen)
	}
}

// inCellKey returns the key bytes, or the encoded side table index if the key is external. inCellValue
// does the same for the value.
func (c cell) inCellKey(l layout) []byte { return c[l.keyAt : l.keyAt+l.keyLen] }

func (c cell) inCellValue(l layout) []byte {
	at := l.valueAt()
	return c[at : at+l.valueLen : at+l.valueLen]
}

func sideIndex(b []byte) uint32       { return binary.LittleEndian.Uint32(b) }
func putSideIndex(b []byte, n uint32) { binary.LittleEndian.PutUint32(b, n) }

// isFree reports whether c is a free cell. A free cell of n units starts with:
//
//	0     zero
//	1-3   n, little endian
//	4-7   next cell on the free list
//	8-11  previous cell on the free list
func (c cell) isFree() bool       { return c[0] == 0 }
func (c cell) freeUnits() int     { return int(c[1]) | int(c[2])<<8 | int(c[3])<<16 }
func (c cell) next() uint32       { return binary.LittleEndian.Uint32(c[4:]) }
func (c cell) prev() uint32       { return binary.LittleEndian.Uint32(c[8:]) }
func (c cell) setNext(ref uint32) { binary.LittleEndian.PutUint32(c[4:], ref) }
func (c cell) setPrev(ref uint32) { binary.LittleEndian.PutUint32(c[8:], ref) }

func (c cell) setFree(units int) {
	binary.LittleEndian.PutUint32(c, uint32(units)<<8)
}
