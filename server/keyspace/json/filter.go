package json

import (
	"math"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"
)

// holds reports whether a condition is true for v.
func (w *walker) holds(t *term, v Value) bool {
	if w.work -= conditionWork; w.work < 0 {
		return false // the walk ends with an error
	}
	switch t.op {
	case "||", "&&":
		for i := range t.args {
			if w.holds(&t.args[i], v) == (t.op == "||") {
				return t.op == "||"
			}
		}
		return t.op == "&&"
	case "!":
		return !w.holds(&t.args[0], v)
	case "":
		found := !t.isPath
		w.eachOf(t, v, func(Value) bool {
			found = true
			return false
		})
		return found
	}
	if t.compares() {
		return w.compared(t, v)
	}
	result, ok := w.value(t, v)
	return ok && !(t.isTest() && !result.IsTrue())
}

// compares reports whether t compares two values.
func (t *term) compares() bool {
	switch t.op {
	case "==", "!=", "<", "<=", ">", ">=", "=~", "in", "subsetof", "anyof", "noneof", "sizeof", "empty":
		return true
	}
	return false
}

// isTest reports whether t is true or false, by its kind.
func (t *term) isTest() bool {
	switch t.op {
	case "||", "&&", "!", "match()", "search()":
		return true
	}
	return t.compares()
}

// compared reports whether a comparison holds for one of the values on the left and one of those
// on the right. A path without a match is unequal to everything.
func (w *walker) compared(t *term, v Value) bool {
	left, right := &t.args[0], &t.args[1]
	some, holds := false, false
	w.eachOf(left, v, func(a Value) bool {
		w.eachOf(right, v, func(b Value) bool {
			some = true
			w.work -= a.Size() + b.Size()
			holds = w.work >= 0 && w.pair(t, a, b)
			return !holds && w.work >= 0
		})
		return !holds && w.work >= 0
	})
	if !some && t.op == "!=" {
		return w.work >= 0 && (left.isPath || right.isPath)
	}
	return holds
}

// eachOf visits the values of a term until visit returns false.
func (w *walker) eachOf(t *term, v Value, visit func(Value) bool) {
	if !t.isPath || t.static {
		if result, ok := w.value(t, v); ok {
			visit(result)
		}
		return
	}
	if t.fromRoot {
		v = w.root
	}
	inner := walker{root: w.root, work: w.work}
	inner.visit = func(_ Place, match Value) bool {
		w.work = inner.work
		more := visit(match)
		inner.work = w.work
		return more
	}
	_ = inner.walk(v, t.path) // if it is too much work, w has none left
	w.work = inner.work
}

// pair compares two values.
func (w *walker) pair(t *term, a, b Value) bool {
	switch t.op {
	case "==":
		return same(a, b)
	case "!=":
		return !same(a, b)
	case "=~":
		return w.matches(t.pattern, a, b, "", "")
	case "in":
		return w.isIn(a, b)
	case "subsetof", "anyof", "noneof":
		return w.related(t.op, a, b)
	case "sizeof":
		n, ok := sizeOf(a)
		return ok && isNumber(b.Type()) && float64(n) == math.Trunc(b.Float())
	case "empty":
		n, ok := sizeOf(a)
		return ok && b.Type() == Boolean && (n == 0) == b.IsTrue()
	}
	order, ok := compare(a, b)
	if !ok {
		return false
	}
	switch t.op {
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	}
	return order >= 0
}

// isIn reports whether an array has an element.
func (w *walker) isIn(element, array Value) bool {
	w.work -= array.Size()
	return w.work >= 0 && array.Type() == Array &&
		!array.Each(func(_ int, _ []byte, v Value) bool { return !same(element, v) })
}

// related compares two arrays as sets.
func (w *walker) related(op string, a, b Value) bool {
	if a.Type() != Array || b.Type() != Array {
		return false
	}
	// Look for an element that decides.
	decided := !a.Each(func(_ int, _ []byte, v Value) bool { return w.isIn(v, b) == (op == "subsetof") && w.work >= 0 })
	return decided == (op == "anyof")
}

// sizeOf counts the characters of a string, or the members of a container.
func sizeOf(v Value) (int, bool) {
	if v.Type() == String {
		return utf8.RuneCount(v.AppendString(nil)), true
	}
	if !v.IsContainer() {
		return 0, false
	}
	return v.Len(), true
}

// same is Equal, where an integer equals the same float.
func same(a, b Value) bool { return alike(a, b, true) }

// expression is a regular expression; nil: a bad one, which is found nowhere.
type expression struct {
	*regexp.Regexp
	states int // how many of them it may be in for each byte that it reads
}

const (
	patternBytesMax  = 1000 // of the text of an expression
	patternStatesMax = 10_000
	compileWork      = 200 // bytes that stand for making a state
)

// expressionOf reads a regular expression, and puts it between two others. One that is too large has more than patternStatesMax
// states, and is found nowhere.
func expressionOf(pattern Value, before, behind string) expression {
	text := string(pattern.AppendString(nil))
	if len(text) > patternBytesMax {
		return expression{states: patternStatesMax + 1}
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return expression{states: len(text)}
	}
	e := expression{states: statesOf(tree)}
	if e.states <= patternStatesMax {
		e.Regexp, _ = regexp.Compile(before + text + behind)
	}
	return e
}

func statesOf(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += statesOf(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return n
}

// matches searches a string for a regular expression, which is read here if it is not a literal.
func (w *walker) matches(literal *expression, text, pattern Value, before, behind string) bool {
	if text.Type() != String || pattern.Type() != String {
		return false
	}
	e := literal
	if e == nil {
		read := expressionOf(pattern, before, behind)
		e = &read
		w.work -= e.states * compileWork
	}
	if w.work -= text.Size() * e.states; w.work < 0 || e.Regexp == nil {
		return false
	}
	return e.Match(text.AppendString(nil))
}
