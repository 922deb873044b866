package json

import (
	"math"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"
)

// evalCondition reports whether the filter condition t is true for v.
func (w *walker) evalCondition(t *term, v Value) bool {
	if w.budget -= conditionWork; w.budget < 0 {
		return false // the caller reports errWorkLimit
	}
	switch t.op {
	case "||", "&&":
		for i := range t.args {
			if w.evalCondition(&t.args[i], v) == (t.op == "||") {
				return t.op == "||"
			}
		}
		return t.op == "&&"
	case "!":
		return !w.evalCondition(&t.args[0], v)
	case "":
		found := !t.isPath
		w.eachOf(t, v, func(Value) bool {
			found = true
			return false
		})
		return found
	}
	if t.isComparison() {
		return w.evalComparison(t, v)
	}
	result, ok := w.eval(t, v)
	return ok && !(t.isBoolean() && !result.IsTrue())
}

// isComparison reports whether t compares two values.
func (t *term) isComparison() bool {
	switch t.op {
	case "==", "!=", "<", "<=", ">", ">=", "=~", "in", "subsetof", "anyof", "noneof", "sizeof", "empty":
		return true
	}
	return false
}

// isBoolean reports whether t is an operator or function that yields a boolean.
func (t *term) isBoolean() bool {
	switch t.op {
	case "||", "&&", "!", "match()", "search()":
		return true
	}
	return t.isComparison()
}

// evalComparison reports whether the comparison holds for any pair of left and right values. A path
// with no match is unequal to everything.
func (w *walker) evalComparison(t *term, v Value) bool {
	left, right := &t.args[0], &t.args[1]
	anyPair, holds := false, false
	w.eachOf(left, v, func(a Value) bool {
		w.eachOf(right, v, func(b Value) bool {
			anyPair = true
			w.budget -= a.Size() + b.Size()
			holds = w.budget >= 0 && w.comparePair(t, a, b)
			return !holds && w.budget >= 0
		})
		return !holds && w.budget >= 0
	})
	if !anyPair && t.op == "!=" {
		return w.budget >= 0 && (left.isPath || right.isPath)
	}
	return holds
}

// eachOf visits the values of a term until visit returns false.
func (w *walker) eachOf(t *term, v Value, visit func(Value) bool) {
	if !t.isPath || t.static {
		if result, ok := w.eval(t, v); ok {
			visit(result)
		}
		return
	}
	if t.fromRoot {
		v = w.root
	}
	inner := walker{root: w.root, budget: w.budget}
	inner.visit = func(_ Place, match Value) bool {
		w.budget = inner.budget
		more := visit(match)
		inner.budget = w.budget
		return more
	}
	_ = inner.walk(v, t.path) // the work limit error is passed on through w.budget
	w.budget = inner.budget
}

// comparePair applies t's comparison operator to a and b.
func (w *walker) comparePair(t *term, a, b Value) bool {
	switch t.op {
	case "==":
		return numericEqual(a, b)
	case "!=":
		return !numericEqual(a, b)
	case "=~":
		return w.matches(t.pattern, a, b, "", "")
	case "in":
		return w.isIn(a, b)
	case "subsetof", "anyof", "noneof":
		return w.evalSetOp(t.op, a, b)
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

// isIn reports whether array contains element.
func (w *walker) isIn(element, array Value) bool {
	w.budget -= array.Size()
	return w.budget >= 0 && array.Type() == Array &&
		!array.Each(func(_ int, _ []byte, v Value) bool { return !numericEqual(element, v) })
}

// evalSetOp evaluates subsetof, anyof or noneof on two arrays.
func (w *walker) evalSetOp(op string, a, b Value) bool {
	if a.Type() != Array || b.Type() != Array {
		return false
	}
	// Stop at the first element that determines the result.
	decided := !a.Each(func(_ int, _ []byte, v Value) bool { return w.isIn(v, b) == (op == "subsetof") && w.budget >= 0 })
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

// numericEqual is like Equal but compares numbers by value, so 3 equals 3.0.
func numericEqual(a, b Value) bool { return deepEqual(a, b, true) }

// regex is a compiled regular expression. Regexp is nil for an invalid pattern, which matches nothing.
type regex struct {
	*regexp.Regexp
	states int // estimated NFA size, which bounds the work per input byte
}

const (
	maxPatternBytes  = 1000
	maxPatternStates = 10_000
	compileWork      = 200 // work budget charged per NFA state to compile a regex
)

// compileRegex compiles prefix+pattern+suffix. An oversized pattern gives a regex that matches nothing
// and has states > maxPatternStates.
func compileRegex(pattern Value, prefix, suffix string) regex {
	text := string(pattern.AppendString(nil))
	if len(text) > maxPatternBytes {
		return regex{states: maxPatternStates + 1}
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return regex{states: len(text)}
	}
	e := regex{states: statesOf(tree)}
	if e.states <= maxPatternStates {
		e.Regexp, _ = regexp.Compile(prefix + text + suffix)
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

// matches reports whether text matches pattern. literal is the precompiled pattern, or nil to compile
// it now.
func (w *walker) matches(literal *regex, text, pattern Value, prefix, suffix string) bool {
	if text.Type() != String || pattern.Type() != String {
		return false
	}
	e := literal
	if e == nil {
		read := compileRegex(pattern, prefix, suffix)
		e = &read
		w.budget -= e.states * compileWork
	}
	if w.budget -= text.Size() * e.states; w.budget < 0 || e.Regexp == nil {
		return false
	}
	return e.Match(text.AppendString(nil))
}
