package json

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"math/bits"
	"slices"
	"strconv"
	"unicode/utf8"
)

// DepthMax is the maximum nesting depth of arrays and objects.
const DepthMax = 127

// SyntaxError describes invalid JSON. Line and Column are one-based, and Column counts bytes.
type SyntaxError struct {
	Reason       string
	Line, Column int
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s at line %d column %d", e.Reason, e.Line, e.Column)
}

// Append validates the JSON text src and appends its canonical form (see the package comment) to dst.
// For duplicate object keys the last value wins. src may start with a byte order mark.
func Append(dst, src []byte) ([]byte, error) {
	p := parser{src: bytes.TrimPrefix(src, []byte("\xef\xbb\xbf")), dst: dst}
	if err := p.document(); err != nil {
		return dst, err
	}
	return p.dst, nil
}

type parser struct {
	src   []byte
	at    int
	dst   []byte
	depth int
	// memberStarts is a stack of the offsets in dst of the members of all open objects.
	memberStarts []int
	table        []int // scratch space for hasDuplicateKeysHashed
}

func (p *parser) document() error {
	if err := p.value(); err != nil {
		return err
	}
	if p.space(); p.at < len(p.src) {
		return p.fail("trailing characters")
	}
	return nil
}

// fail returns a SyntaxError at offset p.at.
func (p *parser) fail(reason string) error {
	before := p.src[:min(p.at, len(p.src))]
	line := 1 + bytes.Count(before, []byte{'\n'})
	column := len(before) - (bytes.LastIndexByte(before, '\n') + 1)
	if p.at < len(p.src) {
		column++
	}
	return &SyntaxError{reason, line, column}
}

// space skips white space.
func (p *parser) space() {
	for p.at < len(p.src) {
		switch p.src[p.at] {
		case ' ', '\t', '\n', '\r':
			p.at++
		default:
			return
		}
	}
}

// next skips whitespace and peeks at the next byte. It returns 0 at the end of input.
func (p *parser) next() byte {
	if p.at < len(p.src) && p.src[p.at] > ' ' {
		return p.src[p.at]
	}
	if p.space(); p.at < len(p.src) {
		return p.src[p.at]
	}
	return 0
}

func (p *parser) value() error {
	switch c := p.next(); {
	case c == '"':
		return p.string()
	case c == '{':
		return p.nested(p.object)
	case c == '[':
		return p.nested(p.array)
	case c == '-' || '0' <= c && c <= '9':
		return p.number()
	case c == 't':
		return p.word("true")
	case c == 'f':
		return p.word("false")
	case c == 'n':
		return p.word("null")
	case p.at == len(p.src):
		return p.fail("EOF while parsing a value")
	}
	return p.fail("expected value")
}

func (p *parser) word(w string) error {
	for i := range len(w) {
		if p.at == len(p.src) {
			return p.fail("EOF while parsing a value")
		}
		if p.src[p.at] != w[i] {
			return p.fail("expected ident")
		}
		p.at++
	}
	p.dst = append(p.dst, w...)
	return nil
}

func (p *parser) nested(container func() error) error {
	if p.depth == DepthMax {
		return p.fail("recursion limit exceeded")
	}
	p.depth++
	p.at++
	err := container()
	p.depth--
	return err
}

func (p *parser) array() error {
	p.dst = append(p.dst, '[')
	if p.next() == ']' {
		return p.close(']')
	}
	for {
		if err := p.value(); err != nil {
			return err
		}
		switch c := p.next(); {
		case c == ']':
			return p.close(']')
		case c != ',':
			return p.unexpected("EOF while parsing a list", "expected `,` or `]`")
		}
		p.at++
		p.dst = append(p.dst, ',')
		if p.next() == ']' {
			return p.fail("trailing comma")
		}
	}
}

func (p *parser) object() error {
	begin, first := len(p.dst), len(p.memberStarts)
	p.dst = append(p.dst, '{')
	if p.next() == '}' {
		return p.close('}')
	}
	for {
		p.memberStarts = append(p.memberStarts, len(p.dst))
		if err := p.member(); err != nil {
			return err
		}
		switch c := p.next(); {
		case c == '}':
			if members := p.memberStarts[first:]; p.hasDuplicateKeys(members) {
				p.dst = dedupKeys(p.dst, begin, members)
			}
			p.memberStarts = p.memberStarts[:first]
			return p.close('}')
		case c != ',':
			return p.unexpected("EOF while parsing an object", "expected `,` or `}`")
		}
		p.at++
		p.dst = append(p.dst, ',')
		if p.next() == '}' {
			return p.fail("trailing comma")
		}
	}
}

func (p *parser) member() error {
	if p.next() != '"' {
		return p.unexpected("EOF while parsing an object", "key must be a string")
	}
	if err := p.string(); err != nil {
		return err
	}
	if p.next() != ':' {
		return p.unexpected("EOF while parsing an object", "expected `:`")
	}
	p.at++
	p.dst = append(p.dst, ':')
	return p.value()
}

func (p *parser) unexpected(atEnd, otherwise string) error {
	if p.at == len(p.src) {
		return p.fail(atEnd)
	}
	return p.fail(otherwise)
}

func (p *parser) close(bracket byte) error {
	p.at++
	p.dst = append(p.dst, bracket)
	return nil
}

// maxLinearKeys is the object size up to which keys are compared pairwise instead of hashed.
const maxLinearKeys = 12

// hasDuplicateKeys reports whether any two members, given by their offsets in p.dst, have the same key.
func (p *parser) hasDuplicateKeys(members []int) bool {
	if len(members) > maxLinearKeys {
		return p.hasDuplicateKeysHashed(members)
	}
	for i, at := range members {
		name := nameAt(p.dst, at)
		for _, other := range members[:i] {
			if bytes.HasPrefix(p.dst[other:], name) {
				return true
			}
		}
	}
	return false
}

// seed is used to hash object keys. The hashes never leave the process.
var seed = maphash.MakeSeed()

// hasDuplicateKeysHashed implements hasDuplicateKeys with an open-addressing hash table.
func (p *parser) hasDuplicateKeysHashed(members []int) bool {
	size := 2 << bits.Len(uint(len(members)))
	p.table = slices.Grow(p.table[:0], size)[:size]
	clear(p.table)
	for _, at := range members {
		name := nameAt(p.dst, at)
		i := int(maphash.Bytes(seed, name)) & (size - 1)
		for ; p.table[i] != 0; i = (i + 1) & (size - 1) {
			if bytes.HasPrefix(p.dst[p.table[i]:], name) {
				return true
			}
		}
		p.table[i] = at
	}
	return false
}

// dedupKeys rewrites the object at offset begin so that each key has the position of its first
// occurrence and the value of its last.
func dedupKeys(text []byte, begin int, members []int) []byte {
	last := make(map[string]int, len(members))
	for _, at := range members {
		last[string(nameAt(text, at))] = at
	}
	old := bytes.Clone(text[begin:])
	text = append(text[:begin], '{')
	for _, at := range members {
		name := nameAt(old, at-begin)
		from, wanted := last[string(name)]
		if !wanted {
			continue
		}
		delete(last, string(name))
		if len(text) > begin+1 {
			text = append(text, ',')
		}
		value := from - begin + len(name) + 1
		text = append(append(text, name...), ':')
		text = append(text, old[value:skip(old, value)]...)
	}
	return text
}

// nameAt returns the quoted key at offset i.
func nameAt(text []byte, i int) []byte { return text[i:skipString(text, i)] }

// plain marks the ASCII bytes that need no escaping in a string.
var plain = func() (t [256]bool) {
	for c := byte(' '); c < utf8.RuneSelf; c++ {
		t[c] = c != '"' && c != '\\'
	}
	return t
}()

func (p *parser) string() error {
	p.at++
	p.dst = append(p.dst, '"')
	for {
		from := p.at
		for p.at < len(p.src) && plain[p.src[p.at]] {
			p.at++
		}
		p.dst = append(p.dst, p.src[from:p.at]...)
		if p.at == len(p.src) {
			return p.fail("EOF while parsing a string")
		}
		switch c := p.src[p.at]; {
		case c == '"':
			return p.close('"')
		case c == '\\':
			if err := p.escape(); err != nil {
				return err
			}
		case c < ' ':
			return p.fail("control character (\\u0000-\\u001F) found while parsing a string")
		default:
			r, n := utf8.DecodeRune(p.src[p.at:])
			if r == utf8.RuneError && n == 1 {
				return p.fail("invalid unicode code point")
			}
			p.dst = append(p.dst, p.src[p.at:p.at+n]...)
			p.at += n
		}
	}
}

func (p *parser) escape() error {
	p.at++
	if p.at == len(p.src) {
		return p.fail("EOF while parsing a string")
	}
	c := p.src[p.at]
	if c == 'u' {
		return p.unicode()
	}
	i := bytes.IndexByte([]byte(`"\/bfnrt`), c)
	if i < 0 {
		return p.fail("invalid escape")
	}
	p.at++
	p.dst = appendRune(p.dst, rune("\"\\/\b\f\n\r\t"[i]))
	return nil
}

func (p *parser) unicode() error {
	r, err := p.hex4()
	if err != nil {
		return err
	}
	switch {
	case 0xdc00 <= r && r < 0xe000:
		return p.fail("lone trailing surrogate in hex escape")
	case 0xd800 <= r && r < 0xdc00:
		if p.at+1 >= len(p.src) || p.src[p.at] != '\\' || p.src[p.at+1] != 'u' {
			return p.fail("lone leading surrogate in hex escape")
		}
		p.at++
		low, err := p.hex4()
		if err != nil {
			return err
		}
		if low < 0xdc00 || low >= 0xe000 {
			return p.fail("lone leading surrogate in hex escape")
		}
		r = 0x10000 + (r-0xd800)<<10 + low - 0xdc00
	}
	p.dst = appendRune(p.dst, r)
	return nil
}

// hex4 parses the uXXXX part of a Unicode escape.
func (p *parser) hex4() (rune, error) {
	p.at++
	if p.at+4 > len(p.src) {
		p.at = len(p.src)
		return 0, p.fail("EOF while parsing a string")
	}
	n, err := strconv.ParseUint(string(p.src[p.at:p.at+4]), 16, 16)
	if err != nil {
		return 0, p.fail("invalid escape")
	}
	p.at += 4
	return rune(n), nil
}

// appendRune appends r with canonical escaping.
func appendRune(dst []byte, r rune) []byte {
	switch r {
	case '"', '\\':
		return append(dst, '\\', byte(r))
	case '\b':
		return append(dst, `\b`...)
	case '\f':
		return append(dst, `\f`...)
	case '\n':
		return append(dst, `\n`...)
	case '\r':
		return append(dst, `\r`...)
	case '\t':
		return append(dst, `\t`...)
	}
	if r < ' ' {
		return fmt.Appendf(dst, `\u%04x`, r)
	}
	return utf8.AppendRune(dst, r)
}
