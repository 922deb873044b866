package lzf

import (
	"encoding/binary"
	"math/bits"
)

// Compressor compresses strings, reusing a 256 KiB hash table that is allocated on first use. The zero
// value is ready for use. Not safe for concurrent use.
type Compressor struct {
	// table maps the hash of three bytes to their most recent position plus base. Entries below base
	// belong to earlier inputs, so raising base invalidates them without clearing the table.
	table *[1 << hashBits]uint32
	base  uint32
}

// Append compresses src and appends the result to dst if it is at most limit
// bytes long. Otherwise it returns dst unchanged and false. src may not exceed
// 1 GiB.
func (c *Compressor) Append(dst, src []byte, limit int) ([]byte, bool) {
	if len(src) == 0 || limit <= 0 {
		return dst, false
	}
	c.prepareTable(len(src))
	base, out, end := c.base, dst, len(src)-2 // fewer than three bytes remain from end on
	c.base += uint32(len(src))
	done := 0 // out encodes src[:done]
	for {
		pos, ref := c.findMatch(src, done, base)
		// The limit is checked as liblzf does, which reserves the length byte of the next literal run.
		literals := pos - done
		used := len(out) - len(dst) + literals + literals/maxLiteral + 1
		if pos >= end {
			if used+3 > limit {
				return dst, false
			}
			return appendLiterals(out, src[done:]), true
		}
		if used+3+min(literals%maxLiteral, 1) >= limit {
			return dst, false
		}
		n := matchLen(src, ref, pos)
		out, done = appendReference(appendLiterals(out, src[done:pos]), pos-ref, n), pos+n
		if done < end { // only the last two positions of the match are added to the table
			four := binary.BigEndian.Uint32(src[done-2:])
			c.table[hash(four>>8)] = base + uint32(done-2)
			c.table[hash(four&0xffffff)] = base + uint32(done-1)
		}
	}
}

// prepareTable readies the table for an input of n bytes, clearing it if positions would overflow. base
// stays above zero, which marks an unused slot.
func (c *Compressor) prepareTable(n int) {
	if c.table == nil {
		c.table = new([1 << hashBits]uint32)
		c.base = 1
	}
	if uint64(c.base)+uint64(n) >= 1<<32 {
		clear(c.table[:])
		c.base = 1
	}
}

// findMatch returns the first position from pos on whose three bytes also occur at ref, and adds the
// positions up to it to the table. Without a match, it stops where fewer than three bytes remain.
func (c *Compressor) findMatch(src []byte, pos int, base uint32) (_, ref int) {
	if pos+2 >= len(src) {
		return pos, 0
	}
	table, three := c.table, uint32(src[pos])<<8|uint32(src[pos+1])
	for _, b := range src[pos+2:] {
		three = (three<<8 | uint32(b)) & 0xffffff
		slot := &table[hash(three)]
		ref = int(*slot) - int(base)
		*slot = base + uint32(pos)
		// A match at position 0 is never used; Redis's liblzf does not either.
		if ref > 0 && pos-ref <= maxDistance && binary.BigEndian.Uint32(src[ref:])>>8 == three {
			break
		}
		pos++
	}
	return pos, ref
}

// hash maps three bytes, in big-endian order, to a slot.
func hash(three uint32) uint32 { return (three>>(24-hashBits) - three*5) & hashMask }

func appendLiterals(out, literals []byte) []byte {
	for len(literals) > 0 {
		n := min(len(literals), maxLiteral)
		out, literals = append(append(out, byte(n-1)), literals[:n]...), literals[n:]
	}
	return out
}

// appendReference appends a back-reference to n bytes at the given distance.
func appendReference(out []byte, distance, n int) []byte {
	if distance--; n-2 < 7 {
		return append(out, byte(distance>>8+(n-2)<<5), byte(distance))
	}
	return append(out, byte(distance>>8+7<<5), byte(n-2-7), byte(distance))
}

// matchLen returns the length of the match between ref and pos, whose first three bytes are known to be
// equal. It stops exactly where liblzf does: two bytes before the end of the input, except that 16
// bytes are compared without that check if enough input remains.
func matchLen(src []byte, ref, pos int) int {
	n, longest := 3, min(len(src)-pos-2, maxMatch)
	if longest > 16 {
		longest = max(longest, 19)
	}
	for ; n+8 <= longest; n += 8 {
		if diff := binary.LittleEndian.Uint64(src[ref+n:]) ^ binary.LittleEndian.Uint64(src[pos+n:]); diff != 0 {
			return n + bits.TrailingZeros64(diff)/8
		}
	}
	for n < longest && src[ref+n] == src[pos+n] {
		n++
	}
	return n
}
