package search

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Cell is one value in a row. The zero Cell represents a missing value.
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
	oversizedCell // a result over the size limit; aborts the aggregation
)

// NumberCell returns a cell holding n.
func NumberCell(n float64) Cell { return Cell{kind: numberCell, number: n} }

// TextCell returns a cell holding s.
func TextCell(s string) Cell { return Cell{kind: textCell, text: s} }

// There reports whether the cell has a value.
func (c Cell) There() bool { return c.kind != noCell }

// ListCell returns a cell holding a list.
func ListCell(all ...Cell) Cell { return Cell{kind: listCell, list: all} }

// List returns the elements of a list cell and reports whether c is a list.
func (c Cell) List() ([]Cell, bool) { return c.list, c.kind == listCell }

// String formats the value for a reply.
func (c Cell) String() string {
	if c.kind == numberCell {
		return FormatNumber(c.number)
	}
	return c.text
}

// float converts the value to a number, or to NaN if it is not numeric.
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
	if !a.There() || !b.There() { // missing values sort last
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

// Expression is a compiled APPLY or FILTER expression.
type Expression struct {
	eval  func(Row) Cell
	names []string // properties that the expression reads
}

// Eval computes the value for a row.
func (e *Expression) Eval(r Row) Cell { return e.eval(r) }

// expressionParser is a recursive descent parser for expressions.
type expressionParser struct {
	text  string
	pos   int
	depth int
	names []string

	functions map[string]function // built on first use
}

// ParseExpression compiles an APPLY or FILTER expression.
func ParseExpression(text string) (e *Expression, err error) {
	p := &expressionParser{text: text}
	defer func() {
		if invalid := parseFailure(recover()); invalid != nil {
			e, err = nil, invalid
		}
	}()
	if len(text) > maxQueryBytes {
		p.fail("The expression is too long")
	}
	eval := p.binary(0)
	if p.skipSpace(); p.pos < len(text) {
		p.fail("")
	}
	return &Expression{eval, p.names}, nil
}

func (p *expressionParser) fail(reason string) {
	rest := p.text[min(p.pos, len(p.text)):]
	panic(&QueryError{At: p.pos, Near: rest[:min(len(rest), 32)], Reason: reason})
}

func (p *expressionParser) skipSpace() {
	for p.pos < len(p.text) && p.text[p.pos] <= ' ' {
		p.pos++
	}
}

func (p *expressionParser) accept(symbol string) bool {
	p.skipSpace()
	if !strings.HasPrefix(p.text[p.pos:], symbol) {
		return false
	}
	p.pos += len(symbol)
	return true
}

// operators lists the binary operators by increasing precedence. An operator precedes any that is a
// prefix of it, so the longest match wins.
var operators = [...][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"}}

func (p *expressionParser) binary(level int) func(Row) Cell {
	if level == len(operators) {
		return p.unary()
	}
	if p.depth++; p.depth > maxQueryDepth*len(operators) {
		p.fail("The expression is nested too deeply")
	}
	defer func() { p.depth-- }()
	left := p.binary(level + 1)
	for count := 0; ; count++ {
		symbol := ""
		for _, o := range operators[level] {
			if p.accept(o) {
				symbol = o
				break
			}
		}
		if symbol == "" {
			return left
		}
		if count > maxQueryDepth*10 {
			p.fail("The expression has too many operands")
		}
		a, b := left, p.binary(level+1)
		left = func(r Row) Cell { return evalBinary(symbol, a, b, r) }
	}
}

func boolCell(b bool) Cell {
	if b {
		return NumberCell(1)
	}
	return NumberCell(0)
}

func evalBinary(symbol string, a, b func(Row) Cell, r Row) Cell {
	x := a(r)
	switch symbol {
	case "||":
		return boolCell(x.isTrue() || b(r).isTrue())
	case "&&":
		return boolCell(x.isTrue() && b(r).isTrue())
	}
	y := b(r)
	switch symbol {
	case "==":
		return boolCell(x.There() == y.There() && compareCells(x, y) == 0)
	case "!=":
		return boolCell(x.There() != y.There() || compareCells(x, y) != 0)
	case "<", "<=", ">", ">=":
		c := compareCells(x, y)
		return boolCell(x.There() && y.There() && (c < 0 && symbol[0] == '<' || c > 0 && symbol[0] == '>' || c == 0 && len(symbol) == 2))
	}
	if !x.There() || !y.There() {
		return Cell{}
	}
	m, n := x.float(), y.float()
	switch symbol {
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
	if p.depth++; p.depth > maxQueryDepth*len(operators) {
		p.fail("The expression is nested too deeply")
	}
	defer func() { p.depth-- }()
	switch p.skipSpace(); {
	case p.accept("!"):
		operand := p.unary()
		return func(r Row) Cell { return boolCell(!operand(r).isTrue()) }
	case p.accept("("):
		e := p.binary(0)
		p.expect(")")
		return e
	case p.pos < len(p.text) && (p.text[p.pos] == '\'' || p.text[p.pos] == '"'):
		c := TextCell(p.quoted())
		return func(Row) Cell { return c }
	case p.accept("@"):
		name := p.word()
		p.names = append(p.names, name)
		return func(r Row) Cell { return r(name) }
	}
	return p.numberOrCall()
}

func (p *expressionParser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail("")
	}
}

func (p *expressionParser) word() string {
	from := p.pos
	for p.pos < len(p.text) && (!isSeparator(p.text[p.pos]) || p.text[p.pos] == '.' && p.pos > from) {
		p.pos++
	}
	if p.pos == from {
		p.fail("")
	}
	return p.text[from:p.pos]
}

func (p *expressionParser) quoted() string {
	quote := p.text[p.pos]
	var b strings.Builder
	for p.pos++; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; {
		case c == quote:
			p.pos++
			return b.String()
		case c == '\\' && p.pos+1 < len(p.text):
			p.pos++
		}
		b.WriteByte(p.text[p.pos])
	}
	p.fail("")
	return ""
}

func (p *expressionParser) numberOrCall() func(Row) Cell {
	from, minus := p.pos, p.accept("-")
	if minus && p.pos < len(p.text) && p.text[p.pos] == '@' {
		operand := p.unary()
		return func(r Row) Cell { return NumberCell(-operand(r).float()) }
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
	if !ok || minus || !p.accept("(") {
		p.pos = from
		p.fail(fmt.Sprintf("Unknown function name '%.32s'", name))
	}
	var args []func(Row) Cell
	for !p.accept(")") {
		if len(args) > 0 {
			p.expect(",")
		}
		args = append(args, p.binary(0))
	}
	if len(args) < f.minArgs || len(args) > f.maxArgs {
		p.pos = from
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
