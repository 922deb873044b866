package command

import (
	"bytes"
	"iter"
	"math"
	"math/big"
	"regexp"
	"regexp/syntax"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/internal/array"
)

// AROP key start end SUM | MIN | MAX | AND | OR | XOR | USED | MATCH value
func cmdArOp(c *Ctx, a *array.Array) error {
	ends, err := parseIndexes(c.Args[2:4], 1)
	if err != nil {
		return err
	}
	op := string(bytes.ToUpper(c.Args[4]))
	run, arity := c.replyMatches, 5
	switch op {
	case "SUM", "MIN", "MAX":
		run = c.replyArithmetic
	case "AND", "OR", "XOR":
		run = c.replyBitwise
	case "MATCH":
		if arity++; len(c.Args) < arity {
			return resp.Errorf("ERR MATCH requires a value argument")
		}
	case "USED":
	default:
		return resp.Errorf("ERR unknown operation")
	}
	if len(c.Args) != arity {
		return resp.BadArity("arop")
	}
	run(op, a.Range(ends[0], ends[1]))
	return nil
}

func (c *Ctx) replyMatches(op string, elements iter.Seq2[uint64, string]) {
	var n int64
	for _, value := range elements {
		if op == "USED" || value == string(c.Args[5]) {
			n++
		}
	}
	c.Out.Int(n)
}

// numbers iterates over the elements that parse as finite numbers. The yielded value is reused between
// iterations.
func numbers(elements iter.Seq2[uint64, string]) iter.Seq[*big.Float] {
	return func(yield func(*big.Float) bool) {
		f := newLongDouble()
		var text []byte
		for _, value := range elements {
			text = append(text[:0], value...)
			if n, ok := resp.ParseInt(text); ok {
				f.SetInt64(n)
			} else if x, inf, ok := parseLongDouble(text); ok && inf == 0 {
				f.Set(x)
			} else {
				continue
			}
			if !yield(f) {
				return
			}
		}
	}
}

func (c *Ctx) replyArithmetic(op string, elements iter.Seq2[uint64, string]) {
	var result *big.Float
	for f := range numbers(elements) {
		switch {
		case result == nil:
			result = newLongDouble().Set(f)
		case op == "SUM":
			result.Add(result, f)
		case op == "MIN" && f.Cmp(result) < 0, op == "MAX" && f.Cmp(result) > 0:
			result.Set(f)
		}
	}
	if result == nil {
		c.Out.Null()
		return
	}
	c.Out.BulkString(result.Text('g', 17))
}

func (c *Ctx) replyBitwise(op string, elements iter.Seq2[uint64, string]) {
	var result int64
	found := false
	for f := range numbers(elements) {
		n, accuracy := f.Int64()
		switch {
		case accuracy != big.Exact && (n == math.MaxInt64 || n == math.MinInt64): // out of range
			continue
		case !found:
			result = n
		case op == "AND":
			result &= n
		case op == "OR":
			result |= n
		default:
			result ^= n
		}
		found = true
	}
	if found {
		c.Out.Int(result)
	} else {
		c.Out.Null()
	}
}

// Limits of ARGREP.
const (
	maxPredicates   = 250
	maxPatternBytes = 2048
)

var errGrepCost = resp.NewError("ERR ARGREP would take too long: use a smaller range, LIMIT, or simpler predicates")

// predicate is one condition of ARGREP.
type predicate struct {
	kind    string // EXACT, MATCH, GLOB or RE
	operand []byte // in lower case with NOCASE, unless it is a regular expression
	re      *regexp.Regexp
	cost    int // worst-case work per element byte
}

type grepOptions struct {
	predicates              []predicate
	all, withValues, noCase bool
	limit                   int
}

func parseGrep(args [][]byte) (o grepOptions, err error) {
	for ; len(args) > 0 && err == nil; args = args[1:] {
		switch word := string(bytes.ToUpper(args[0])); {
		case word == "AND", word == "OR":
			o.all = word == "AND"
		case word == "WITHVALUES":
			o.withValues = true
		case word == "NOCASE":
			o.noCase = true
		case len(args) > 1 && word == "LIMIT":
			args = args[1:]
			o.limit, err = parseArrayLimit(args[0])
		case len(args) > 1 && (word == "EXACT" || word == "MATCH" || word == "GLOB" || word == "RE"):
			args = args[1:]
			o.predicates = append(o.predicates, predicate{kind: word, operand: args[0], cost: 1})
		default:
			err = resp.ErrSyntax
		}
	}
	switch {
	case err != nil:
	case len(o.predicates) == 0:
		err = resp.ErrSyntax
	case len(o.predicates) > maxPredicates:
		err = resp.Errorf("ERR too many predicates, maximum is %d", maxPredicates)
	}
	for i := 0; err == nil && i < len(o.predicates); i++ {
		err = o.predicates[i].compile(o.noCase)
	}
	return o, err
}

// lowerASCII converts the ASCII letters of b in place.
func lowerASCII(b []byte) []byte {
	for i, ch := range b {
		if 'A' <= ch && ch <= 'Z' {
			b[i] = ch + 'a' - 'A'
		}
	}
	return b
}

func (p *predicate) compile(noCase bool) error {
	if p.kind != "RE" {
		if noCase {
			p.operand = lowerASCII(bytes.Clone(p.operand))
		}
		if p.kind == "GLOB" {
			p.cost += len(p.operand)
		}
		return nil
	}
	if len(p.operand) > maxPatternBytes {
		return resp.Errorf("ERR regular expression is too long, maximum is %d bytes", maxPatternBytes)
	}
	pattern := "(?s)" + string(p.operand)
	if noCase {
		pattern = "(?i)" + pattern
	}
	size, err := programSize(pattern)
	if err != nil {
		return resp.Errorf("ERR invalid regular expression: %v", err)
	} else if size > 2*maxPatternBytes {
		return resp.Errorf("ERR regular expression is too complex")
	}
	p.cost = 2 * size
	p.re, err = regexp.Compile(pattern)
	return err
}

// programSize returns the number of instructions of a regular expression.
func programSize(pattern string) (int, error) {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return 0, err
	}
	return len(program.Inst), nil
}

func (p *predicate) matches(value []byte) bool {
	switch p.kind {
	case "EXACT":
		return bytes.Equal(value, p.operand)
	case "MATCH":
		return bytes.Contains(value, p.operand)
	case "GLOB":
		return glob.Match(p.operand, value)
	}
	return p.re.Match(value)
}

func (c *Ctx) grepMatches(o *grepOptions, element string) (bool, error) {
	c.Scratch = append(c.Scratch[:0], element...)
	if o.noCase {
		lowerASCII(c.Scratch)
	}
	for i := range o.predicates {
		p := &o.predicates[i]
		if !c.spend(p.cost * (len(element) + 8)) {
			return false, errGrepCost
		}
		if p.matches(c.Scratch) != o.all {
			return !o.all, nil
		}
	}
	return o.all, nil
}

// parseGrepEnd parses an index, or - or + for the first or last.
func parseGrepEnd(arg []byte) (uint64, error) {
	switch string(arg) {
	case "-":
		return 0, nil
	case "+":
		return array.MaxIndex, nil
	}
	index, err := parseIndexes([][]byte{arg}, 1)
	if err != nil {
		return 0, err
	}
	return index[0], nil
}

// ARGREP key start end <EXACT | MATCH | GLOB | RE> operand [...] [AND | OR] [LIMIT count]
// [WITHVALUES] [NOCASE]
func cmdArGrep(c *Ctx, a *array.Array) error {
	from, err := parseGrepEnd(c.Args[2])
	if err != nil {
		return err
	}
	to, err := parseGrepEnd(c.Args[3])
	if err != nil {
		return err
	}
	o, err := parseGrep(c.Args[4:])
	if err != nil {
		return err
	}
	mark, n := c.beginArray(), 0
	for i, value := range a.Range(from, to) {
		matches, err := c.grepMatches(&o, value)
		switch {
		case err != nil:
			return err
		case !matches:
			continue
		case o.withValues:
			c.replyIndexed(i, value)
		default:
			c.replyIndex(i)
		}
		if n++; n == o.limit {
			break
		}
	}
	c.endArray(mark, n)
	return nil
}
