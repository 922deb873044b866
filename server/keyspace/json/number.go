package json

import (
	"bytes"
	"math"
	"strconv"
)

// safeDigits is the number of decimal digits that always fit in an int64.
const safeDigits = 18

func (p *parser) number() error {
	from := p.at
	if p.src[p.at] == '-' {
		p.at++
	}
	switch digits := p.digits(); {
	case digits == 0:
		return p.unexpected("EOF while parsing a value", "invalid number")
	case digits > 1 && p.src[p.at-digits] == '0':
		p.at = p.at - digits + 1
		return p.fail("invalid number")
	}
	isInt := true
	if p.at < len(p.src) && p.src[p.at] == '.' {
		isInt = false
		if p.at++; p.digits() == 0 {
			return p.unexpected("EOF while parsing a value", "invalid number")
		}
	}
	if p.at < len(p.src) && p.src[p.at]|0x20 == 'e' {
		isInt = false
		if p.at++; p.at < len(p.src) && (p.src[p.at] == '+' || p.src[p.at] == '-') {
			p.at++
		}
		if p.digits() == 0 {
			return p.unexpected("EOF while parsing a value", "invalid number")
		}
	}
	text := p.src[from:p.at]
	if isInt && (len(text) <= safeDigits || isInteger(text)) && string(text) != "-0" {
		p.dst = append(p.dst, text...)
		return nil
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil || math.IsInf(f, 0) {
		return p.fail("number out of range")
	}
	p.dst = AppendFloat(p.dst, f)
	return nil
}

// isInteger reports whether the decimal text fits in an int64 or a uint64.
func isInteger(text []byte) bool {
	if _, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		return true
	}
	_, err := strconv.ParseUint(string(text), 10, 64)
	return err == nil
}

func (p *parser) digits() int {
	from := p.at
	for p.at < len(p.src) && '0' <= p.src[p.at] && p.src[p.at] <= '9' {
		p.at++
	}
	return p.at - from
}

// AppendFloat appends the finite number f in canonical form: the shortest text that round-trips, with a
// fraction or exponent to distinguish it from an integer.
func AppendFloat(dst []byte, f float64) []byte {
	if a := math.Abs(f); a != 0 && (a < 1e-5 || a >= 1e16) {
		from := len(dst)
		dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
		return plainExponent(dst, from)
	}
	from := len(dst)
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	if bytes.IndexByte(dst[from:], '.') < 0 {
		dst = append(dst, '.', '0')
	}
	return dst
}

// plainExponent takes the plus and the leading zero out of the exponent of dst[from:].
func plainExponent(dst []byte, from int) []byte {
	e := from + bytes.IndexByte(dst[from:], 'e') + 1
	digits := e
	if dst[e] == '-' {
		digits = e + 1
	}
	skipped := digits
	for dst[skipped] == '+' || dst[skipped] == '0' {
		skipped++
	}
	return append(dst[:digits], dst[skipped:]...)
}
