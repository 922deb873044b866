// Package xxh3 computes the XXH3 hashes of 64 and 128 bits, with seed 0 and the default secret.
//
// Source: https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
package xxh3

import (
	"encoding/binary"
	"math/bits"
)

const (
	prime32a = 0x9E3779B1
	prime32b = 0x85EBCA77
	prime32c = 0xC2B2AE3D
	prime64a = 0x9E3779B185EBCA87
	prime64b = 0xC2B2AE3D27D4EB4F
	prime64c = 0x165667B19E3779F9
	prime64d = 0x85EBCA77C2B2AE63
	prime64e = 0x27D4EB2F165667C5
	mixA     = 0x165667919E3779F9
	mixB     = 0x9FB21C651E98DF25
)

const secret = "\xb8\xfe\x6c\x39\x23\xa4\x4b\xbe\x7c\x01\x81\x2c\xf7\x21\xad\x1c\xde\xd4\x6d\xe9\x83\x90\x97\xdb\x72\x40\xa4\xa4\xb7\xb3\x67\x1f" +
	"\xcb\x79\xe6\x4e\xcc\xc0\xe5\x78\x82\x5a\xd0\x7d\xcc\xff\x72\x21\xb8\x08\x46\x74\xf7\x43\x24\x8e\xe0\x35\x90\xe6\x81\x3a\x26\x4c" +
	"\x3c\x28\x52\xbb\x91\xc3\x00\xcb\x88\xd0\x65\x8b\x1b\x53\x2e\xa3\x71\x64\x48\x97\xa2\x0d\xf9\x4e\x38\x19\xef\x46\xa9\xde\xac\xd8" +
	"\xa8\xfa\x76\x3f\xe3\x9c\x34\x3f\xf9\xdc\xbb\xc7\xc7\x0b\x4f\x1d\x8a\x51\xe0\x4b\xcd\xb4\x59\x31\xc8\x9f\x7e\xc9\xd9\x78\x73\x64" +
	"\xea\xc5\xac\x83\x34\xd3\xeb\xc3\xc5\x81\xa0\xff\xfa\x13\x63\xeb\x17\x0d\xdd\x51\xb7\xf0\xda\x49\xd3\x16\x55\x26\x29\xd4\x68\x9e" +
	"\x2b\x16\xbe\x58\x7d\x47\xa1\xfc\x8f\xf8\xb8\xd1\x7a\xd0\x31\xce\x45\xcb\x3a\x8f\x95\x16\x04\x28\xaf\xd7\xfb\xca\xbb\x4b\x40\x7e"

func read32(p []byte, at int) uint64 { return uint64(binary.LittleEndian.Uint32(p[at:])) }
func read64(p []byte, at int) uint64 { return binary.LittleEndian.Uint64(p[at:]) }
func key32(at int) uint64            { return read32([]byte(secret[at:at+4]), 0) }
func key64(at int) uint64            { return read64([]byte(secret[at:at+8]), 0) }

func fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

func avalanche(h uint64) uint64 {
	h = (h ^ h>>37) * mixA
	return h ^ h>>32
}

// avalanche64 is the final step of XXH64.
func avalanche64(h uint64) uint64 {
	h = (h ^ h>>33) * prime64b
	h = (h ^ h>>29) * prime64c
	return h ^ h>>32
}

// mix16 mixes 16 bytes of input with 16 bytes of the secret.
func mix16(p []byte, at, keyAt int) uint64 {
	return fold(read64(p, at)^key64(keyAt), read64(p, at+8)^key64(keyAt+8))
}

// combine packs an input of one to three bytes.
func combine(p []byte) uint32 {
	return uint32(p[len(p)-1]) | uint32(len(p))<<8 | uint32(p[0])<<16 | uint32(p[len(p)/2])<<24
}

// Sum64 returns the 64-bit hash of p.
func Sum64(p []byte) uint64 {
	n := len(p)
	h := uint64(n) * prime64a
	switch {
	case n == 0:
		return avalanche64(key64(56) ^ key64(64))
	case n <= 3:
		return avalanche64(uint64(combine(p)) ^ key32(0) ^ key32(4))
	case n <= 8:
		h = (read32(p, n-4) | read32(p, 0)<<32) ^ key64(8) ^ key64(16)
		h = (h ^ bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)) * mixB
		h = (h ^ (h>>35 + uint64(n))) * mixB
		return h ^ h>>28
	case n <= 16:
		low, high := read64(p, 0)^key64(24)^key64(32), read64(p, n-8)^key64(40)^key64(48)
		return avalanche(uint64(n) + bits.ReverseBytes64(low) + high + fold(low, high))
	case n <= 128:
		for i := range (n-1)/32 + 1 {
			h += mix16(p, 16*i, 32*i) + mix16(p, n-16*(i+1), 32*i+16)
		}
		return avalanche(h)
	case n <= 240:
		for i := range 8 {
			h += mix16(p, 16*i, 16*i)
		}
		h = avalanche(h)
		for i := 8; i < n/16; i++ {
			h += mix16(p, 16*i, 16*(i-8)+3)
		}
		return avalanche(h + mix16(p, n-16, 119))
	}
	acc := accumulate(p)
	return acc.merge(h, 11)
}

// Sum128 returns the 128-bit hash of p.
func Sum128(p []byte) (low, high uint64) {
	switch n := len(p); {
	case n == 0:
		return avalanche64(key64(64) ^ key64(72)), avalanche64(key64(80) ^ key64(88))
	case n <= 3:
		c := combine(p)
		swapped := bits.RotateLeft32(bits.ReverseBytes32(c), 13)
		return avalanche64(uint64(c) ^ key32(0) ^ key32(4)), avalanche64(uint64(swapped) ^ key32(8) ^ key32(12))
	case n <= 8:
		high, low = bits.Mul64((read32(p, 0)|read32(p, n-4)<<32)^key64(16)^key64(24), prime64a+uint64(n)<<2)
		high += low << 1
		low ^= high >> 3
		low = (low ^ low>>35) * mixB
		return low ^ low>>28, avalanche(high)
	case n <= 16:
		last := read64(p, n-8) ^ key64(48) ^ key64(56)
		high, low = bits.Mul64(read64(p, 0)^read64(p, n-8)^key64(32)^key64(40), prime64a)
		high += last + uint64(uint32(last))*(prime32b-1)
		low = (low + uint64(n-1)<<54) ^ bits.ReverseBytes64(high)
		carry, low := bits.Mul64(low, prime64b)
		return avalanche(low), avalanche(carry + high*prime64b)
	case n <= 240:
		return medium128(p)
	}
	acc := accumulate(p)
	return acc.merge(uint64(len(p))*prime64a, 11), acc.merge(^(uint64(len(p)) * prime64b), len(secret)-64-11)
}

// medium128 hashes 17 to 240 bytes.
func medium128(p []byte) (low, high uint64) {
	n := len(p)
	low = uint64(n) * prime64a
	mix32 := func(a, b, keyAt int) {
		low = (low + mix16(p, a, keyAt)) ^ (read64(p, b) + read64(p, b+8))
		high = (high + mix16(p, b, keyAt+16)) ^ (read64(p, a) + read64(p, a+8))
	}
	if n <= 128 {
		for i := (n - 1) / 32; i >= 0; i-- {
			mix32(16*i, n-16*(i+1), 32*i)
		}
	} else {
		for i := range 4 {
			mix32(32*i, 32*i+16, 32*i)
		}
		low, high = avalanche(low), avalanche(high)
		for i := 4; i < n/32; i++ {
			mix32(32*i, 32*i+16, 32*(i-4)+3)
		}
		mix32(n-16, n-32, 103)
	}
	return avalanche(low + high), -avalanche(low*prime64a + high*prime64d + uint64(n)*prime64b)
}

// accumulators are the state for inputs above 240 bytes.
type accumulators [8]uint64

const (
	stripeBytes  = 64
	blockStripes = (len(secret) - stripeBytes) / 8
)

func accumulate(p []byte) accumulators {
	acc := accumulators{prime32c, prime64a, prime64b, prime64c, prime64d, prime32b, prime64e, prime32a}
	var key [len(secret)]byte
	copy(key[:], secret)
	for i := range (len(p) - 1) / stripeBytes {
		acc.add(p[i*stripeBytes:], key[i%blockStripes*8:])
		if (i+1)%blockStripes != 0 {
			continue
		}
		for k, a := range acc {
			acc[k] = (a ^ a>>47 ^ read64(key[len(key)-stripeBytes:], 8*k)) * prime32a
		}
	}
	acc.add(p[len(p)-stripeBytes:], key[len(key)-stripeBytes-7:])
	return acc
}

func (acc *accumulators) add(stripe, key []byte) {
	stripe, key = stripe[:stripeBytes], key[:stripeBytes]
	for i := range acc {
		word := read64(stripe, 8*i)
		keyed := word ^ read64(key, 8*i)
		acc[i^1] += word
		acc[i] += uint64(uint32(keyed)) * (keyed >> 32)
	}
}

func (acc *accumulators) merge(h uint64, keyAt int) uint64 {
	for i := 0; i < len(acc); i += 2 {
		h += fold(acc[i]^key64(keyAt+8*i), acc[i+1]^key64(keyAt+8*i+8))
	}
	return avalanche(h)
}
