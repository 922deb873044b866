package json

import (
	"math"
	"strconv"
)

// functions maps each query function to its minimum and maximum number of arguments.
var functions = map[string][2]int{
	"length": {1, 1}, "count": {1, 1}, "value": {1, 1}, "keys": {1, 1},
	"match": {2, 2}, "search": {2, 2}, "concat": {1, math.MaxInt},
	"abs": {1, 1}, "ceiling": {1, 1}, "floor": {1, 1},
	"first": {1, 1}, "last": {1, 1}, "index": {2, 2}, "append": {2, math.MaxInt},
	"min": {1, 1}, "max": {1, 1}, "avg": {1, 1}, "sum": {1, 1}, "stddev": {1, 1},
}

// maxFunctionName is the length of the longest function name.
const maxFunctionName = len("ceiling")

// evalQuery evaluates an expression query and visits its result. The results of ~, keys() and append()
// are visited element by element.
func (w *walker) evalQuery(t *term) {
	result, ok := w.eval(t, w.root)
	switch {
	case !ok:
	case t.isList():
		result.Each(func(_ int, _ []byte, v Value) bool { return w.visit(nil, v) })
	default:
		w.visit(nil, result)
	}
}

// isList reports whether t yields multiple values, which eval returns as an array.
func (t *term) isList() bool { return t.op == "~" || t.op == "keys()" || t.op == "append()" }

// eval evaluates t with v as the current node. It returns false if the result is undefined, for example
// if a path does not have exactly one match. That is not an error, but makes a condition false.
func (w *walker) eval(t *term, v Value) (Value, bool) {
	if t.isPath {
		return w.singleMatch(t, v)
	}
	if w.budget -= visitWork; w.budget < 0 {
		return Value{}, false
	}
	switch t.op {
	case "":
		return t.literal, true
	case "+", "-", "*", "/", "%":
		return w.arithmetic(t, v)
	case "pos", "neg":
		return w.signed(t, v)
	case "~", "keys()":
		return w.keys(&t.args[0], v), len(t.args) == 1
	}
	if t.isBoolean() && t.op[len(t.op)-1] != ')' {
		return boolean(w.evalCondition(t, v)), true
	}
	if limits := functions[t.op[:len(t.op)-2]]; len(t.args) < limits[0] || len(t.args) > limits[1] {
		return Value{}, false
	}
	return w.call(t, v)
}

// singleMatch returns the match of path t, or false unless there is exactly one.
func (w *walker) singleMatch(t *term, v Value) (result Value, ok bool) {
	if t.fromRoot {
		v = w.root
	}
	if t.static {
		w.budget -= min(v.ownSize(), TextMax)
		return follow(v, t.path)
	}
	n := 0
	w.eachOf(t, v, func(match Value) bool {
		result = match
		n++
		return n < 2
	})
	return result, n == 1
}

func boolean(b bool) Value { return Text(strconv.AppendBool(nil, b)) }

func integer(n int64) (Value, bool) { return Text(strconv.AppendInt(nil, n, 10)), true }

func float(f float64) (Value, bool) {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return Value{}, false
	}
	return Text(AppendFloat(nil, f)), true
}

// int64Of returns v as an int64, or false if it is not an integer in that range.
func (v Value) int64Of() (int64, bool) {
	if v.Type() != Integer {
		return 0, false
	}
	n, err := strconv.ParseInt(string(v.text), 10, 64)
	return n, err == nil
}

func (w *walker) arithmetic(t *term, v Value) (Value, bool) {
	a, ok := w.eval(&t.args[0], v)
	b, ok2 := w.eval(&t.args[1], v)
	if !ok || !ok2 || !isNumber(a.Type()) || !isNumber(b.Type()) {
		return Value{}, false
	}
	n, isInt := a.int64Of()
	m, isInt2 := b.int64Of()
	if isInt && isInt2 && t.op != "/" {
		if result, ok := checkedIntOp(t.op, n, m); ok {
			return integer(result)
		}
	}
	x, y := a.Float(), b.Float()
	switch t.op {
	case "+":
		return float(x + y)
	case "-":
		return float(x - y)
	case "*":
		return float(x * y)
	case "/":
		return float(x / y)
	}
	return float(math.Mod(x, y))
}

// checkedIntOp applies op to two integers. It returns false on overflow or modulo by zero.
func checkedIntOp(op string, a, b int64) (int64, bool) {
	switch op {
	case "+":
		return a + b, (a+b > a) == (b > 0)
	case "-":
		return a - b, (a-b < a) == (b > 0)
	case "*":
		product := a * b
		return product, a == 0 || product/a == b && !(a == -1 && b == math.MinInt64)
	}
	if b == 0 {
		return 0, false
	}
	return a % b, true
}

func (w *walker) signed(t *term, v Value) (Value, bool) {
	a, ok := w.eval(&t.args[0], v)
	if !ok || !isNumber(a.Type()) || t.op == "pos" {
		return a, ok && isNumber(a.Type())
	}
	if n, isInt := a.int64Of(); isInt && n != math.MinInt64 {
		return integer(-n)
	}
	return float(-a.Float())
}

// keys returns an array of the keys of all objects that t matches.
func (w *walker) keys(t *term, v Value) Value {
	names := []byte{'['}
	w.eachOf(t, v, func(object Value) bool {
		if object.Type() == Object {
			object.Each(func(_ int, name []byte, _ Value) bool {
				names = w.appendElement(names, Text(name))
				return w.budget >= 0
			})
		}
		return w.budget >= 0
	})
	return Text(append(names, ']'))
}

// appendElement appends v to the text of an unterminated array and charges the work budget.
func (w *walker) appendElement(array []byte, v Value) []byte {
	if w.budget -= v.Size() + visitWork; len(array)+v.Size() > TextLimit {
		w.budget = -1
	}
	if w.budget < 0 {
		return array
	}
	if len(array) > 1 {
		array = append(array, ',')
	}
	return v.AppendTo(array)
}

// list evaluates t as an array. Multiple path matches are collected into one.
func (w *walker) list(t *term, v Value) (Value, bool) {
	if !t.isPath || t.static {
		array, ok := w.eval(t, v)
		return array, ok && array.Type() == Array
	}
	array, n, last := []byte{'['}, 0, Value{}
	w.eachOf(t, v, func(match Value) bool {
		array = w.appendElement(array, match)
		last = match
		n++
		return w.budget >= 0
	})
	if n == 1 && last.Type() == Array {
		return last, true
	}
	return Text(append(array, ']')), n > 0
}

func (w *walker) call(t *term, v Value) (Value, bool) {
	switch t.op {
	case "count()":
		return w.count(&t.args[0], v)
	case "value()":
		return w.eval(&t.args[0], v)
	case "match()", "search()", "concat()":
		return w.callOnStrings(t, v)
	case "length()":
		a, ok := w.eval(&t.args[0], v)
		if !ok {
			return a, false
		}
		n, ok := sizeOf(a)
		return Text(strconv.AppendInt(nil, int64(n), 10)), ok
	case "abs()", "ceiling()", "floor()":
		a, ok := w.eval(&t.args[0], v)
		if !ok || !isNumber(a.Type()) {
			return a, false
		}
		return rounded(t.op, a)
	}
	array, ok := w.list(&t.args[0], v)
	if !ok {
		return array, false
	}
	w.budget -= array.Size()
	switch t.op {
	case "first()":
		return array.At(0)
	case "last()":
		return array.At(max(array.Len()-1, 0))
	case "index()":
		return w.index(array, &t.args[1], v)
	case "append()":
		return w.evalAppend(array, t.args[1:], v)
	}
	return aggregate(t.op, array)
}

// count returns the number of values that t yields.
func (w *walker) count(t *term, v Value) (Value, bool) {
	n := 0
	if t.isList() {
		if array, ok := w.eval(t, v); ok {
			n = array.Len()
		}
		return integer(int64(n))
	}
	w.eachOf(t, v, func(Value) bool {
		n++
		return true
	})
	return integer(int64(n))
}

func (w *walker) callOnStrings(t *term, v Value) (Value, bool) {
	joined := []byte{'"'}
	var parts []Value
	for i := range t.args {
		part, ok := w.eval(&t.args[i], v)
		if !ok || part.Type() != String || len(joined) > TextLimit {
			return Value{}, false
		}
		w.budget -= part.Size()
		if t.op == "concat()" {
			joined = append(joined, part.text[1:len(part.text)-1]...)
		} else {
			parts = append(parts, part)
		}
	}
	switch t.op {
	case "match()":
		return boolean(w.matches(t.pattern, parts[0], parts[1], `\A(?:`, `)\z`)), true
	case "search()":
		return boolean(w.matches(t.pattern, parts[0], parts[1], "", "")), true
	}
	return Text(append(joined, '"')), true
}

func rounded(op string, a Value) (Value, bool) {
	n, isInt := a.int64Of()
	switch {
	case isInt && op == "abs()" && n < 0:
		return Text(strconv.AppendInt(nil, -n, 10)), n != math.MinInt64
	case a.Type() == Integer:
		return a, true
	case op == "abs()":
		return float(math.Abs(a.Float()))
	case op == "ceiling()":
		return float(math.Ceil(a.Float()))
	}
	return float(math.Floor(a.Float()))
}

// index returns an element of an array; a negative number counts from the end.
func (w *walker) index(array Value, at *term, v Value) (Value, bool) {
	n, ok := w.eval(at, v)
	if !ok || !isNumber(n.Type()) {
		return n, false
	}
	i := math.Trunc(n.Float())
	if i < 0 {
		i += float64(array.Len())
	}
	if i < 0 || i >= float64(array.Len()) {
		return n, false
	}
	return array.At(int(i))
}

// evalAppend implements append(). An argument with multiple values is appended as one nested array.
func (w *walker) evalAppend(array Value, more []term, v Value) (Value, bool) {
	text := array.AppendTo(nil)
	text = text[:len(text)-1]
	for i := range more {
		element, ok := w.eval(&more[i], v)
		if !ok {
			if element, ok = w.list(&more[i], v); !ok {
				return element, false
			}
		}
		text = w.appendElement(text, element)
	}
	return Text(append(text, ']')), w.budget >= 0
}

// aggregate computes min, max, avg, stddev or sum over an array, whose elements must all be numbers.
func aggregate(op string, array Value) (Value, bool) {
	var minVal, maxVal Value
	n, sum, isInt := 0, int64(0), true
	total, mean, squares := 0.0, 0.0, 0.0
	if !array.Each(func(_ int, _ []byte, v Value) bool {
		if !isNumber(v.Type()) {
			return false
		}
		if n == 0 || compareNumbers(v, minVal) < 0 {
			minVal = v
		}
		if n == 0 || compareNumbers(v, maxVal) > 0 {
			maxVal = v
		}
		n++
		if m, ok := v.int64Of(); isInt && ok {
			sum, isInt = checkedIntOp("+", sum, m)
		} else {
			isInt = false
		}
		x := v.Float()
		total += x
		before := x - mean
		mean += before / float64(n)
		squares += before * (x - mean)
		return true
	}) || n == 0 {
		return Value{}, false
	}
	switch {
	case op == "min()":
		return minVal, true
	case op == "max()":
		return maxVal, true
	case op == "avg()":
		return float(total / float64(n))
	case op == "stddev()":
		return float(math.Sqrt(squares / float64(n)))
	case isInt:
		return integer(sum)
	}
	return float(total)
}
