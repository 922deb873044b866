package lua

import (
	"fmt"
	"math"
	"strings"
)

const maxIntegerSize = 32

func structLibrary() []entry {
	return []entry{
		{"pack", structPack},
		{"size", structSize},
		{"unpack", structUnpack},
	}
}

// A layout parses a format string of the struct library, one option at a time.
type layout struct {
	c      Call
	format string
	at     int
	big    bool
	align  int
	total  int // bytes so far
}

// An option is a letter of a format, its size in bytes and the padding before it.
type option struct {
	letter  byte
	size    int
	padding int
}

func (l *layout) next() (o option, ok bool) {
	if l.at == len(l.format) || l.format[l.at] == 0 {
		return o, false
	}
	l.c.s.step()
	o.letter = l.format[l.at]
	l.at++
	o.size = l.size(o.letter)
	if o.size > 1 && l.align > 1 && strings.IndexByte("bBhHlLTfdiI", o.letter) >= 0 {
		align := min(o.size, l.align)
		o.padding = (align - l.total&(align-1)) & (align - 1)
	}
	return o, true
}

func (l *layout) size(letter byte) int {
	switch letter {
	case 'b', 'B', 'x':
		return 1
	case 'h', 'H':
		return 2
	case 'f':
		return 4
	case 'l', 'L', 'T', 'd':
		return 8
	case 'c':
		return l.number(1)
	case 'i', 'I':
		size := l.number(4)
		if size > maxIntegerSize {
			l.c.Errorf("integral size %d is larger than limit of %d", size, maxIntegerSize)
		}
		return size
	}
	return 0 // 's', control options and unknown letters
}

func (l *layout) number(missing int) int {
	if l.at == len(l.format) || !isDigit(int(l.format[l.at])) {
		return missing
	}
	n := 0
	for ; l.at < len(l.format) && isDigit(int(l.format[l.at])); l.at++ {
		if n > (math.MaxInt32-int(l.format[l.at]-'0'))/10 {
			l.c.Errorf("integral size overflow")
		}
		n = n*10 + int(l.format[l.at]-'0')
	}
	return n
}

// number64 returns a number to pack.
func (l *layout) number64(arg int) float64 {
	if arg > l.c.Len() {
		l.c.ArgError(arg, "number expected, got nil")
	}
	return l.c.number(arg)
}

// control applies a non-data option: endianness or alignment.
func (l *layout) control(letter byte) {
	switch letter {
	case ' ':
	case '>':
		l.big = true
	case '<':
		l.big = false
	case '!':
		l.align = l.number(8)
		if l.align == 0 || l.align&(l.align-1) != 0 {
			l.c.Errorf("alignment %d is not a power of 2", l.align)
		}
	default:
		l.c.ArgError(1, fmt.Sprintf("invalid format option '%s'", string([]byte{letter})))
	}
}

func structPack(c Call) int {
	l := layout{c: c, format: c.string(1), align: 1}
	out := c.s.newBuffer()
	arg := 2
	for o, ok := l.next(); ok; o, ok = l.next() {
		out.reserve(o.padding + o.size)
		out.b = append(out.b, make([]byte, o.padding)...)
		switch o.letter {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			out.integer(l.number64(arg), o.size, l.big)
			arg++
		case 'x':
			out.byte(0)
		case 'f':
			out.bits(uint64(math.Float32bits(float32(l.number64(arg)))), 4, l.big)
			arg++
		case 'd':
			out.bits(math.Float64bits(l.number64(arg)), 8, l.big)
			arg++
		case 'c', 's':
			if arg > c.Len() {
				c.ArgError(arg, "string expected, got nil")
			}
			s := c.string(arg)
			if o.letter == 's' || o.size == 0 {
				o.size = len(s)
			}
			if len(s) < o.size {
				return c.ArgError(arg+1, "string too short")
			}
			arg++
			out.string(s[:o.size])
			if o.letter == 's' {
				out.byte(0)
				o.size++
			}
		default:
			l.control(o.letter)
		}
		l.total += o.padding + o.size
	}
	return c.Return(out.value())
}

// integer appends f, converted as by a C cast to an integer of size bytes.
func (b *buffer) integer(f float64, size int, big bool) {
	n := toUint(f)
	if f < 0 {
		n = uint64(toInt(f))
	}
	b.bits(n, size, big)
}

// bits appends the low size bytes of n, zero-extended if size exceeds eight.
func (b *buffer) bits(n uint64, size int, big bool) {
	from := len(b.b)
	for i := range size {
		b.b = append(b.b, byte(n>>(8*i)))
	}
	if big {
		added := b.b[from:]
		for i, j := 0, len(added)-1; i < j; i, j = i+1, j-1 {
			added[i], added[j] = added[j], added[i]
		}
	}
}

func structSize(c Call) int {
	l := layout{c: c, format: c.string(1), align: 1}
	for o, ok := l.next(); ok; o, ok = l.next() {
		switch {
		case o.letter == 's':
			return c.ArgError(1, "option 's' has no fixed size")
		case o.letter == 'c' && o.size == 0:
			return c.ArgError(1, "option 'c0' has no fixed size")
		case !isAlpha(int(o.letter)) && !isDigit(int(o.letter)):
			l.control(o.letter)
		}
		l.total += o.padding + o.size
	}
	return c.Return(Int(l.total))
}

func structUnpack(c Call) int {
	l := layout{c: c, format: c.string(1), align: 1}
	text := c.string(2)
	at := c.optInt(3, 1) - 1
	if at == -1 {
		return c.ArgError(3, "offset must be 1 or greater")
	} else if at < 0 {
		return c.ArgError(2, "data string too short")
	}
	var results []Value
	for l.total = at; ; {
		o, ok := l.next()
		if !ok {
			return c.Return(append(results, Int(l.total+1))...)
		}
		l.total += o.padding
		if l.total > len(text) || o.size > len(text)-l.total {
			return c.ArgError(2, "data string too short")
		}
		if len(results) >= maxResults {
			return c.Errorf("too many results")
		}
		data := text[l.total : l.total+o.size]
		switch o.letter {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'T', 'i', 'I':
			signed := o.letter >= 'a'
			results = append(results, number(readInteger(data, signed, l.big)))
		case 'x':
		case 'f':
			bits := readBits(data, l.big)
			results = append(results, Number(float64(math.Float32frombits(uint32(bits)))))
		case 'd':
			results = append(results, Number(math.Float64frombits(readBits(data, l.big))))
		case 'c':
			if o.size == 0 {
				if len(results) == 0 || !results[len(results)-1].isNumber() {
					return c.Errorf("format 'c0' needs a previous size")
				}
				size := toUint(results[len(results)-1].float())
				results = results[:len(results)-1]
				if size > uint64(len(text)-l.total) {
					return c.ArgError(2, "data string too short")
				}
				o.size = int(size)
				data = text[l.total : l.total+o.size]
			}
			results = append(results, c.s.NewString([]byte(data)))
		case 's':
			end := strings.IndexByte(text[l.total:], 0)
			if end < 0 {
				return c.Errorf("unfinished string in data")
			}
			results = append(results, c.s.NewString([]byte(text[l.total:l.total+end])))
			o.size = end + 1
		default:
			l.control(o.letter)
		}
		l.total += o.size
	}
}

func readBits(data string, big bool) (n uint64) {
	for i := range len(data) {
		if big {
			n = n<<8 | uint64(data[i])
		} else {
			n |= uint64(data[i]) << (8 * i)
		}
	}
	return n
}

func readInteger(data string, signed, big bool) float64 {
	n := readBits(data, big)
	if !signed {
		return float64(n)
	}
	if unused := 64 - 8*len(data); unused > 0 {
		return float64(int64(n<<unused) >> unused)
	}
	return float64(int64(n))
}
