package search

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// parser reads a query by recursive descent.
type parser struct {
	o     *QueryOptions
	ix    *Index
	text  []byte
	at    int
	depth int
	nodes int
	q     *Query

	substituted int // bytes
	fieldDepth  int // as in @a:@b:word
}

// ParseQuery reads a query for ix. Errors about the text itself are of type *QueryError.
func ParseQuery(text []byte, ix *Index, o *QueryOptions) (q *Query, err error) {
	p := &parser{o: o, ix: ix, text: text, q: &Query{language: cmp.Or(o.Language, ix.Language), fields: o.Fields, expansions: cmp.Or(o.MaxExpansions, namesMost)}}
	defer func() {
		if e := parseFailure(recover()); e != nil {
			q, err = nil, e
		}
	}()
	if len(text) > queryMost {
		p.fail(fmt.Sprintf("The query is longer than %d bytes", queryMost))
	}
	p.q.root = cmp.Or(p.expression(nil), &node{op: opNone})
	if p.take("=>") {
		p.nearest()
	}
	if p.skip(); p.at < len(p.text) {
		p.fail("")
	}
	if o.Slop >= 0 || o.InOrder {
		p.q.root.setProximity(o.Slop, o.InOrder)
	}
	return p.q, nil
}

// parseFailure returns the error that a parser has panicked with. Any other panic continues.
func parseFailure(cause any) *QueryError {
	e, ok := cause.(*QueryError)
	if cause != nil && !ok {
		panic(cause)
	}
	return e
}

// fail ends the parsing: [ParseQuery] returns the error. It is a panic so that the grammar can be
// read as one.
func (p *parser) fail(reason string) {
	rest := p.text[min(p.at, len(p.text)):]
	end := 0
	for end < len(rest) && end < 32 && rest[end] != ' ' {
		end++
	}
	panic(&QueryError{At: p.at, Near: string(rest[:end]), Reason: reason})
}

func (p *parser) failf(format string, args ...any) { p.fail(fmt.Sprintf(format, args...)) }

// node counts what the query has.
func (p *parser) node(n node) *node {
	if p.nodes++; p.nodes > nodesMost {
		p.failf("The query has more than %d parts", nodesMost)
	}
	n.weight = 1
	if n.op != opPhrase {
		n.slop = -1
	}
	return &n
}

// skip passes over spaces and punctuation without a meaning.
func (p *parser) skip() {
	for p.at < len(p.text) {
		switch c := p.text[p.at]; {
		case c == '\'' && p.at > 0 && !separates(p.text[p.at-1]): // as in don't
		case c == '=' && !bytes.HasPrefix(p.text[p.at:], []byte("=>")):
		case c == '$' && p.o.Dialect < 2:
		case !separates(c), strings.IndexByte(`()|-~"'*@%{}[]$=`, c) >= 0, c == '\\' && escapes(p.text[p.at:]):
			return
		}
		p.at++
	}
}

func (p *parser) peek() byte {
	if p.skip(); p.at < len(p.text) {
		return p.text[p.at]
	}
	return 0
}

// take passes over a sign if it comes next.
func (p *parser) take(sign string) bool {
	if p.skip(); bytes.HasPrefix(p.text[p.at:], []byte(sign)) {
		p.at += len(sign)
		return true
	}
	return false
}

func (p *parser) expect(sign string) {
	if !p.take(sign) {
		p.fail("")
	}
}

// expression reads what is joined by "or"; in dialect 1 "or" binds closer than "and".
func (p *parser) expression(fields []int) *node {
	if p.depth++; p.depth > depthMost {
		p.failf("More than %d levels of parentheses", depthMost)
	}
	defer func() { p.depth-- }()
	if p.o.Dialect < 2 {
		return p.sequence(fields, func() *node { return p.alternatives(fields, func() *node { return p.part(fields) }) })
	}
	return p.alternatives(fields, func() *node { return p.sequence(fields, func() *node { return p.part(fields) }) })
}

func (p *parser) alternatives(fields []int, one func() *node) *node {
	first := one()
	if p.peek() != '|' {
		return first
	}
	all := p.node(node{op: opOr, at: p.at, kids: []*node{first}})
	for p.take("|") {
		all.kids = append(all.kids, one())
	}
	if all.kids = slices.DeleteFunc(all.kids, func(k *node) bool { return k == nil }); len(all.kids) == 0 {
		return nil // only stop words
	}
	return all
}

// sequence reads parts that must all match; nil if they are stop words.
func (p *parser) sequence(fields []int, one func() *node) *node {
	if p.ends() {
		return p.node(node{op: opNone, at: p.at})
	}
	var kids []*node
	for at := p.at; !p.ends(); at = p.at {
		if kids = append(kids, one()); p.at == at {
			p.fail("")
		}
	}
	return p.all(kids)
}

// ends reports whether nothing more comes that a sequence could have.
func (p *parser) ends() bool {
	switch p.peek() {
	case 0, ')', '|', ']', '}':
		return true
	case '=':
		return bytes.HasPrefix(p.text[p.at:], []byte("=>"))
	}
	return false
}

// part reads one part with its attributes; nil for a stop word.
func (p *parser) part(fields []int) *node {
	at := p.at
	var n *node
	switch c := p.peek(); c {
	case '-', '~':
		p.at++
		n = p.node(node{op: opNot, at: at})
		if c == '~' {
			n.op = opOptional
		}
		if p.ends() {
			return nil // a stray sign
		}
		kid := p.operand(fields)
		if kid == nil {
			return nil
		}
		if kid.row {
			kid.op = opOr // none of the words in the row
		}
		n.kids = []*node{kid}
		return n
	}
	n = p.operand(fields)
	if n != nil && p.attributesFollow() {
		p.attributes(n)
	}
	return n
}

// operand is a part that may stand behind a sign; in dialect 1 a row of words is one.
func (p *parser) operand(fields []int) *node {
	switch c := p.peek(); {
	case c == '-' || c == '~':
		if p.depth++; p.depth > depthMost {
			p.failf("More than %d signs in a row", depthMost)
		}
		defer func() { p.depth-- }()
		return p.part(fields)
	case c == '(':
		p.at++
		n := p.expression(fields)
		if p.expect(")"); n != nil {
			n.row = false
		}
		return n
	case c == '@':
		if p.fieldDepth++; p.fieldDepth > depthMost {
			p.failf("More than %d nested fields", depthMost)
		}
		defer func() { p.fieldDepth-- }()
		return p.field()
	case c == '"' || c == '\'':
		return p.phrase(fields)
	case c == '*' && (p.at+1 == len(p.text) || separates(p.text[p.at+1])):
		p.at++
		return p.node(node{op: opAll, at: p.at - 1})
	case p.functionFollows("ismissing"):
		return p.missing()
	}
	first := p.term(fields)
	if p.o.Dialect >= 2 {
		return first
	}
	kids := []*node{first}
	for p.wordFollows() {
		kids = append(kids, p.term(fields))
	}
	n := p.all(kids)
	if n != nil && n.op == opAnd {
		n.row = true
	}
	return n
}

// all joins parts of which some may be nil.
func (p *parser) all(parts []*node) *node {
	var kids []*node
	for _, n := range parts {
		if n != nil {
			kids = append(kids, n)
		}
	}
	switch len(kids) {
	case 0:
		return nil
	case 1:
		return kids[0]
	}
	return p.node(node{op: opAnd, kids: kids})
}

// wordFollows reports whether a plain word comes next.
func (p *parser) wordFollows() bool {
	c := p.peek()
	return c != 0 && (!separates(c) || c == '\\') && !p.functionFollows("ismissing")
}

func (p *parser) functionFollows(name string) bool {
	rest := p.text[p.at:]
	return len(rest) > len(name) && strings.EqualFold(string(rest[:len(name)]), name) && rest[len(name)] == '('
}

// missing reads ismissing(@field).
func (p *parser) missing() *node {
	at := p.at
	p.at += len("ismissing")
	p.expect("(")
	p.expect("@")
	i := p.fieldName()
	p.expect(")")
	if !p.ix.Fields[i].IndexMissing {
		p.failf("'ismissing' requires field '%s' to be defined with 'INDEXMISSING'", p.ix.Fields[i].Name)
	}
	return p.node(node{op: opMark, at: at, text: string(missing), fields: []int{i}})
}

// fieldName reads the name of a field behind @.
func (p *parser) fieldName() int {
	from := p.at
	name := p.name()
	i := p.ix.Field(name)
	if i < 0 {
		p.at = from
		p.fail("Unknown field")
	}
	return i
}

// name reads a name, in which punctuation is escaped.
func (p *parser) name() string {
	var name []byte
	for ; p.at < len(p.text); p.at++ {
		c := p.text[p.at]
		if c == '\\' && p.at+1 < len(p.text) {
			p.at++
			c = p.text[p.at]
		} else if separates(c) && c != '.' {
			break
		}
		name = append(name, c)
	}
	return string(name)
}

// param returns the value of $name, which comes next.
func (p *parser) param() []byte {
	from := p.at
	p.at++
	name := p.name()
	v, ok := p.o.Params[name]
	if !ok || p.o.Dialect < 2 {
		p.at = from
		panic(&QueryError{At: from, Reason: fmt.Sprintf("No such parameter `%s`", name)})
	}
	return p.substitute(v)
}

// maxSubstituted limits the bytes of all uses of parameters in a query, since each use is copied.
const maxSubstituted = 8 * queryMost

// substitute counts a use of a parameter, and returns its value.
func (p *parser) substitute(value []byte) []byte {
	if p.substituted += len(value); p.substituted > maxSubstituted {
		p.failf("The parameters make the query longer than %d bytes", maxSubstituted)
	}
	return value
}

// number reads a number, or a parameter that has one.
func (p *parser) number() float64 {
	from := p.at
	text := p.bare()
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n != n {
		p.at = from
		p.fail("Expecting numeric or parameter")
	}
	return n
}

// bare reads what reaches to the next space or bracket, or is a parameter.
func (p *parser) bare() string {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
	if p.at < len(p.text) && p.text[p.at] == '$' {
		return string(p.param())
	}
	from := p.at
	for p.at < len(p.text) && p.text[p.at] > ' ' && strings.IndexByte(`[](){},;:|`, p.text[p.at]) < 0 {
		p.at++
	}
	return string(p.text[from:p.at])
}
