package lua

import (
	"strings"
	"unsafe"
)

const (
	maxCaptures     = 32
	maxMatchDepth   = 10000 // recursion limit; Lua 5.1 is limited only by the C stack
	captureOpen     = -1
	capturePosition = -2
)

// A matcher matches a Lua pattern against a string, by backtracking.
type matcher struct {
	c        Call
	text     string
	pattern  string
	level    int // number of captures started
	depth    int
	captures [maxCaptures]struct{ start, length int }
}

// newMatcher returns a matcher for pattern, which is truncated at its first NUL.
func newMatcher(c Call, text, pattern string) matcher {
	c.s.Work(len(pattern))
	pattern, _, _ = strings.Cut(pattern, "\x00")
	return matcher{c: c, text: text, pattern: pattern}
}

// match matches pattern[p:] at text[i:] and returns the end offset, or -1.
func (m *matcher) match(i, p int) int {
	if m.depth++; m.depth > maxMatchDepth {
		m.c.Errorf("pattern too complex")
	}
	m.c.s.step()
	end := m.matchItems(i, p)
	m.depth--
	return end
}

func (m *matcher) matchItems(i, p int) int {
	for p < len(m.pattern) {
		m.c.s.step()
		switch m.pattern[p] {
		case '(':
			if p+1 < len(m.pattern) && m.pattern[p+1] == ')' {
				return m.startCapture(i, p+2, capturePosition)
			}
			return m.startCapture(i, p+1, captureOpen)
		case ')':
			return m.endCapture(i, p+1)
		case '$':
			if p+1 == len(m.pattern) {
				if i == len(m.text) {
					return i
				}
				return -1
			}
		case '%':
			if p+1 == len(m.pattern) {
				break // a trailing % is malformed; classEnd raises the error
			}
			switch next := m.pattern[p+1]; {
			case next == 'b':
				if i = m.balance(i, p+2); i < 0 {
					return -1
				}
				p += 4
				continue
			case next == 'f':
				p += 2
				if p == len(m.pattern) || m.pattern[p] != '[' {
					m.c.Errorf("missing '[' after '%%f' in pattern")
				}
				end := m.classEnd(p)
				before, now := byte(0), byte(0)
				if i > 0 {
					before = m.text[i-1]
				}
				if i < len(m.text) {
					now = m.text[i]
				}
				if m.inSet(before, p, end-1) || !m.inSet(now, p, end-1) {
					return -1
				}
				p = end
				continue
			case isDigit(int(next)):
				if i = m.backReference(i, next); i < 0 {
					return -1
				}
				p += 2
				continue
			}
		}
		end := m.classEnd(p)
		repeat := byte(0)
		if end < len(m.pattern) {
			repeat = m.pattern[end]
		}
		switch repeat {
		case '?':
			if i < len(m.text) && m.single(m.text[i], p, end) {
				if e := m.match(i+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
		case '*':
			return m.matchGreedy(i, p, end, 0)
		case '+':
			return m.matchGreedy(i, p, end, 1)
		case '-':
			return m.matchLazy(i, p, end)
		default:
			if i >= len(m.text) || !m.single(m.text[i], p, end) {
				return -1
			}
			i++
			p = end
		}
	}
	return i
}

// matchGreedy repeats the item pattern[p:end] as often as possible, then backtracks to no fewer than
// minCount repetitions.
func (m *matcher) matchGreedy(i, p, end, minCount int) int {
	n := 0
	for i+n < len(m.text) && m.single(m.text[i+n], p, end) {
		if n++; n&15 == 0 {
			m.c.s.step()
		}
	}
	for ; n >= minCount; n-- {
		if e := m.match(i+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

func (m *matcher) matchLazy(i, p, end int) int {
	for {
		if e := m.match(i, end+1); e >= 0 {
			return e
		}
		if i >= len(m.text) || !m.single(m.text[i], p, end) {
			return -1
		}
		i++
	}
}

func (m *matcher) startCapture(i, p, kind int) int {
	if m.level >= maxCaptures {
		m.c.Errorf("too many captures")
	}
	m.captures[m.level].start, m.captures[m.level].length = i, kind
	m.level++
	e := m.match(i, p)
	if e < 0 {
		m.level--
	}
	return e
}

func (m *matcher) endCapture(i, p int) int {
	open := m.level - 1
	for ; open >= 0 && m.captures[open].length != captureOpen; open-- {
	}
	if open < 0 {
		m.c.Errorf("invalid pattern capture")
	}
	m.captures[open].length = i - m.captures[open].start
	e := m.match(i, p)
	if e < 0 {
		m.captures[open].length = captureOpen
	}
	return e
}

// balance matches %bxy.
func (m *matcher) balance(i, p int) int {
	if p+1 >= len(m.pattern) {
		m.c.Errorf("unbalanced pattern")
	}
	open, closing := m.pattern[p], m.pattern[p+1]
	if i >= len(m.text) || m.text[i] != open {
		return -1
	}
	for level := 1; ; {
		if i++; i >= len(m.text) {
			return -1
		}
		if i&15 == 0 {
			m.c.s.step()
		}
		switch m.text[i] {
		case closing:
			if level--; level == 0 {
				return i + 1
			}
		case open:
			level++
		}
	}
}

func (m *matcher) backReference(i int, digit byte) int {
	n := int(digit) - '1'
	if n < 0 || n >= m.level || m.captures[n].length == captureOpen {
		m.c.Errorf("invalid capture index")
	}
	capture := m.captures[n]
	if capture.length < 0 { // a position capture never matches
		return -1
	}
	m.c.s.chargeCompare(capture.length)
	if strings.HasPrefix(m.text[i:], m.text[capture.start:capture.start+capture.length]) {
		return i + capture.length
	}
	return -1
}

// classEnd returns the end offset of the single-character item at pattern[p].
func (m *matcher) classEnd(p int) int {
	switch m.pattern[p] {
	case '%':
		if p+1 == len(m.pattern) {
			m.c.Errorf("malformed pattern (ends with '%%')")
		}
		return p + 2
	case '[':
		p++
		if p < len(m.pattern) && m.pattern[p] == '^' {
			p++
		}
		for first := true; ; first = false {
			if p >= len(m.pattern) {
				m.c.Errorf("malformed pattern (missing ']')")
			}
			if m.pattern[p] == ']' && !first {
				return p + 1
			}
			if p&15 == 0 {
				m.c.s.step()
			}
			if m.pattern[p] == '%' && p+1 < len(m.pattern) {
				p++
			}
			p++
		}
	}
	return p + 1
}

// single reports whether c matches the item pattern[p:end].
func (m *matcher) single(c byte, p, end int) bool {
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(c, m.pattern[p+1])
	case '[':
		return m.inSet(c, p, end-1)
	}
	return m.pattern[p] == c
}

// inSet reports whether c is in the set whose brackets are at p and last.
func (m *matcher) inSet(c byte, p, last int) bool {
	yes := true
	p++
	if m.pattern[p] == '^' {
		yes = false
		p++
	}
	for ; p < last; p++ {
		if p&15 == 0 {
			m.c.s.step()
		}
		switch {
		case m.pattern[p] == '%':
			p++
			if inClass(c, m.pattern[p]) {
				return yes
			}
		case p+2 < last && m.pattern[p+1] == '-':
			if m.pattern[p] <= c && c <= m.pattern[p+2] {
				return yes
			}
			p += 2
		case m.pattern[p] == c:
			return yes
		}
	}
	return !yes
}

// inClass reports whether c is in the class %class. An uppercase letter negates the class.
func inClass(c, class byte) bool {
	var yes bool
	lower := class | 0x20
	letter := 'a' <= c|0x20 && c|0x20 <= 'z'
	digit := '0' <= c && c <= '9'
	switch lower {
	case 'a':
		yes = letter
	case 'c':
		yes = c < ' ' || c == 127
	case 'd':
		yes = digit
	case 'l':
		yes = 'a' <= c && c <= 'z'
	case 'p':
		yes = ' ' < c && c < 127 && !letter && !digit
	case 's':
		yes = c == ' ' || '\t' <= c && c <= '\r'
	case 'u':
		yes = 'A' <= c && c <= 'Z'
	case 'w':
		yes = letter || digit
	case 'x':
		yes = digit || 'a' <= c|0x20 && c|0x20 <= 'f'
	case 'z':
		yes = c == 0
	default:
		return class == c
	}
	if !letterClass(class) {
		return class == c
	}
	return yes != (class < 'a')
}

func letterClass(class byte) bool { return 'a' <= class|0x20 && class|0x20 <= 'z' }

// capture returns capture n of the match text[start:end]. If the pattern has no captures, capture 0 is
// the whole match.
func (m *matcher) capture(n, start, end int) Value {
	if n >= m.level {
		if n != 0 {
			m.c.Errorf("invalid capture index")
		}
		return m.c.s.substring(m.text, start, end)
	}
	c := m.captures[n]
	switch c.length {
	case captureOpen:
		m.c.Errorf("unfinished capture")
	case capturePosition:
		return Int(c.start + 1)
	}
	return m.c.s.substring(m.text, c.start, c.start+c.length)
}

// returnCaptures sets the Lua results to first followed by the captures. If there are none and whole is
// true, it uses the whole match.
func (m *matcher) returnCaptures(first []Value, start, end int, whole bool) int {
	n := m.level
	if n == 0 && whole {
		n = 1
	}
	t := m.c.s.thread
	t.ensure(int(m.c.base) + len(first) + n)
	for i := range n {
		v := m.capture(i, start, end)
		t.stack[int(m.c.base)-1+len(first)+i] = v
	}
	return copy(t.stack[m.c.base-1:], first) + n
}

// substring returns text[start:end]. It copies substrings of long strings, so that a small result does
// not pin a large string.
func (s *State) substring(text string, start, end int) Value {
	part := text[start:end]
	switch {
	case len(part) == 1:
		return singleByte(part[0])
	case len(text) <= 64 || len(part) == len(text):
		return String(part)
	}
	return s.NewString(unsafe.Slice(unsafe.StringData(part), len(part)))
}
