package lua

import (
	"math"
	"strconv"
	"strings"
)

// parseNumber parses s as Lua 5.1 does with C's strtod. It accepts surrounding white space,
// hexadecimal, "inf" and "nan".
func parseNumber(s string) (float64, bool) {
	if len(s) > 0 && len(s) < 16 { // the common case, exact in a float64
		n := 0
		for i := 0; ; i++ {
			if i == len(s) {
				return float64(n), true
			}
			if s[i]-'0' > 9 {
				break
			}
			n = n*10 + int(s[i]-'0')
		}
	}
	s, _, _ = strings.Cut(s, "\x00") // C strings end at the first NUL
	s = strings.Trim(s, " \t\n\v\f\r")
	digits := strings.TrimLeft(s, "+-")
	if len(s)-len(digits) > 1 || digits == "" {
		return 0, false
	}
	if digits[0]|0x20 == 'i' || digits[0]|0x20 == 'n' {
		return parseWord(s, digits)
	}
	if len(digits) > 1 && digits[0] == '0' && digits[1]|0x20 == 'x' {
		return parseHex(s[0] == '-', digits[2:])
	}
	if strings.Trim(digits, "0123456789.eE+-") != "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(f, 0) {
		return 0, false
	}
	return f, true
}

func parseWord(s, word string) (float64, bool) {
	f := math.NaN()
	switch word = strings.ToLower(word); {
	case word == "inf" || word == "infinity":
		f = math.Inf(1)
	case word == "nan" || strings.HasPrefix(word, "nan(") && strings.HasSuffix(word, ")"):
	default:
		return 0, false
	}
	if s[0] == '-' {
		f = math.Copysign(f, -1)
	}
	return f, true
}

func parseHex(negative bool, digits string) (float64, bool) {
	if digits == "" || strings.Trim(digits, "0123456789abcdefABCDEF.pP+-") != "" {
		return 0, false
	}
	if !strings.ContainsAny(digits, "pP") {
		digits += "p0"
	}
	f, err := strconv.ParseFloat("0x"+digits, 64)
	if err != nil && !math.IsInf(f, 0) {
		return 0, false
	}
	if negative {
		f = -f
	}
	return f, true
}

// appendNumber appends f in Lua's number format, C's %.14g.
func appendNumber(b []byte, f float64) []byte {
	if i := int64(f); float64(i) == f && i > -1e14 && i < 1e14 && (i != 0 || !math.Signbit(f)) {
		return strconv.AppendInt(b, i, 10)
	}
	return appendG(b, f, 14)
}

func formatNumber(f float64) string {
	var scratch [32]byte
	return string(appendNumber(scratch[:0], f))
}

// appendG writes f as C's %.*g does.
func appendG(b []byte, f float64, precision int) []byte {
	if f != f || math.IsInf(f, 0) {
		return appendSpecial(b, f)
	}
	return strconv.AppendFloat(b, f, 'g', max(precision, 1), 64)
}

func appendSpecial(b []byte, f float64) []byte {
	if math.Signbit(f) {
		b = append(b, '-')
	}
	if f != f {
		return append(b, "nan"...)
	}
	return append(b, "inf"...)
}

// toInt converts f like a C cast on x86: out-of-range values become math.MinInt64.
func toInt(f float64) int64 {
	if f >= -1<<63 && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// toUint converts f like a C cast to uint64 on x86.
func toUint(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(toInt(f-1<<63)) ^ 1<<63
	}
	return uint64(toInt(f))
}
