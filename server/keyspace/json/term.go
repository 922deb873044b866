package json

import "bytes"

// term is an AST node of a filter or expression query: a literal, a path, or an operator or function
// with its arguments.
type term struct {
	op       string // operator; "name()" for a function; "" for a literal or path
	args     []term
	literal  Value
	path     []step
	isPath   bool
	fromRoot bool   // the path begins at "$", not at "@"
	static   bool   // the path has one match at most
	pattern  *regex // precompiled if the pattern argument is a literal
}

// maxOperators limits the arithmetic operators and function calls in a path.
const maxOperators = 1000

// levels lists the binary operators from lowest to highest precedence.
var levels = [...][]string{
	{"||"},
	{"&&"},
	{"==", "!=", "<=", ">=", "=~", "<", ">", "in", "nin", "subsetof", "anyof", "noneof", "sizeof", "size", "empty"},
	{"+", "-"},
	{"*", "/", "%"},
}

// comparisonLevel is the index of the comparison operators in levels.
const comparisonLevel = 2

// filter reads the condition of [?( … )].
func (s *pathScanner) filter() (*term, error) {
	s.filters++
	defer func() { s.filters-- }()
	t, err := s.expression()
	if err != nil {
		return nil, err
	}
	return &t, s.needCondition(&t)
}

// calculation parses the entire input as an expression.
func (s *pathScanner) calculation() (t term, failed *PathError) {
	t, err := s.expression()
	if err == nil {
		err = s.needCondition(&t)
	}
	if s.space(); err == nil && s.at < len(s.text) {
		err = s.fail("expected an operator")
	}
	if err != nil {
		return t, err.(*PathError)
	}
	return t, nil
}

// needCondition returns an error if t is a bare literal, which is not a valid condition.
func (s *pathScanner) needCondition(t *term) error {
	if t.op == "" && !t.isPath {
		return s.fail("expected a comparison")
	}
	return nil
}

func (s *pathScanner) expression() (term, error) {
	if s.depth == maxFilterDepth {
		return term{}, s.fail("filters are nested too deeply")
	}
	s.depth++
	defer func() { s.depth-- }()
	return s.level(0)
}

// level parses an expression whose operators have precedence n or higher.
func (s *pathScanner) level(n int) (term, error) {
	if n == len(levels) {
		return s.signed()
	}
	not := false
	for s.space(); n == comparisonLevel && s.take("!"); s.space() {
		not = !not
	}
	left, err := s.level(n + 1)
	for op := s.operator(n, err); op != ""; op = s.operator(n, err) {
		if n < comparisonLevel {
			err = s.needCondition(&left)
		}
		var right term
		if err == nil {
			right, err = s.level(n + 1)
		}
		if err == nil && n < comparisonLevel {
			err = s.needCondition(&right)
		}
		if err == nil {
			left, err = s.join(op, left, right, n)
		}
		if n == comparisonLevel {
			break
		}
	}
	if not && err == nil {
		err = s.needCondition(&left)
		left = term{op: "!", args: []term{left}}
	}
	return left, err
}

// operator consumes an operator of the given precedence level. It returns "" if there is none or err is
// non-nil.
func (s *pathScanner) operator(level int, err error) string {
	if err != nil {
		return ""
	}
	s.space()
	for _, op := range levels[level] {
		from := s.at
		if !s.take(op) {
			continue
		}
		if op[0] < 'a' || op[0] > 'z' || !unquoted[s.peek()] {
			return op
		}
		s.at = from // backtrack: op is only a prefix of a longer word
	}
	return ""
}

// join builds the AST node for a binary operator.
func (s *pathScanner) join(op string, left, right term, level int) (term, error) {
	switch {
	case level < comparisonLevel && left.op == op:
		left.args = append(left.args, right)
		return left, nil
	case op == "size":
		op = "sizeof"
	case op == "nin":
		return term{op: "!", args: []term{{op: "in", args: []term{left, right}}}}, nil
	}
	t := term{op: op, args: []term{left, right}}
	if op == "=~" {
		return t, s.compile(&t, "", "")
	}
	if level > comparisonLevel {
		return t, s.count()
	}
	return t, nil
}

func (s *pathScanner) count() error {
	if s.operators++; s.operators > maxOperators {
		return s.fail("more than %d operators and functions", maxOperators)
	}
	return nil
}

// compile precompiles t's pattern argument if it is a string literal.
func (s *pathScanner) compile(t *term, prefix, suffix string) error {
	if len(t.args) != 2 || t.args[1].op != "" || t.args[1].isPath || t.args[1].literal.Type() != String {
		return nil
	}
	e := compileRegex(t.args[1].literal, prefix, suffix)
	if t.pattern = &e; e.states > maxPatternStates {
		return s.fail("the regular expression is too large")
	}
	return nil
}

// signed parses an operand with its unary signs and trailing method calls.
func (s *pathScanner) signed() (term, error) {
	sign := ""
	for s.space(); s.peek() == '+' || s.peek() == '-' && !s.digitNext(); s.space() {
		if (s.peek() == '-') == (sign == "neg") {
			sign = "pos"
		} else {
			sign = "neg"
		}
		s.at++
	}
	t, err := s.operand()
	for err == nil {
		s.space()
		if t.isPath && s.take("~") {
			t = term{op: "~", args: []term{t}}
			break
		}
		if t.op == "" && !t.isPath || !s.take(".") {
			break
		}
		var name string
		if name = s.function(); name == "" {
			err = s.fail("expected a function")
			break
		}
		t, err = s.call(name, t)
	}
	if sign != "" && err == nil {
		t = term{op: sign, args: []term{t}}
	}
	return t, err
}

// digitNext reports whether the byte after the next one is a digit.
func (s *pathScanner) digitNext() bool {
	return s.at+1 < len(s.text) && '0' <= s.text[s.at+1] && s.text[s.at+1] <= '9'
}

// function consumes a known function name and its opening parenthesis. It returns "" if there is none.
func (s *pathScanner) function() string {
	end := s.at
	for end < len(s.text) && 'a' <= s.text[end] && s.text[end] <= 'z' {
		end++
	}
	name := string(s.text[s.at:min(end, s.at+maxFunctionName+1)])
	if _, known := functions[name]; !known || end == len(s.text) || s.text[end] != '(' {
		return ""
	}
	s.at = end + 1
	return name
}

// call parses a function's arguments. args holds the receiver of a method call, if any.
func (s *pathScanner) call(name string, args ...term) (term, error) {
	if s.space(); !s.take(")") {
		if err := s.list(func() error {
			arg, err := s.expression()
			args = append(args, arg)
			return err
		}); err != nil {
			return term{}, err
		}
		if s.space(); !s.take(")") {
			return term{}, s.fail("expected ')' or ','")
		}
	}
	t := term{op: name + "()", args: args}
	err := s.count()
	switch {
	case err != nil:
	case name == "match":
		err = s.compile(&t, `\A(?:`, `)\z`)
	case name == "search":
		err = s.compile(&t, "", "")
	}
	return t, err
}

func (s *pathScanner) operand() (term, error) {
	switch c := s.peek(); {
	case c == '(':
		s.at++
		inner, err := s.expression()
		if err == nil {
			if s.space(); !s.take(")") {
				err = s.fail("expected ')', '&&' or '||'")
			}
		}
		return inner, err
	case c == '$', c == '@' && s.filters > 0:
		s.at++
		steps, err := s.steps(nil)
		return term{path: steps, isPath: true, static: static(steps), fromRoot: c == '$'}, err
	case c == '\'' || c == '"':
		text, err := s.quoted()
		return term{literal: Text(text)}, err
	case c == '[' || c == '{':
		return s.container()
	}
	if name := s.function(); name != "" {
		return s.call(name)
	}
	from := s.at
	for s.at < len(s.text) && bytes.IndexByte([]byte(" )]&|=!<>,\t"), s.text[s.at]) < 0 {
		s.at++
	}
	return s.literal(from, s.text[from:s.at])
}

// container reads an array or an object, in which strings may have single quotes.
func (s *pathScanner) container() (term, error) {
	from := s.at
	var text []byte
	for depth := 0; s.at < len(s.text); {
		c := s.text[s.at]
		if c == '\'' || c == '"' {
			quoted, err := s.quoted()
			if err != nil {
				return term{}, err
			}
			text = append(text, quoted...)
			continue
		}
		text = append(text, c)
		s.at++
		if depth += int(brackets[c]); depth == 0 {
			break
		}
	}
	return s.literal(from, text)
}

// literal parses text as a JSON literal. from is its offset, for error reporting.
func (s *pathScanner) literal(from int, text []byte) (term, error) {
	value, err := Append(nil, text)
	if err != nil {
		s.at = from
		return term{}, s.fail("expected a path from '@' or '$', a number, a string, true, false or null")
	}
	return term{literal: Text(value)}, nil
}
