package lua

import (
	"strings"
)

func stringLibrary() []entry {
	return []entry{
		{"byte", stringByte},
		{"char", stringChar},
		{"dump", func(c Call) int { return c.Errorf("unable to dump given function") }},
		{"find", func(c Call) int { return search(c, true) }},
		{"format", stringFormat},
		{"gfind", stringGmatch},
		{"gmatch", stringGmatch},
		{"gsub", stringGsub},
		{"len", func(c Call) int { return c.Return(Int(len(c.string(1)))) }},
		{"lower", func(c Call) int { return mapBytes(c, 'A', 'Z') }},
		{"match", func(c Call) int { return search(c, false) }},
		{"rep", stringRep},
		{"reverse", stringReverse},
		{"sub", stringSub},
		{"upper", func(c Call) int { return mapBytes(c, 'a', 'z') }},
	}
}

// position resolves a string index, where negative values count from the end. It returns 0 for an index
// before the start.
func position(i, length int) int {
	if i < 0 {
		i += length + 1
	}
	return max(i, 0)
}

func stringByte(c Call) int {
	s := c.string(1)
	from := position(c.optInt(2, 1), len(s))
	to := min(position(c.optInt(3, from), len(s)), len(s))
	from = max(from, 1)
	if from > to {
		return 0
	}
	n := to - from + 1
	if n+c.Len() > maxResults {
		return c.Errorf("stack overflow (string slice too long)")
	}
	t := c.s.thread
	t.ensure(int(c.base) + n)
	for i := range n {
		t.stack[int(c.base)-1+i] = Int(int(s[from-1+i]))
	}
	return n
}

func stringChar(c Call) int {
	b := c.s.newBytes(c.Len())
	for i := range b {
		n := c.int32(i + 1)
		if n != int(byte(n)) {
			return c.ArgError(i+1, "invalid value")
		}
		b[i] = byte(n)
	}
	return c.Return(Bytes(b))
}

func mapBytes(c Call, from, to byte) int {
	s := c.string(1)
	b := c.s.newBytes(len(s))
	for i := range b {
		b[i] = s[i]
		if from <= s[i] && s[i] <= to {
			b[i] ^= 0x20
		}
	}
	return c.Return(Bytes(b))
}

func stringRep(c Call) int {
	s, n := c.string(1), c.int32(2)
	if n <= 0 || s == "" {
		return c.Return(String(""))
	}
	if n > c.s.limits.String/len(s) {
		return c.Errorf("resulting string too large")
	}
	b := c.s.newBytes(len(s) * n)
	for at := copy(b, s); at < len(b); at *= 2 {
		copy(b[at:], b[:at])
	}
	return c.Return(Bytes(b))
}

func stringReverse(c Call) int {
	s := c.string(1)
	b := c.s.newBytes(len(s))
	for i := range b {
		b[i] = s[len(s)-1-i]
	}
	return c.Return(Bytes(b))
}

func stringSub(c Call) int {
	s := c.string(1)
	from := max(position(c.int(2), len(s)), 1)
	to := min(position(c.optInt(3, -1), len(s)), len(s))
	if from > to {
		return c.Return(String(""))
	}
	return c.Return(c.s.substring(s, from-1, to))
}

// search implements string.find, or string.match if find is false.
func search(c Call, find bool) int {
	s, pattern := c.string(1), c.string(2)
	start := min(max(position(c.optInt(3, 1), len(s))-1, 0), len(s))
	m := newMatcher(c, s, pattern)
	if find && (c.Arg(4).Truthy() || !strings.ContainsAny(m.pattern, "^$*+?.([%-")) {
		c.s.steps -= (len(s) - start) >> 10
		i := strings.Index(s[start:], pattern)
		if i < 0 {
			return c.Return(Nil)
		}
		return c.Return(Int(start+i+1), Int(start+i+len(pattern)))
	}
	p := 0
	if strings.HasPrefix(m.pattern, "^") {
		p = 1
	}
	for i := start; i <= len(s); i++ {
		m.level = 0
		if e := m.match(i, p); e >= 0 {
			if find {
				return m.returnCaptures([]Value{Int(i + 1), Int(e)}, i, e, false)
			}
			return m.returnCaptures(nil, i, e, true)
		}
		if p == 1 {
			break
		}
	}
	return c.Return(Nil)
}

func stringGmatch(c Call) int {
	text, pattern := c.string(1), c.string(2)
	at := 0
	next := c.s.Function(func(c Call) int {
		m := newMatcher(c, text, pattern)
		for i := at; i <= len(text); i++ {
			m.level = 0
			if e := m.match(i, 0); e >= 0 {
				at = e
				if e == i {
					at++
				}
				return m.returnCaptures(nil, i, e, true)
			}
		}
		at = len(text) + 1
		return 0
	})
	next.upvals = []Value{String(text), String(pattern)} // lets memory accounting find both strings
	c.s.charge(functionBytes + 2*valueBytes)
	return c.Return(next.Value())
}

func stringGsub(c Call) int {
	text, pattern, repl := c.string(1), c.string(2), c.Arg(3)
	if !repl.isString() && !repl.isNumber() && !repl.isTable() && !repl.isFunction() {
		return c.ArgError(3, "string/function/table expected")
	}
	maxReplacements := c.optInt32(4, len(text)+1)
	m := newMatcher(c, text, pattern)
	p := 0
	if strings.HasPrefix(m.pattern, "^") {
		p = 1
	}
	out := c.s.newBuffer()
	i, n := 0, 0
	for n < maxReplacements {
		m.level = 0
		e := m.match(i, p)
		if e >= 0 {
			n++
			m.replace(&out, repl, i, e)
		}
		if e > i {
			i = e
		} else if i < len(text) {
			out.byte(text[i])
			i++
		} else {
			break
		}
		if p == 1 {
			break
		}
	}
	if i < len(text) {
		out.string(text[i:])
	}
	return c.Return(out.value(), Int(n))
}

// replace appends the replacement for the match text[start:end].
func (m *matcher) replace(out *buffer, repl Value, start, end int) {
	v := Nil
	switch {
	case repl.isTable():
		v = m.c.s.index(nil, repl, m.capture(0, start, end))
	case repl.isFunction():
		args := make([]Value, 0, 4)
		for i := range max(m.level, 1) {
			args = append(args, m.capture(i, start, end))
		}
		if r := m.c.s.callFromGo(repl, args...); len(r) > 0 {
			v = r[0]
		}
	default:
		m.expand(out, m.c.string(3), start, end)
		return
	}
	if !v.Truthy() {
		out.string(m.text[start:end])
		return
	}
	s, ok := v.ToString()
	if !ok {
		m.c.Errorf("invalid replacement value (a %s)", v.Type())
	}
	out.string(s)
}

// expand appends a replacement string, substituting captures for %1 to %9 and the whole match for %0.
func (m *matcher) expand(out *buffer, repl string, start, end int) {
	for i := 0; i < len(repl); i++ {
		if i&15 == 15 {
			m.c.s.step()
		}
		if repl[i] != '%' {
			out.byte(repl[i])
			continue
		}
		if i++; i == len(repl) {
			out.byte(0) // C Lua copies the terminating NUL here
			return
		}
		switch d := repl[i]; {
		case !isDigit(int(d)):
			out.byte(d)
		case d == '0':
			out.string(m.text[start:end])
		default:
			s, _ := m.capture(int(d-'1'), start, end).ToString()
			out.string(s)
		}
	}
}
