package resp

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// AppendDouble appends f as Redis 7.2 formats a double in replies. Integers up to 2^62 are printed in
// full. Other values use the shortest digits that round-trip, in fixed notation for moderate exponents
// and scientific notation otherwise. The special values are "inf", "-inf", "nan" and "-0".
func AppendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case f == 0 && math.Signbit(f):
		return append(dst, "-0"...)
	case f == math.Trunc(f) && math.Abs(f) <= 1<<62:
		return strconv.AppendInt(dst, int64(f), 10)
	}
	if f < 0 {
		dst, f = append(dst, '-'), -f
	}
	var scratch [20]byte
	digits, last := shortest(scratch[:0], f)
	return appendDigits(dst, digits, last+len(digits)-1)
}

// appendDigits appends 0.d1d2d3… × 10^(exp+1). Like Redis 7.2, it chooses fixed or scientific
// notation by the exponent of the last digit.
func appendDigits(dst, digits []byte, exp int) []byte {
	last := exp - len(digits) + 1
	size := max(exp, -exp)
	switch {
	case last >= 0 && size < len(digits)+7:
		dst = append(dst, digits...)
		return appendZeros(dst, last)
	case last < 0 && (last > -7 || size < 4):
		if exp < 0 {
			dst = append(dst, "0."...)
			dst = appendZeros(dst, -exp-1)
			return append(dst, digits...)
		}
		dst = append(dst, digits[:exp+1]...)
		dst = append(dst, '.')
		return append(dst, digits[exp+1:]...)
	}
	dst = append(dst, digits[0])
	if len(digits) > 1 {
		dst = append(dst, '.')
		dst = append(dst, digits[1:]...)
	}
	dst = append(dst, 'e', "+-"[bit.Of(exp < 0)])
	return strconv.AppendInt(dst, int64(size), 10)
}

func appendZeros(dst []byte, n int) []byte {
	for range n {
		dst = append(dst, '0')
	}
	return dst
}
