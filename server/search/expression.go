package search

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Cell is a value of a row. The zero Cell is none.
type Cell struct {
	kind   cellKind
	number float64
	text   string
	list   []Cell
}

type cellKind byte

const (
	noCell cellKind = iota
	numberCell
	textCell
	listCell
	hugeCell // a text that would be too long, which ends the aggregation
)

// NumberCell is a cell with a number.
func NumberCell(n float64) Cell { return Cell{kind: numberCell, number: n} }

// TextCell is a cell with a text.
func TextCell(s string) Cell { return Cell{kind: textCell, text: s} }

// There reports whether the cell has a value.
func (c Cell) There() bool { return c.kind != noCell }

// ListCell is a cell with a list.
func ListCell(all ...Cell) Cell { return Cell{kind: listCell, list: all} }

// List returns the members of a list, and false for other values.
func (c Cell) List() ([]Cell, bool) { return c.list, c.kind == listCell }

// String is the value as replies have it.
func (c Cell) String() string {
	if c.kind == numberCell {
		return FormatNumber(c.number)
	}
	return c.text
}

// float returns the value as a number; NaN if it is none.
func (c Cell) float() float64 {
	if c.kind == numberCell {
		return c.number
	}
	if n, err := strconv.ParseFloat(c.text, 64); c.kind == textCell && err == nil {
		return n
	}
	return math.NaN()
}

func (c Cell) isTrue() bool {
	if n := c.float(); n == n {
		return n != 0
	}
	return c.kind != noCell && c.text != "" || len(c.list) > 0
}

func compareCells(a, b Cell) int {
	if !a.There() || !b.There() { // those without a value come last
		return bit.Of(b.There()) - bit.Of(a.There())
	}
	x, y := a.float(), b.float()
	switch {
	case x != x || y != y:
		return strings.Compare(a.String(), b.String())
	case x < y:
		return -1
	case x > y:
		return 1
	}
	return 0
}

// Row returns the value of a property.
type Row func(name string) Cell

// Expression is an expression of APPLY or FILTER.
type Expression struct {
	eval  func(Row) Cell
	names []string // of the properties it reads
}

// Eval computes the value for a row.
func (e *Expression) Eval(r Row) Cell { return e.eval(r) }

// expressionParser reads an expression by recursive descent.
type expressionParser struct {
	text  string
	at    int
	depth int
	names []string

	functions map[string]function // built on first use
}

// ParseExpression reads an expression.
func ParseExpression(text string) (e *Expression, err error) {
	p := &expressionParser{text: text}
	defer func() {
		if wrong := parseFailure(recover()); wrong != nil {
			e, err = nil, wrong
		}
	}()
	if len(text) > queryMost {
		p.fail("The expression is too long")
	}
	eval := p.binary(0)
	if p.space(); p.at < len(text) {
		p.fail("")
	}
	return &Expression{eval, p.names}, nil
}

func (p *expressionParser) fail(reason string) {
	rest := p.text[min(p.at, len(p.text)):]
	panic(&QueryError{At: p.at, Near: rest[:min(len(rest), 32)], Reason: reason})
}

func (p *expressionParser) space() {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
}

func (p *expressionParser) take(sign string) bool {
	p.space()
	if !strings.HasPrefix(p.text[p.at:], sign) {
		return false
	}
	p.at += len(sign)
	return true
}

// operators are the binary ones, weakest first. Of two that begin alike the longer one comes first.
var operators = [...][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"}}

func (p *expressionParser) binary(level int) func(Row) Cell {
	if level == len(operators) {
		return p.unary()
	}
	if p.depth++; p.depth > depthMost*len(operators) {
		p.fail("The expression is too deep")
	}
	defer func() { p.depth-- }()
	left := p.binary(level + 1)
	for count := 0; ; count++ {
		sign := ""
		for _, o := range operators[level] {
			if p.take(o) {
				sign = o
				break
			}
		}
		if sign == "" {
			return left
		}
		if count > depthMost*10 {
			p.fail("The expression has too many parts")
		}
		a, b := left, p.binary(level+1)
		left = func(r Row) Cell { return operate(sign, a, b, r) }
	}
}

func truth(b bool) Cell {
	if b {
		return NumberCell(1)
	}
	return NumberCell(0)
}

func operate(sign string, a, b func(Row) Cell, r Row) Cell {
	x := a(r)
	switch sign {
	case "||":
		return truth(x.isTrue() || b(r).isTrue())
	case "&&":
		return truth(x.isTrue() && b(r).isTrue())
	}
	y := b(r)
	switch sign {
	case "==":
		return truth(x.There() == y.There() && compareCells(x, y) == 0)
	case "!=":
		return truth(x.There() != y.There() || compareCells(x, y) != 0)
	case "<", "<=", ">", ">=":
		c := compareCells(x, y)
		return truth(x.There() && y.There() && (c < 0 && sign[0] == '<' || c > 0 && sign[0] == '>' || c == 0 && len(sign) == 2))
	}
	if !x.There() || !y.There() {
		return Cell{}
	}
	m, n := x.float(), y.float()
	switch sign {
	case "+":
		m += n
	case "-":
		m -= n
	case "*":
		m *= n
	case "/":
		m /= n
	case "%":
		m = math.Mod(m, n)
	case "^":
		m = math.Pow(m, n)
	}
	return NumberCell(m)
}

func (p *expressionParser) unary() func(Row) Cell {
	if p.depth++; p.depth > depthMost*len(operators) {
		p.fail("The expression is too deep")
	}
	defer func() { p.depth-- }()
	switch p.space(); {
	case p.take("!"):
		of := p.unary()
		return func(r Row) Cell { return truth(!of(r).isTrue()) }
	case p.take("("):
		e := p.binary(0)
		p.expect(")")
		return e
	case p.at < len(p.text) && (p.text[p.at] == '\'' || p.text[p.at] == '"'):
		c := TextCell(p.quoted())
		return func(Row) Cell { return c }
	case p.take("@"):
		name := p.word()
		p.names = append(p.names, name)
		return func(r Row) Cell { return r(name) }
	}
	return p.numberOrCall()
}

func (p *expressionParser) expect(sign string) {
	if !p.take(sign) {
		p.fail("")
	}
}

func (p *expressionParser) word() string {
	from := p.at
	for p.at < len(p.text) && (!separates(p.text[p.at]) || p.text[p.at] == '.' && p.at > from) {
		p.at++
	}
	if p.at == from {
		p.fail("")
	}
	return p.text[from:p.at]
}

func (p *expressionParser) quoted() string {
	quote := p.text[p.at]
	var b strings.Builder
	for p.at++; p.at < len(p.text); p.at++ {
		switch c := p.text[p.at]; {
		case c == quote:
			p.at++
			return b.String()
		case c == '\\' && p.at+1 < len(p.text):
			p.at++
		}
		b.WriteByte(p.text[p.at])
	}
	p.fail("")
	return ""
}

func (p *expressionParser) numberOrCall() func(Row) Cell {
	from, minus := p.at, p.take("-")
	if minus && p.at < len(p.text) && p.text[p.at] == '@' {
		of := p.unary()
		return func(r Row) Cell { return NumberCell(-of(r).float()) }
	}
	name := p.word()
	if n, err := strconv.ParseFloat(name, 64); err == nil {
		if minus {
			n = -n
		}
		return func(Row) Cell { return NumberCell(n) }
	}
	if p.functions == nil {
		p.functions = functions()
	}
	f, ok := p.functions[strings.ToLower(name)]
	if !ok || minus || !p.take("(") {
		p.at = from
		p.fail(fmt.Sprintf("Unknown function name '%.32s'", name))
	}
	var args []func(Row) Cell
	for !p.take(")") {
		if len(args) > 0 {
			p.expect(",")
		}
		args = append(args, p.binary(0))
	}
	if len(args) < f.least || len(args) > f.most {
		p.at = from
		p.fail(fmt.Sprintf("Invalid number of arguments for function '%s'", name))
	}
	return func(r Row) Cell {
		values := make([]Cell, len(args))
		for i, a := range args {
			values[i] = a(r)
		}
		return f.call(values)
	}
}
