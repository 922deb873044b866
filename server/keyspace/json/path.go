package json

import (
	"bytes"
	"fmt"
	"strconv"
)

// Path is a parsed JSONPath, legacy path or expression query.
type Path struct {
	// Legacy is set for the RedisJSON v1 syntax, in which a path selects only its first match.
	Legacy bool
	// Static is set if the path has at most one match: it has no wildcard, union, slice, filter or
	// recursive descent.
	Static      bool
	steps       []step
	inlineSteps [1]step // initial backing array for steps
	result      *term   // set instead of steps for an expression query
}

// step is one path segment. It selects members of a value and, if recursive is set, of all its
// descendants.
type step struct {
	recursive bool
	wildcard  bool
	names     [][]byte // quoted object keys
	indexes   []int    // negative values count from the end
	slice     *slice
	filter    *term
}

// slice is the selector [from:to:stride]. An omitted bound is nil.
type slice struct {
	from, to *int
	stride   int
}

// PathError is a syntax error in a path.
type PathError struct {
	Position int // one-based byte offset
	Reason   string
}

func (e *PathError) Error() string {
	return fmt.Sprintf("Error occurred on position %d, %s", e.Position, e.Reason)
}

const (
	// maxFilterDepth limits the nesting of filters and parentheses.
	maxFilterDepth = 16

	// maxSteps limits the number of segments in a path.
	maxSteps = 1000
)

// ParsePath parses text as JSONPath if it is "$" or starts with "$." or "$[", and as a legacy path
// otherwise.
func ParsePath(text []byte) (*Path, error) {
	p, err := ParseQuery(text)
	if err == nil && p.result != nil {
		return nil, &PathError{1, "expected a path: only JSON.GET, JSON.MGET and JSON.RESP accept expressions"}
	}
	return p, err
}

// ParseQuery is like ParsePath but also accepts expressions such as "$.a + 1" or "$.list.length()".
// Read-only commands use it.
func ParseQuery(text []byte) (*Path, error) {
	// Detect expressions such as -$.a and $~, which would otherwise parse as member names in the legacy
	// (RedisJSON v1) path syntax.
	calculates := bytes.HasPrefix(text, []byte("-$")) || bytes.HasPrefix(text, []byte("+$")) || string(text) == "$~"
	p, err := parsePath(text)
	if err == nil && !calculates {
		return p, nil
	}
	s := pathScanner{text: text}
	result, calcErr := s.calculation()
	switch {
	case calcErr == nil && result.isPath:
		p = &Path{steps: result.path}
		p.Static = static(p.steps)
		return p, nil
	case calcErr == nil:
		return &Path{result: &result}, nil
	case err == nil || calcErr.Position > err.(*PathError).Position:
		return nil, calcErr
	}
	return nil, err
}

func parsePath(text []byte) (*Path, error) {
	s := pathScanner{text: text}
	p := &Path{}
	p.steps = p.inlineSteps[:0]
	switch {
	case len(text) > 0 && text[0] == '$' && (len(text) == 1 || text[1] == '.' || text[1] == '['):
		s.at = 1
	default:
		p.Legacy, s.legacy = true, true
		if len(text) > 0 && text[0] != '.' && text[0] != '[' {
			first, err := s.name()
			if err != nil {
				return nil, err
			}
			p.steps = append(p.steps, step{names: [][]byte{first}})
		} else if len(bytes.TrimRight(text, " ")) <= 1 && (len(text) == 0 || text[0] == '.') {
			s.at = len(text)
		}
	}
	var err error
	if p.steps, err = s.steps(p.steps); err != nil {
		return nil, err
	}
	p.Static = static(p.steps)
	return p, nil
}

// Root reports whether the path selects the whole document.
func (p *Path) Root() bool { return len(p.steps) == 0 && p.result == nil }

// Parent splits a non-root path with at most one match (Static) into its parent and the quoted key of
// its last step. name is nil if that step is an array index.
func (p *Path) Parent() (parent *Path, name []byte) {
	last := len(p.steps) - 1
	if names := p.steps[last].names; len(names) > 0 {
		name = names[0]
	}
	return &Path{Legacy: p.Legacy, Static: true, steps: p.steps[:last]}, name
}

func static(steps []step) bool {
	for i := range steps {
		if s := &steps[i]; s.recursive || len(s.names)+len(s.indexes) != 1 {
			return false
		}
	}
	return true
}

type pathScanner struct {
	text      []byte
	at        int
	legacy    bool
	depth     int // nesting depth of filters and parentheses
	filters   int // nesting depth of filters; "@" is valid only if positive
	operators int // arithmetic operators and function calls parsed so far
}

func (s *pathScanner) fail(reason string, args ...any) error {
	return &PathError{s.at + 1, fmt.Sprintf(reason, args...)}
}

func (s *pathScanner) space() {
	for s.at < len(s.text) && (s.text[s.at] == ' ' || s.text[s.at] == '\t') {
		s.at++
	}
}

// peek returns the next byte; 0 at the end.
func (s *pathScanner) peek() byte {
	if s.at < len(s.text) {
		return s.text[s.at]
	}
	return 0
}

// take skips word if it comes next.
func (s *pathScanner) take(word string) bool {
	if !bytes.HasPrefix(s.text[s.at:], []byte(word)) {
		return false
	}
	s.at += len(word)
	return true
}

// steps parses path segments and appends them. Inside an expression, the path ends at the first token
// that is not a segment.
func (s *pathScanner) steps(steps []step) ([]step, error) {
	for {
		s.space()
		if s.at == len(s.text) {
			return steps, nil
		}
		var next step
		var err error
		before := s.at
		switch {
		case s.take(".."):
			next, err = s.afterDot()
			next.recursive = true
		case s.take("."):
			next, err = s.afterDot()
		case s.peek() == '[':
			next, err = s.bracket()
		case s.depth > 0:
			return steps, nil
		default:
			return nil, s.fail("expected '.', '..' or '['")
		}
		if err != nil {
			return nil, err
		}
		if s.peek() == '(' && s.depth > 0 { // a method call, not a member name
			s.at = before
			return steps, nil
		}
		if steps = append(steps, next); len(steps) > maxSteps {
			return nil, s.fail("more than %d steps", maxSteps)
		}
	}
}

func (s *pathScanner) afterDot() (step, error) {
	switch s.space(); {
	case s.take("*"):
		return step{wildcard: true}, nil
	case s.peek() == '[':
		return s.bracket()
	}
	name, err := s.name()
	return step{names: [][]byte{name}}, err
}

// unquoted marks the bytes allowed in an unquoted member name.
var unquoted = func() (t [256]bool) {
	for c := range t {
		t[c] = '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z' && c < 0x80 || c >= 0x80
	}
	for _, c := range "-_+#%$^/:~`" {
		t[c] = true
	}
	return t
}()

func (s *pathScanner) name() ([]byte, error) {
	from := s.at
	for s.at < len(s.text) && unquoted[s.text[s.at]] {
		s.at++
	}
	for !s.legacy && s.at > from+1 && s.text[s.at-1] == '~' {
		s.at-- // a trailing ~ is the keys operator
	}
	if s.at == from {
		return nil, s.fail("expected a name")
	}
	return Quote(nil, s.text[from:s.at]), nil
}

// bracket parses a bracketed selector.
func (s *pathScanner) bracket() (step, error) {
	s.at++
	s.space()
	var next step
	var err error
	switch c := s.peek(); {
	case c == '*':
		s.at++
		next.wildcard = true
	case c == '?':
		s.at++
		next.filter, err = s.filter()
	case c == '\'' || c == '"':
		err = s.list(func() error {
			name, err := s.quoted()
			next.names = append(next.names, name)
			return err
		})
	default:
		err = s.indexesOrSlice(&next)
	}
	if err != nil {
		return step{}, err
	}
	if s.space(); !s.take("]") {
		return step{}, s.fail("expected ']'")
	}
	return next, nil
}

// list parses a comma-separated list of items.
func (s *pathScanner) list(item func() error) error {
	for {
		if s.space(); s.at == len(s.text) {
			return s.fail("unexpected end of path")
		}
		if err := item(); err != nil {
			return err
		}
		if s.space(); !s.take(",") {
			return nil
		}
	}
}

// quoted parses a single- or double-quoted string and returns it as canonical JSON.
func (s *pathScanner) quoted() ([]byte, error) {
	quote, from := s.peek(), s.at
	if quote != '\'' && quote != '"' {
		return nil, s.fail("expected a quote")
	}
	text := []byte{'"'}
	for s.at++; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; {
		case c == quote:
			s.at++
			name, err := Append(nil, append(text, '"'))
			if err != nil {
				s.at = from
				return nil, s.fail("invalid string")
			}
			return name, nil
		case c == '\\' && s.at+1 < len(s.text):
			s.at++
			text = appendEscape(text, s.text[s.at])
		case c == '"':
			text = append(text, '\\', '"')
		default:
			text = append(text, c)
		}
	}
	return nil, s.fail("expected %c", quote)
}

// appendEscape appends the JSON form of the escape sequence \c. An escape that JSON lacks keeps its
// backslash as a literal, for use in regular expressions.
func appendEscape(text []byte, c byte) []byte {
	switch {
	case c == '\'':
		return append(text, c)
	case bytes.IndexByte([]byte(`"\/bfnrtu`), c) < 0:
		text = append(text, '\\', '\\')
	default:
		text = append(text, '\\')
	}
	return append(text, c)
}

func (s *pathScanner) indexesOrSlice(next *step) error {
	first, err := s.integer()
	if err != nil {
		return err
	}
	if s.space(); s.peek() == ':' {
		next.slice, err = s.slice(first)
		return err
	}
	if first == nil {
		return s.fail("expected a name, a number, '*', ':' or '?'")
	}
	next.indexes = append(next.indexes, *first)
	if !s.take(",") {
		return nil
	}
	return s.list(func() error {
		n, err := s.integer()
		if err == nil && n == nil {
			err = s.fail("expected a number")
		}
		if err == nil {
			next.indexes = append(next.indexes, *n)
		}
		return err
	})
}

func (s *pathScanner) slice(from *int) (*slice, error) {
	s.at++
	sl := &slice{from: from, stride: 1}
	var err error
	if sl.to, err = s.integer(); err != nil {
		return nil, err
	}
	if s.space(); !s.take(":") {
		return sl, nil
	}
	every, err := s.integer()
	if err == nil && every != nil {
		if sl.stride = *every; sl.stride < 1 {
			err = s.fail("expected a positive step")
		}
	}
	return sl, err
}

// integer parses an optional integer. It returns nil if there is none.
func (s *pathScanner) integer() (*int, error) {
	s.space()
	from := s.at
	if s.peek() == '-' {
		s.at++
	}
	for c := s.peek(); '0' <= c && c <= '9'; c = s.peek() {
		s.at++
	}
	if s.at == from {
		return nil, nil
	}
	n, err := strconv.Atoi(string(s.text[from:s.at]))
	if err != nil {
		s.at = from
		return nil, s.fail("invalid number")
	}
	return &n, nil
}
