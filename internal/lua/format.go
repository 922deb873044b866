package lua

import (
	"fmt"
	"strings"
)

// stringFormat implements string.format, a type-checked C sprintf.
func stringFormat(c Call) int {
	format := c.string(1)
	out := c.s.newBuffer()
	arg := 1
	for i := 0; i < len(format); i++ {
		if plain := strings.IndexByte(format[i:], '%'); plain != 0 {
			if plain < 0 {
				plain = len(format) - i
			}
			out.string(format[i : i+plain])
			i += plain - 1
			continue
		}
		c.s.step()
		if i++; i < len(format) && format[i] == '%' {
			out.byte('%')
			continue
		}
		if arg++; arg > c.Len() {
			return c.ArgError(arg, "no value")
		}
		d, length := parseDirective(c, format[i:])
		i += length
		d.verb = 0
		if i < len(format) {
			d.verb = format[i]
		}
		out.reserve(128)
		out.b = d.append(c, arg, out.b, &out)
	}
	return c.Return(out.value())
}

// A directive is a parsed format specifier: flags, width, precision and verb.
type directive struct {
	minus, plus, space, sharp, zero bool
	width, precision                int // precision is -1 if there is none
	verb                            byte
}

func parseDirective(c Call, s string) (d directive, length int) {
	i := 0
	for ; i < len(s) && strings.IndexByte("-+ #0", s[i]) >= 0; i++ {
		switch s[i] {
		case '-':
			d.minus = true
		case '+':
			d.plus = true
		case ' ':
			d.space = true
		case '#':
			d.sharp = true
		case '0':
			d.zero = true
		}
	}
	if i >= 6 {
		c.Errorf("invalid format (repeated flags)")
	}
	number := func() (n int) {
		for j := 0; j < 2 && i < len(s) && isDigit(int(s[i])); j++ {
			n = n*10 + int(s[i]-'0')
			i++
		}
		return n
	}
	d.width, d.precision = number(), -1
	if i < len(s) && s[i] == '.' {
		i++
		d.precision = number()
	}
	if i < len(s) && isDigit(int(s[i])) {
		c.Errorf("invalid format (width or precision too long)")
	}
	return d, i
}

func (d directive) append(c Call, arg int, b []byte, out *buffer) []byte {
	switch d.verb {
	case 'c':
		if ch := byte(toInt(c.number(arg))); ch != 0 {
			return d.pad(b, string([]byte{ch}))
		}
		d.width = max(d.width-1, 0) // in C, the NUL terminates the formatted item
		if d.minus {
			return b
		}
		return d.pad(b, "")
	case 'd', 'i':
		return d.integer(b, toInt(c.number(arg)))
	case 'o', 'u', 'x', 'X':
		return d.unsigned(b, toUint(c.number(arg)))
	case 'e', 'E', 'f', 'g', 'G':
		return d.float(b, c.number(arg))
	case 'q':
		out.b = b
		out.quoted(c.string(arg))
		return out.b
	case 's':
		s := c.string(arg)
		if d.precision < 0 && len(s) >= 100 {
			out.b = b
			out.string(s)
			return out.b
		}
		s, _, _ = strings.Cut(s, "\x00")
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		return d.pad(b, s)
	}
	verb := "%" + string([]byte{d.verb})
	if d.verb == 0 {
		verb = "%"
	}
	c.Errorf("invalid option '%s' to 'format'", verb)
	return nil
}

// pad appends s, padded with spaces to the field width.
func (d directive) pad(b []byte, s string) []byte {
	blanks := max(d.width-len(s), 0)
	if !d.minus {
		b = append(b, strings.Repeat(" ", blanks)...)
	}
	b = append(b, s...)
	if d.minus {
		b = append(b, strings.Repeat(" ", blanks)...)
	}
	return b
}

// number appends a sign or prefix and digits, padded to the field width.
func (d directive) number(b []byte, sign, digits string, zeros bool) []byte {
	if zeros && d.zero && !d.minus {
		if missing := d.width - len(sign) - len(digits); missing > 0 {
			digits = strings.Repeat("0", missing) + digits
		}
	}
	return d.pad(b, sign+digits)
}

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.plus:
		return "+"
	case d.space:
		return " "
	}
	return ""
}

// padToPrecision zero-pads an integer's digits to the precision.
func (d directive) padToPrecision(digits string) string {
	if d.precision == 0 && digits == "0" {
		return ""
	}
	return strings.Repeat("0", max(d.precision-len(digits), 0)) + digits
}

func (d directive) integer(b []byte, n int64) []byte {
	if d == (directive{precision: -1, verb: d.verb}) {
		return fmt.Append(b, n)
	}
	digits := fmt.Sprint(n)
	digits = strings.TrimPrefix(digits, "-")
	return d.number(b, d.sign(n < 0), d.padToPrecision(digits), d.precision < 0)
}

func (d directive) unsigned(b []byte, n uint64) []byte {
	verb := d.verb
	if verb == 'u' {
		verb = 'd'
	}
	digits := d.padToPrecision(fmt.Sprintf("%"+string(rune(verb)), n))
	prefix := ""
	if d.sharp && n != 0 {
		switch d.verb {
		case 'x':
			prefix = "0x"
		case 'X':
			prefix = "0X"
		}
	}
	if d.sharp && d.verb == 'o' && !strings.HasPrefix(digits, "0") {
		digits = "0" + digits
	}
	return d.number(b, prefix, digits, d.precision < 0)
}

func (d directive) float(b []byte, f float64) []byte {
	if f != f || f-f != 0 {
		s := string(appendSpecial(nil, f))
		if d.verb < 'a' {
			s = strings.ToUpper(s)
		}
		digits := strings.TrimPrefix(s, "-")
		return d.number(b, d.sign(digits != s), digits, false)
	}
	if d.precision < 0 {
		d.precision = 6
	}
	if d.precision == 0 && d.verb|0x20 == 'g' {
		d.precision = 1
	}
	sharp := ""
	if d.sharp {
		sharp = "#"
	}
	s := fmt.Sprintf("%"+sharp+".*"+string(rune(d.verb)), d.precision, f)
	digits := strings.TrimPrefix(s, "-")
	return d.number(b, d.sign(digits != s), digits, true)
}

// quoted appends s as a Lua string literal.
func (b *buffer) quoted(s string) {
	b.byte('"')
	for i := range len(s) {
		if i&15 == 0 {
			b.s.step()
		}
		switch c := s[i]; c {
		case '"', '\\', '\n':
			b.byte('\\')
			b.byte(c)
		case '\r':
			b.string("\\r")
		case 0:
			b.string("\\000")
		default:
			b.byte(c)
		}
	}
	b.byte('"')
}
