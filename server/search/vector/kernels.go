package vector

import (
	"math"
	"math/bits"
)

// Portable Go distance kernels for two vectors of equal length. The assembly versions sum in a
// different order, so floating-point results may differ by rounding.

func plainDotFloat32(a, b []byte) float32 {
	var s0, s1, s2, s3 float32
	b = b[:len(a)]
	for ; len(a) >= 16; a, b = a[16:], b[16:] {
		s0 += math.Float32frombits(le.Uint32(a)) * math.Float32frombits(le.Uint32(b))
		s1 += math.Float32frombits(le.Uint32(a[4:])) * math.Float32frombits(le.Uint32(b[4:]))
		s2 += math.Float32frombits(le.Uint32(a[8:])) * math.Float32frombits(le.Uint32(b[8:]))
		s3 += math.Float32frombits(le.Uint32(a[12:])) * math.Float32frombits(le.Uint32(b[12:]))
	}
	for ; len(a) >= 4; a, b = a[4:], b[4:] {
		s0 += math.Float32frombits(le.Uint32(a)) * math.Float32frombits(le.Uint32(b))
	}
	return s0 + s1 + (s2 + s3)
}

func plainL2Float32(a, b []byte) float32 {
	var s0, s1 float32
	b = b[:len(a)]
	for ; len(a) >= 8; a, b = a[8:], b[8:] {
		d0 := math.Float32frombits(le.Uint32(a)) - math.Float32frombits(le.Uint32(b))
		d1 := math.Float32frombits(le.Uint32(a[4:])) - math.Float32frombits(le.Uint32(b[4:]))
		s0 += d0 * d0
		s1 += d1 * d1
	}
	if len(a) > 0 {
		d := math.Float32frombits(le.Uint32(a)) - math.Float32frombits(le.Uint32(b))
		s0 += d * d
	}
	return s0 + s1
}

func plainDotFloat64(a, b []byte) float64 {
	var s float64
	for i := 0; i < len(a); i += 8 {
		s += math.Float64frombits(le.Uint64(a[i:])) * math.Float64frombits(le.Uint64(b[i:]))
	}
	return s
}

func plainL2Float64(a, b []byte) float64 {
	var s float64
	for i := 0; i < len(a); i += 8 {
		d := math.Float64frombits(le.Uint64(a[i:])) - math.Float64frombits(le.Uint64(b[i:]))
		s += d * d
	}
	return s
}

func plainDotFloat16(a, b []byte) (s float32) {
	for i := 0; i < len(a); i += 2 {
		s += fromFloat16(le.Uint16(a[i:])) * fromFloat16(le.Uint16(b[i:]))
	}
	return s
}

func plainL2Float16(a, b []byte) (s float32) {
	for i := 0; i < len(a); i += 2 {
		d := fromFloat16(le.Uint16(a[i:])) - fromFloat16(le.Uint16(b[i:]))
		s += d * d
	}
	return s
}

func plainDotBFloat16(a, b []byte) (s float32) {
	for i := 0; i < len(a); i += 2 {
		s += fromBFloat16(le.Uint16(a[i:])) * fromBFloat16(le.Uint16(b[i:]))
	}
	return s
}

func plainL2BFloat16(a, b []byte) (s float32) {
	for i := 0; i < len(a); i += 2 {
		d := fromBFloat16(le.Uint16(a[i:])) - fromBFloat16(le.Uint16(b[i:]))
		s += d * d
	}
	return s
}

func plainDotInt8(a, b []byte) (s int32) {
	b = b[:len(a)]
	for i := range a {
		s += int32(int8(a[i])) * int32(int8(b[i]))
	}
	return s
}

// dotUint8 has no assembly version because UINT8 is rarely used.
func dotUint8(a, b []byte) (s uint32) {
	b = b[:len(a)]
	for i := range a {
		s += uint32(a[i]) * uint32(b[i])
	}
	return s
}

// plainHamming returns the Hamming distance. The length must be a multiple of 8 bytes.
func plainHamming(a, b []byte) (n int32) {
	b = b[:len(a)]
	for ; len(a) >= 8; a, b = a[8:], b[8:] {
		n += int32(bits.OnesCount64(le.Uint64(a) ^ le.Uint64(b)))
	}
	return n
}

// inBlocks returns a kernel that passes the block-aligned prefix to bulk and the remainder to tail.
func inBlocks[T int32 | float32 | float64](block int, bulk, tail func(a, b []byte) T) func(a, b []byte) T {
	return func(a, b []byte) T {
		n := len(a) &^ (block - 1)
		if n == len(a) {
			return bulk(a, b)
		}
		return bulk(a[:n], b[:n]) + tail(a[n:], b[n:])
	}
}
