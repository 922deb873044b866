package json

import (
	"bytes"
	"fmt"
	"strconv"
)

// Path names parts of a document.
type Path struct {
	// Legacy is the dialect in which a path means its first match.
	Legacy bool
	// Static is whether the path can have one match only: no wildcard, slice, filter or
	// search below.
	Static bool
	steps  []step
	room   [1]step // for the first of them
	result *term   // of a query that calculates; it has no steps
}

// step selects among the members of a value, or, if below is set, of all values in it, too.
type step struct {
	below  bool
	all    bool
	names  [][]byte // with quotes
	places []int    // negative: from the end
	slice  *slice
	filter *term
}

// slice is [from:to:every]; nil: not given.
type slice struct {
	from, to *int
	every    int
}

// PathError says where a path is wrong.
type PathError struct {
	Position int // from one
	Reason   string
}

func (e *PathError) Error() string {
	return fmt.Sprintf("Error occurred on position %d, %s", e.Position, e.Reason)
}

const (
	// filterDepthMax is how deep filters may lie in each other.
	filterDepthMax = 16

	// stepsMax is how many steps a path may have.
	stepsMax = 1000
)

// ParsePath understands both dialects: JSONPath if text is $ or begins with "$." or "$[",
// legacy otherwise.
func ParsePath(text []byte) (*Path, error) {
	p, err := ParseQuery(text)
	if err == nil && p.result != nil {
		return nil, &PathError{1, "expected a path: only JSON.GET, JSON.MGET and JSON.RESP calculate"}
	}
	return p, err
}

// ParseQuery is ParsePath for commands that only read. They also take what calculates a value,
// such as "$.a + 1" or "$.list.length()".
func ParseQuery(text []byte) (*Path, error) {
	// These would be names of members in the legacy dialect.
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
	p.steps = p.room[:0]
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

// Root reports whether the path names the whole document.
func (p *Path) Root() bool { return len(p.steps) == 0 && p.result == nil }

// Parent returns a static path, which is not the root, without its last step, and the name in
// that step, with quotes; nil if it is a number.
func (p *Path) Parent() (parent *Path, name []byte) {
	last := len(p.steps) - 1
	if names := p.steps[last].names; len(names) > 0 {
		name = names[0]
	}
	return &Path{Legacy: p.Legacy, Static: true, steps: p.steps[:last]}, name
}

func static(steps []step) bool {
	for i := range steps {
		if s := &steps[i]; s.below || len(s.names)+len(s.places) != 1 {
			return false
		}
	}
	return true
}

type pathScanner struct {
	text      []byte
	at        int
	legacy    bool
	depth     int // of filters and parentheses
	filters   int // of them, filters: "@" is the value that is looked at
	operators int // so far, of those that calculate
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

// steps appends steps as long as there are any; a path in a filter ends before other text.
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
			next.below = true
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
		if s.peek() == '(' && s.depth > 0 { // the name was that of a function
			s.at = before
			return steps, nil
		}
		if steps = append(steps, next); len(steps) > stepsMax {
			return nil, s.fail("more than %d steps", stepsMax)
		}
	}
}

func (s *pathScanner) afterDot() (step, error) {
	switch s.space(); {
	case s.take("*"):
		return step{all: true}, nil
	case s.peek() == '[':
		return s.bracket()
	}
	name, err := s.name()
	return step{names: [][]byte{name}}, err
}

// unquoted says which bytes a name without quotes may have.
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
		s.at-- // it asks for the names of members
	}
	if s.at == from {
		return nil, s.fail("expected a name")
	}
	return Quote(nil, s.text[from:s.at]), nil
}

// bracket reads [ … ].
func (s *pathScanner) bracket() (step, error) {
	s.at++
	s.space()
	var next step
	var err error
	switch c := s.peek(); {
	case c == '*':
		s.at++
		next.all = true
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
		err = s.placesOrSlice(&next)
	}
	if err != nil {
		return step{}, err
	}
	if s.space(); !s.take("]") {
		return step{}, s.fail("expected ']'")
	}
	return next, nil
}

// list reads items with commas between.
func (s *pathScanner) list(item func() error) error {
	for {
		if s.space(); s.at == len(s.text) {
			return s.fail("expected more")
		}
		if err := item(); err != nil {
			return err
		}
		if s.space(); !s.take(",") {
			return nil
		}
	}
}

// quoted reads a name or a string in single or double quotes, and returns it as documents
// have it.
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

// appendEscape appends what stands for a backslash and c. A backslash before a letter that
// JSON does not know is one: regular expressions have them.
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

func (s *pathScanner) placesOrSlice(next *step) error {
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
	next.places = append(next.places, *first)
	if !s.take(",") {
		return nil
	}
	return s.list(func() error {
		n, err := s.integer()
		if err == nil && n == nil {
			err = s.fail("expected a number")
		}
		if err == nil {
			next.places = append(next.places, *n)
		}
		return err
	})
}

func (s *pathScanner) slice(from *int) (*slice, error) {
	s.at++
	sl := &slice{from: from, every: 1}
	var err error
	if sl.to, err = s.integer(); err != nil {
		return nil, err
	}
	if s.space(); !s.take(":") {
		return sl, nil
	}
	every, err := s.integer()
	if err == nil && every != nil {
		if sl.every = *every; sl.every < 1 {
			err = s.fail("expected a positive step")
		}
	}
	return sl, err
}

// integer reads a number, if one comes next.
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
