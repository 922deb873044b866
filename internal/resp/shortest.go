package resp

import (
	"math"
	"math/bits"
)

// Redis formats doubles with the Grisu2 algorithm. Its output always round-trips, but is occasionally
// not the shortest, and it may break ties in the last digit differently from strconv. Replies must
// match Redis, so this file implements Grisu2 too.
//
// Source: Florian Loitsch, Printing Floating-Point Numbers Quickly and Accurately with Integers, 2010.

// extFloat is the extended-precision float f × 2^e.
type extFloat struct {
	f uint64
	e int
}

func (a extFloat) normalize() extFloat {
	n := bits.LeadingZeros64(a.f)
	return extFloat{a.f << n, a.e - n}
}

// mul returns a × b, rounded to 64 bits.
func (a extFloat) mul(b extFloat) extFloat {
	hi, lo := bits.Mul64(a.f, b.f)
	return extFloat{hi + lo>>63, a.e + b.e + 64}
}

const (
	fractionBits = 52
	// Target range of the binary exponent after scaling by a power of ten. It makes the integer part
	// fit in 32 bits.
	exponentMin, exponentMax = -60, -32
	integerDigits            = 10 // decimal digits in 2^32
)

// shortest appends the digits of v, which must be positive and finite, and returns the decimal exponent
// of the last digit.
func shortest(dst []byte, v float64) (digits []byte, exp int) {
	b := math.Float64bits(v)
	f, e := b&(1<<fractionBits-1), int(b>>fractionBits)
	if e == 0 {
		e = 1
	} else {
		f |= 1 << fractionBits
	}
	w := extFloat{f, e - 1075}
	// Any number between the midpoints to the neighboring doubles parses back to v.
	high := extFloat{2*w.f + 1, w.e - 1}.normalize()
	low := extFloat{2*w.f - 1, w.e - 1}
	if f == 1<<fractionBits {
		low = extFloat{4*w.f - 1, w.e - 2} // at a power of two, the lower neighbor is half as far away
	}
	low = extFloat{low.f << (low.e - high.e), high.e}
	ten, k := powerFor(high.e)
	w, high, low = w.normalize().mul(ten), high.mul(ten), low.mul(ten)
	high.f-- // narrow the interval to allow for rounding error
	low.f++
	digits, left := generateDigits(dst, high, high.f-low.f, high.f-w.f)
	return digits, left - k
}

// generateDigits appends digits of high until the remainder is within delta, then rounds the last digit
// toward the exact value, high - off.
func generateDigits(dst []byte, high extFloat, delta, off uint64) (digits []byte, exp int) {
	point := uint(-high.e)
	whole, part := uint32(high.f>>point), high.f&(1<<point-1)
	begin := len(dst)
	div := uint32(1e9)
	for exp = integerDigits - 1; exp >= 0; exp-- {
		if d := whole / div; d > 0 || len(dst) > begin {
			dst = append(dst, '0'+byte(d))
		}
		whole %= div
		if rest := uint64(whole)<<point + part; rest <= delta {
			return roundLastDigit(dst, delta, rest, uint64(div)<<point, off), exp
		}
		div /= 10
	}
	for {
		part, delta, off = part*10, delta*10, off*10
		if d := part >> point; d > 0 || len(dst) > begin {
			dst = append(dst, '0'+byte(d))
		}
		part &= 1<<point - 1
		if part < delta {
			return roundLastDigit(dst, delta, part, 1<<point, off), exp
		}
		exp--
	}
}

// roundLastDigit decrements the last digit while that moves the result closer to the exact value. rest
// is the current remainder and unit is the weight of the last digit.
func roundLastDigit(digits []byte, delta, rest, unit, off uint64) []byte {
	for rest < off && delta-rest >= unit && (rest+unit < off || off-rest > rest+unit-off) {
		digits[len(digits)-1]--
		rest += unit
	}
	return digits
}

// powerFor returns the cached power of ten, and its decimal exponent, that scales a normalized number
// with binary exponent e into [exponentMin, exponentMax].
func powerFor(e int) (extFloat, int) {
	const logTen2 = 0.30102999566398114
	i := (int(-float64(e+len(powers))*logTen2) - firstPower) / powerStep
	for {
		p := power(i)
		switch at := e + p.e + 64; {
		case at < exponentMin:
			i++
		case at > exponentMax:
			i--
		default:
			return p, firstPower + i*powerStep
		}
	}
}

// power is 10^(firstPower + i×powerStep).
func power(i int) extFloat {
	return extFloat{powers[i], (firstPower+i*powerStep)*217706>>16 - 63} // log2(10) × 2^16
}

const firstPower, powerStep = -348, 8

// powers are the powers of ten, rounded to 64 bits.
var powers = [...]uint64{
	0xfa8fd5a0081c0288, 0xbaaee17fa23ebf76, 0x8b16fb203055ac76, 0xcf42894a5dce35ea,
	0x9a6bb0aa55653b2d, 0xe61acf033d1a45df, 0xab70fe17c79ac6ca, 0xff77b1fcbebcdc4f,
	0xbe5691ef416bd60c, 0x8dd01fad907ffc3c, 0xd3515c2831559a83, 0x9d71ac8fada6c9b5,
	0xea9c227723ee8bcb, 0xaecc49914078536d, 0x823c12795db6ce57, 0xc21094364dfb5637,
	0x9096ea6f3848984f, 0xd77485cb25823ac7, 0xa086cfcd97bf97f4, 0xef340a98172aace5,
	0xb23867fb2a35b28e, 0x84c8d4dfd2c63f3b, 0xc5dd44271ad3cdba, 0x936b9fcebb25c996,
	0xdbac6c247d62a584, 0xa3ab66580d5fdaf6, 0xf3e2f893dec3f126, 0xb5b5ada8aaff80b8,
	0x87625f056c7c4a8b, 0xc9bcff6034c13053, 0x964e858c91ba2655, 0xdff9772470297ebd,
	0xa6dfbd9fb8e5b88f, 0xf8a95fcf88747d94, 0xb94470938fa89bcf, 0x8a08f0f8bf0f156b,
	0xcdb02555653131b6, 0x993fe2c6d07b7fac, 0xe45c10c42a2b3b06, 0xaa242499697392d3,
	0xfd87b5f28300ca0e, 0xbce5086492111aeb, 0x8cbccc096f5088cc, 0xd1b71758e219652c,
	0x9c40000000000000, 0xe8d4a51000000000, 0xad78ebc5ac620000, 0x813f3978f8940984,
	0xc097ce7bc90715b3, 0x8f7e32ce7bea5c70, 0xd5d238a4abe98068, 0x9f4f2726179a2245,
	0xed63a231d4c4fb27, 0xb0de65388cc8ada8, 0x83c7088e1aab65db, 0xc45d1df942711d9a,
	0x924d692ca61be758, 0xda01ee641a708dea, 0xa26da3999aef774a, 0xf209787bb47d6b85,
	0xb454e4a179dd1877, 0x865b86925b9bc5c2, 0xc83553c5c8965d3d, 0x952ab45cfa97a0b3,
	0xde469fbd99a05fe3, 0xa59bc234db398c25, 0xf6c69a72a3989f5c, 0xb7dcbf5354e9bece,
	0x88fcf317f22241e2, 0xcc20ce9bd35c78a5, 0x98165af37b2153df, 0xe2a0b5dc971f303a,
	0xa8d9d1535ce3b396, 0xfb9b7cd9a4a7443c, 0xbb764c4ca7a44410, 0x8bab8eefb6409c1a,
	0xd01fef10a657842c, 0x9b10a4e5e9913129, 0xe7109bfba19c0c9d, 0xac2820d9623bf429,
	0x80444b5e7aa7cf85, 0xbf21e44003acdd2d, 0x8e679c2f5e44ff8f, 0xd433179d9c8cb841,
	0x9e19db92b4e31ba9, 0xeb96bf6ebadf77d9, 0xaf87023b9bf0ee6b,
}
