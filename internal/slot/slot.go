// Package slot maps keys to Redis Cluster hash slots.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
package slot

import (
	"bytes"
	"encoding/binary"
)

// Count is the number of slots.
const Count = 16384

// Of returns the hash slot of key. If the key has a hash tag, such as {user1}, only the tag is hashed.
func Of(key []byte) int { return int(crc(hashTag(key)) & (Count - 1)) }

// hashTag returns the bytes between the first { and the next }, or the whole key if the tag is missing
// or empty.
func hashTag(key []byte) []byte {
	open := bytes.IndexByte(key, '{')
	if open < 0 {
		return key
	}
	if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
		return key[open+1 : open+1+n]
	}
	return key
}

// polynomial is the CRC-16/XMODEM polynomial.
const polynomial = 0x1021

// crcTables holds the slicing-by-8 lookup tables: entry [n][b] is the CRC of byte b followed by n zero
// bytes. The CRC of eight bytes is the XOR of eight independent lookups.
var crcTables = func() (t [8][256]uint16) {
	for b := range 256 {
		r := uint16(b) << 8
		for range 8 {
			top := r >> 15
			r = r<<1 ^ top*polynomial
		}
		t[0][b] = r
	}
	for n := 1; n < len(t); n++ {
		for b := range 256 {
			r := t[n-1][b]
			t[n][b] = r<<8 ^ t[0][r>>8]
		}
	}
	return t
}()

func crc(b []byte) uint16 {
	t, r := &crcTables, uint16(0)
	for ; len(b) >= 8; b = b[8:] {
		v := binary.BigEndian.Uint64(b) ^ uint64(r)<<48
		r = t[7][v>>56] ^ t[6][v>>48&255] ^ t[5][v>>40&255] ^ t[4][v>>32&255] ^
			t[3][v>>24&255] ^ t[2][v>>16&255] ^ t[1][v>>8&255] ^ t[0][v&255]
	}
	if len(b) >= 4 {
		v := binary.BigEndian.Uint32(b) ^ uint32(r)<<16
		r = t[3][v>>24] ^ t[2][v>>16&255] ^ t[1][v>>8&255] ^ t[0][v&255]
		b = b[4:]
	}
	for _, c := range b {
		r = r<<8 ^ t[0][byte(r>>8)^c]
	}
	return r
}
