package vectors

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
)

// Limits on FILTER expressions.
const (
	maxFilterBytes = 16 << 10
	maxFilterDepth = 64 // parser recursion: parentheses and pending operators
)

// Filter is an expression about the attributes of an element, such as
// .year > 1980 and .genre in ["drama", "comedy"].
type Filter struct{ root *term }

// FilterError is a syntax error in a FILTER expression.
type FilterError struct{ Near string }

func (e *FilterError) Error() string { return "syntax error in FILTER expression near: " + e.Near }

var errMissing = errors.New("a field is missing")

// term is an AST node: a constant, a list, a field, or an operator with its operands.
type term struct {
	operator operator
	left     *term // nil for opNot
	right    *term
	field    []byte // JSON-quoted field name
	constant result
	list     []*term
}

type operator byte

const (
	isConstant operator = iota
	isField
	isList
	opOr
	opAnd
	opGreater
	opGreaterEqual
	opLess
	opLessEqual
	opEqual
	opUnequal
	opIn
	opAdd
	opSubtract
	opMultiply
	opDivide
	opModulo
	opPower
	opNot
)

// operators lists the operator tokens, longest first, with their precedence (binding power).
var operators = []struct {
	text string
	op   operator
	bind int
}{
	{"and", opAnd, 2}, {"not", opNot, 7}, {"or", opOr, 1}, {"in", opIn, 3},
	{"||", opOr, 1}, {"&&", opAnd, 2}, {">=", opGreaterEqual, 3}, {"<=", opLessEqual, 3}, {"==", opEqual, 3}, {"!=", opUnequal, 3},
	{"**", opPower, 6}, {">", opGreater, 3}, {"<", opLess, 3}, {"+", opAdd, 4}, {"-", opSubtract, 4}, {"*", opMultiply, 5},
	{"/", opDivide, 5}, {"%", opModulo, 5}, {"!", opNot, 7},
}

const precedenceNot = 7

// filterParser is a precedence-climbing parser. rest is the unparsed input.
type filterParser struct {
	rest  []byte
	depth int
}

// ParseFilter parses a FILTER expression. Any error is a *FilterError.
func ParseFilter(text []byte) (*Filter, error) {
	p := filterParser{rest: text}
	if len(text) > maxFilterBytes {
		return nil, p.fail()
	}
	root, err := p.expression(1)
	if err == nil && len(p.rest) > 0 {
		err = p.fail()
	}
	if err != nil {
		return nil, err
	}
	return &Filter{root}, nil
}

func (p *filterParser) fail() error {
	const shown = 64
	return &FilterError{string(p.rest[:min(len(p.rest), shown)])}
}

func (p *filterParser) space() { p.rest = bytes.TrimLeft(p.rest, " \t\r\n") }

// operator peeks at the next operator. length is 0 if there is none.
func (p *filterParser) operator() (op operator, prec, length int) {
	p.space()
	for _, o := range operators {
		n := len(o.text)
		if !bytes.HasPrefix(p.rest, []byte(o.text)) || isLetter(o.text[0]) && len(p.rest) > n && isNameByte(p.rest[n]) {
			continue
		}
		return o.op, o.bind, n
	}
	return 0, 0, 0
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }

func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' || c == '-' }

// expression parses an expression whose operators have precedence prec or higher.
func (p *filterParser) expression(prec int) (*term, error) {
	if p.depth++; p.depth > maxFilterDepth {
		return nil, p.fail()
	}
	defer func() { p.depth-- }()
	left, err := p.operand()
	for err == nil {
		op, opPrec, length := p.operator()
		if length == 0 || opPrec < prec || op == opNot {
			return left, nil
		}
		p.rest = p.rest[length:]
		next := opPrec + 1
		if op == opPower {
			next = opPrec // right-associative
		}
		var right *term
		right, err = p.expression(next)
		left = &term{operator: op, left: left, right: right}
	}
	return nil, err
}

func (p *filterParser) operand() (*term, error) {
	op, _, length := p.operator()
	switch {
	case len(p.rest) == 0:
		return nil, p.fail()
	case op == opNot && length > 0:
		p.rest = p.rest[length:]
		right, err := p.expression(precedenceNot)
		return &term{operator: opNot, right: right}, err
	case p.rest[0] == '(':
		p.rest = p.rest[1:]
		t, err := p.expression(1)
		if err == nil {
			err = p.closing(')')
		}
		return t, err
	case p.rest[0] == '[':
		return p.list()
	case p.rest[0] == '.' && len(p.rest) > 1 && isNameByte(p.rest[1]) && !isDigit(p.rest[1]):
		return p.field(), nil
	}
	return p.constant()
}

func (p *filterParser) closing(c byte) error {
	p.space()
	if len(p.rest) == 0 || p.rest[0] != c {
		return p.fail()
	}
	p.rest = p.rest[1:]
	return nil
}

func (p *filterParser) field() *term {
	n := 1
	for n < len(p.rest) && isNameByte(p.rest[n]) {
		n++
	}
	t := &term{operator: isField, field: []byte(`"` + string(p.rest[1:n]) + `"`)}
	p.rest = p.rest[n:]
	return t
}

func (p *filterParser) list() (*term, error) {
	t := &term{operator: isList}
	p.rest = p.rest[1:]
	for {
		if p.closing(']') == nil {
			return t, nil
		}
		if len(t.list) > 0 {
			if err := p.closing(','); err != nil {
				return nil, err
			}
			p.space()
		}
		e, err := p.constant()
		if err != nil {
			return nil, err
		}
		t.list = append(t.list, e)
	}
}

// constant reads a number, a string or null.
func (p *filterParser) constant() (*term, error) {
	if len(p.rest) == 0 {
		return nil, p.fail()
	}
	if c := p.rest[0]; c == '"' || c == '\'' {
		return p.text(c)
	}
	n := 0
	for n < len(p.rest) && (isNameByte(p.rest[n]) || p.rest[n] == '.' || p.rest[n] == '+' && (n == 0 || p.rest[n-1]|0x20 == 'e')) {
		if p.rest[n] == '-' && n > 0 && p.rest[n-1]|0x20 != 'e' {
			break // a subtraction, as in 5-3
		}
		n++
	}
	word := string(p.rest[:n])
	if word == "null" {
		p.rest = p.rest[n:]
		return &term{}, nil
	}
	x, err := strconv.ParseFloat(word, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) || n > 0 && isLetter(word[n-1]) || strings.Contains(word, "_") {
		return nil, p.fail()
	}
	p.rest = p.rest[n:]
	return &term{constant: result{kind: number, number: x}}, nil
}

// text parses a string literal, in which a backslash escapes the next byte.
func (p *filterParser) text(quote byte) (*term, error) {
	var s []byte
	for i := 1; i < len(p.rest); i++ {
		switch c := p.rest[i]; {
		case c == quote:
			p.rest = p.rest[i+1:]
			return &term{constant: result{kind: str, text: s}}, nil
		case c == '\\' && i+1 < len(p.rest):
			i++
			s = append(s, p.rest[i])
		default:
			s = append(s, c)
		}
	}
	return nil, p.fail()
}
