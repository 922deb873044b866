package search

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// parser is a recursive descent parser for queries.
type parser struct {
	o     *QueryOptions
	ix    *Index
	text  []byte
	pos   int
	depth int
	nodes int
	q     *Query

	substituted int // bytes of parameter values substituted so far
	fieldDepth  int // nesting depth of field modifiers, as in @a:@b:word
}

// ParseQuery parses a query against ix's schema. Errors in the query text have type *QueryError.
func ParseQuery(text []byte, ix *Index, o *QueryOptions) (q *Query, err error) {
	p := &parser{o: o, ix: ix, text: text, q: &Query{language: cmp.Or(o.Language, ix.Language), fields: o.Fields, expansions: cmp.Or(o.MaxExpansions, defaultMaxExpansions)}}
	defer func() {
		if e := parseFailure(recover()); e != nil {
			q, err = nil, e
		}
	}()
	if len(text) > maxQueryBytes {
		p.fail(fmt.Sprintf("The query is longer than %d bytes", maxQueryBytes))
	}
	p.q.root = cmp.Or(p.expression(nil), &node{op: opNone})
	if p.accept("=>") {
		p.knn()
	}
	if p.skip(); p.pos < len(p.text) {
		p.fail("")
	}
	if o.Slop >= 0 || o.InOrder {
		p.q.root.setProximity(o.Slop, o.InOrder)
	}
	return p.q, nil
}

// parseFailure converts a recovered parser panic to its error. It re-panics on any other value.
func parseFailure(cause any) *QueryError {
	e, ok := cause.(*QueryError)
	if cause != nil && !ok {
		panic(cause)
	}
	return e
}

// fail aborts parsing with an error that [ParseQuery] returns. It panics to keep error handling out of
// the grammar methods.
func (p *parser) fail(reason string) {
	rest := p.text[min(p.pos, len(p.text)):]
	end := 0
	for end < len(rest) && end < 32 && rest[end] != ' ' {
		end++
	}
	panic(&QueryError{At: p.pos, Near: string(rest[:end]), Reason: reason})
}

func (p *parser) failf(format string, args ...any) { p.fail(fmt.Sprintf(format, args...)) }

// newNode allocates a node with default attributes and enforces maxQueryNodes.
func (p *parser) newNode(n node) *node {
	if p.nodes++; p.nodes > maxQueryNodes {
		p.failf("The query has more than %d terms and operators", maxQueryNodes)
	}
	n.weight = 1
	if n.op != opPhrase {
		n.slop = -1
	}
	return &n
}

// skip skips whitespace and punctuation that is not query syntax.
func (p *parser) skip() {
	for p.pos < len(p.text) {
		switch c := p.text[p.pos]; {
		case c == '\'' && p.pos > 0 && !isSeparator(p.text[p.pos-1]): // apostrophe inside a word, as in "don't"
		case c == '=' && !bytes.HasPrefix(p.text[p.pos:], []byte("=>")):
		case c == '$' && p.o.Dialect < 2:
		case !isSeparator(c), strings.IndexByte(`()|-~"'*@%{}[]$=`, c) >= 0, c == '\\' && startsWithEscape(p.text[p.pos:]):
			return
		}
		p.pos++
	}
}

func (p *parser) peek() byte {
	if p.skip(); p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

// accept consumes symbol if it is next, and reports whether it did.
func (p *parser) accept(symbol string) bool {
	if p.skip(); bytes.HasPrefix(p.text[p.pos:], []byte(symbol)) {
		p.pos += len(symbol)
		return true
	}
	return false
}

func (p *parser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail("")
	}
}

// expression parses unions and intersections. Union binds tighter in dialect 1, and intersection in
// later dialects.
func (p *parser) expression(fields []int) *node {
	if p.depth++; p.depth > maxQueryDepth {
		p.failf("More than %d levels of parentheses", maxQueryDepth)
	}
	defer func() { p.depth-- }()
	if p.o.Dialect < 2 {
		return p.sequence(fields, func() *node { return p.alternatives(fields, func() *node { return p.clause(fields) }) })
	}
	return p.alternatives(fields, func() *node { return p.sequence(fields, func() *node { return p.clause(fields) }) })
}

func (p *parser) alternatives(fields []int, parseOperand func() *node) *node {
	first := parseOperand()
	if p.peek() != '|' {
		return first
	}
	all := p.newNode(node{op: opOr, at: p.pos, children: []*node{first}})
	for p.accept("|") {
		all.children = append(all.children, parseOperand())
	}
	if all.children = slices.DeleteFunc(all.children, func(k *node) bool { return k == nil }); len(all.children) == 0 {
		return nil // only stop words
	}
	return all
}

// sequence parses an intersection. It returns nil if all operands are stop words.
func (p *parser) sequence(fields []int, parseOperand func() *node) *node {
	if p.atSequenceEnd() {
		return p.newNode(node{op: opNone, at: p.pos})
	}
	var children []*node
	for at := p.pos; !p.atSequenceEnd(); at = p.pos {
		if children = append(children, parseOperand()); p.pos == at {
			p.fail("")
		}
	}
	return p.intersect(children)
}

// atSequenceEnd reports whether the next token ends an intersection.
func (p *parser) atSequenceEnd() bool {
	switch p.peek() {
	case 0, ')', '|', ']', '}':
		return true
	case '=':
		return bytes.HasPrefix(p.text[p.pos:], []byte("=>"))
	}
	return false
}

// clause parses one operand with its unary operator or attributes. It returns nil for a stop word.
func (p *parser) clause(fields []int) *node {
	at := p.pos
	var n *node
	switch c := p.peek(); c {
	case '-', '~':
		p.pos++
		n = p.newNode(node{op: opNot, at: at})
		if c == '~' {
			n.op = opOptional
		}
		if p.atSequenceEnd() {
			return nil // operator without an operand
		}
		child := p.operand(fields)
		if child == nil {
			return nil
		}
		if child.bareWords {
			child.op = opOr // in dialect 1, "-a b" excludes both words
		}
		n.children = []*node{child}
		return n
	}
	n = p.operand(fields)
	if n != nil && p.attributesFollow() {
		p.attributes(n)
	}
	return n
}

// operand parses the operand of a unary operator or field modifier. In dialect 1, consecutive words
// form one operand.
func (p *parser) operand(fields []int) *node {
	switch c := p.peek(); {
	case c == '-' || c == '~':
		if p.depth++; p.depth > maxQueryDepth {
			p.failf("More than %d consecutive unary operators", maxQueryDepth)
		}
		defer func() { p.depth-- }()
		return p.clause(fields)
	case c == '(':
		p.pos++
		n := p.expression(fields)
		if p.expect(")"); n != nil {
			n.bareWords = false
		}
		return n
	case c == '@':
		if p.fieldDepth++; p.fieldDepth > maxQueryDepth {
			p.failf("More than %d nested fields", maxQueryDepth)
		}
		defer func() { p.fieldDepth-- }()
		return p.field()
	case c == '"' || c == '\'':
		return p.phrase(fields)
	case c == '*' && (p.pos+1 == len(p.text) || isSeparator(p.text[p.pos+1])):
		p.pos++
		return p.newNode(node{op: opAll, at: p.pos - 1})
	case p.functionFollows("ismissing"):
		return p.missing()
	}
	first := p.term(fields)
	if p.o.Dialect >= 2 {
		return first
	}
	children := []*node{first}
	for p.wordFollows() {
		children = append(children, p.term(fields))
	}
	n := p.intersect(children)
	if n != nil && n.op == opAnd {
		n.bareWords = true
	}
	return n
}

// intersect returns the intersection of the non-nil nodes, or nil if there are none.
func (p *parser) intersect(parts []*node) *node {
	var children []*node
	for _, n := range parts {
		if n != nil {
			children = append(children, n)
		}
	}
	switch len(children) {
	case 0:
		return nil
	case 1:
		return children[0]
	}
	return p.newNode(node{op: opAnd, children: children})
}

// wordFollows reports whether a plain word comes next.
func (p *parser) wordFollows() bool {
	c := p.peek()
	return c != 0 && (!isSeparator(c) || c == '\\') && !p.functionFollows("ismissing")
}

func (p *parser) functionFollows(name string) bool {
	rest := p.text[p.pos:]
	return len(rest) > len(name) && strings.EqualFold(string(rest[:len(name)]), name) && rest[len(name)] == '('
}

// missing parses ismissing(@field).
func (p *parser) missing() *node {
	at := p.pos
	p.pos += len("ismissing")
	p.expect("(")
	p.expect("@")
	i := p.fieldName()
	p.expect(")")
	if !p.ix.Fields[i].IndexMissing {
		p.failf("'ismissing' requires field '%s' to be defined with 'INDEXMISSING'", p.ix.Fields[i].Name)
	}
	return p.newNode(node{op: opMarker, at: at, text: string(markerMissing), fields: []int{i}})
}

// fieldName parses the field name after @ and returns the field's index.
func (p *parser) fieldName() int {
	from := p.pos
	name := p.name()
	i := p.ix.Field(name)
	if i < 0 {
		p.pos = from
		p.fail("Unknown field")
	}
	return i
}

// name parses an identifier, which may contain backslash-escaped punctuation.
func (p *parser) name() string {
	var name []byte
	for ; p.pos < len(p.text); p.pos++ {
		c := p.text[p.pos]
		if c == '\\' && p.pos+1 < len(p.text) {
			p.pos++
			c = p.text[p.pos]
		} else if isSeparator(c) && c != '.' {
			break
		}
		name = append(name, c)
	}
	return string(name)
}

// param parses $name and returns the parameter's value.
func (p *parser) param() []byte {
	from := p.pos
	p.pos++
	name := p.name()
	v, ok := p.o.Params[name]
	if !ok || p.o.Dialect < 2 {
		p.pos = from
		panic(&QueryError{At: from, Reason: fmt.Sprintf("No such parameter `%s`", name)})
	}
	return p.substitute(v)
}

// maxSubstituted limits the total bytes of parameter substitutions in a query, since each use is
// copied.
const maxSubstituted = 8 * maxQueryBytes

// substitute counts value against maxSubstituted and returns it.
func (p *parser) substitute(value []byte) []byte {
	if p.substituted += len(value); p.substituted > maxSubstituted {
		p.failf("The parameters make the query longer than %d bytes", maxSubstituted)
	}
	return value
}

// number parses a numeric literal or parameter.
func (p *parser) number() float64 {
	from := p.pos
	text := p.bareToken()
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n != n {
		p.pos = from
		p.fail("Expecting numeric or parameter")
	}
	return n
}

// bareToken parses a parameter, or an unquoted token up to the next space or delimiter.
func (p *parser) bareToken() string {
	for p.pos < len(p.text) && p.text[p.pos] <= ' ' {
		p.pos++
	}
	if p.pos < len(p.text) && p.text[p.pos] == '$' {
		return string(p.param())
	}
	from := p.pos
	for p.pos < len(p.text) && p.text[p.pos] > ' ' && strings.IndexByte(`[](){},;:|`, p.text[p.pos]) < 0 {
		p.pos++
	}
	return string(p.text[from:p.pos])
}
