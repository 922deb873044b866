package lua

import (
	"math"
	"math/bits"
)

// bitLibrary returns the LuaBitOp functions, which yield signed 32-bit integers.
func bitLibrary() []entry {
	shift := func(f func(x uint32, by uint) uint32) GoFunc {
		return func(c Call) int { return c.returnBits(f(c.bits(1), uint(c.bits(2)&31))) }
	}
	fold := func(f func(x, y uint32) uint32) GoFunc {
		return func(c Call) int {
			x := c.bits(1)
			for i := 2; i <= c.Len(); i++ {
				x = f(x, c.bits(i))
			}
			return c.returnBits(x)
		}
	}
	return []entry{
		{"arshift", shift(func(x uint32, by uint) uint32 { return uint32(int32(x) >> by) })},
		{"band", fold(func(x, y uint32) uint32 { return x & y })},
		{"bnot", func(c Call) int { return c.returnBits(^c.bits(1)) }},
		{"bor", fold(func(x, y uint32) uint32 { return x | y })},
		{"bswap", func(c Call) int { return c.returnBits(bits.ReverseBytes32(c.bits(1))) }},
		{"bxor", fold(func(x, y uint32) uint32 { return x ^ y })},
		{"lshift", shift(func(x uint32, by uint) uint32 { return x << by })},
		{"rol", shift(func(x uint32, by uint) uint32 { return bits.RotateLeft32(x, int(by)) })},
		{"ror", shift(func(x uint32, by uint) uint32 { return bits.RotateLeft32(x, -int(by)) })},
		{"rshift", shift(func(x uint32, by uint) uint32 { return x >> by })},
		{"tobit", func(c Call) int { return c.returnBits(c.bits(1)) }},
		{"tohex", bitToHex},
	}
}

// bits rounds argument i to an integer and returns its low 32 bits. Adding 2^52 + 2^51 moves them to
// the low end of the mantissa.
func (c Call) bits(i int) uint32 { return uint32(math.Float64bits(c.number(i) + (1<<52 + 1<<51))) }

func (c Call) returnBits(x uint32) int { return c.Return(number(float64(int32(x)))) }

func bitToHex(c Call) int {
	x, n := c.bits(1), 8
	if !c.Arg(2).IsNil() || c.Len() > 1 {
		n = int(int32(c.bits(2)))
	}
	digits := "0123456789abcdef"
	if n < 0 {
		digits, n = "0123456789ABCDEF", -n
	}
	n = min(max(n, 0), 8)
	var hex [8]byte
	for i := n - 1; i >= 0; i-- {
		hex[i] = digits[x&15]
		x >>= 4
	}
	return c.Return(c.s.NewString(hex[:n]))
}
