package json

import (
	"math"
	"strconv"
)

// functions are those that queries can call, with how many arguments they take.
var functions = map[string][2]int{
	"length": {1, 1}, "count": {1, 1}, "value": {1, 1}, "keys": {1, 1},
	"match": {2, 2}, "search": {2, 2}, "concat": {1, math.MaxInt},
	"abs": {1, 1}, "ceiling": {1, 1}, "floor": {1, 1},
	"first": {1, 1}, "last": {1, 1}, "index": {2, 2}, "append": {2, math.MaxInt},
	"min": {1, 1}, "max": {1, 1}, "avg": {1, 1}, "sum": {1, 1}, "stddev": {1, 1},
}

// functionNameMax is how long their names are.
const functionNameMax = len("ceiling")

// calculate visits the result of a query. Names and extended lists come one by one.
func (w *walker) calculate(t *term) {
	result, ok := w.value(t, w.root)
	switch {
	case !ok:
	case t.isList():
		result.Each(func(_ int, _ []byte, v Value) bool { return w.visit(nil, v) })
	default:
		w.visit(nil, result)
	}
}

// isList reports whether t makes several values, which value returns as an array.
func (t *term) isList() bool { return t.op == "~" || t.op == "keys()" || t.op == "append()" }

// value returns what t is for v. There is none if a path has no match or several, and if something
// cannot be calculated: that is no error, and no condition holds for it.
func (w *walker) value(t *term, v Value) (Value, bool) {
	if t.isPath {
		return w.match(t, v)
	}
	if w.work -= visitWork; w.work < 0 {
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
	if t.isTest() && t.op[len(t.op)-1] != ')' {
		return boolean(w.holds(t, v)), true
	}
	if limits := functions[t.op[:len(t.op)-2]]; len(t.args) < limits[0] || len(t.args) > limits[1] {
		return Value{}, false
	}
	return w.call(t, v)
}

// match returns the only match of a path.
func (w *walker) match(t *term, v Value) (result Value, ok bool) {
	if t.fromRoot {
		v = w.root
	}
	if t.static {
		w.work -= min(v.ownSize(), TextMax)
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

// int64Of returns an integer that fits.
func (v Value) int64Of() (int64, bool) {
	if v.Type() != Integer {
		return 0, false
	}
	n, err := strconv.ParseInt(string(v.text), 10, 64)
	return n, err == nil
}

func (w *walker) arithmetic(t *term, v Value) (Value, bool) {
	a, ok := w.value(&t.args[0], v)
	b, ok2 := w.value(&t.args[1], v)
	if !ok || !ok2 || !isNumber(a.Type()) || !isNumber(b.Type()) {
		return Value{}, false
	}
	n, whole := a.int64Of()
	m, whole2 := b.int64Of()
	if whole && whole2 && t.op != "/" {
		if result, ok := wholeResult(t.op, n, m); ok {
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

// wholeResult calculates with integers; false if the result does not fit.
func wholeResult(op string, a, b int64) (int64, bool) {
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
	a, ok := w.value(&t.args[0], v)
	if !ok || !isNumber(a.Type()) || t.op == "pos" {
		return a, ok && isNumber(a.Type())
	}
	if n, whole := a.int64Of(); whole && n != math.MinInt64 {
		return integer(-n)
	}
	return float(-a.Float())
}

// keys returns an array of the names of all objects that t finds.
func (w *walker) keys(t *term, v Value) Value {
	names := []byte{'['}
	w.eachOf(t, v, func(object Value) bool {
		if object.Type() == Object {
			object.Each(func(_ int, name []byte, _ Value) bool {
				names = w.appendElement(names, Text(name))
				return w.work >= 0
			})
		}
		return w.work >= 0
	})
	return Text(append(names, ']'))
}

// appendElement appends an element to an array without its end.
func (w *walker) appendElement(array []byte, v Value) []byte {
	if w.work -= v.Size() + visitWork; len(array)+v.Size() > TextLimit {
		w.work = -1
	}
	if w.work < 0 {
		return array
	}
	if len(array) > 1 {
		array = append(array, ',')
	}
	return v.AppendTo(array)
}

// list returns the array that t finds. Several matches are the elements of one.
func (w *walker) list(t *term, v Value) (Value, bool) {
	if !t.isPath || t.static {
		array, ok := w.value(t, v)
		return array, ok && array.Type() == Array
	}
	array, n, last := []byte{'['}, 0, Value{}
	w.eachOf(t, v, func(match Value) bool {
		array = w.appendElement(array, match)
		last = match
		n++
		return w.work >= 0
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
		return w.value(&t.args[0], v)
	case "match()", "search()", "concat()":
		return w.callOnStrings(t, v)
	case "length()":
		a, ok := w.value(&t.args[0], v)
		if !ok {
			return a, false
		}
		n, ok := sizeOf(a)
		return Text(strconv.AppendInt(nil, int64(n), 10)), ok
	case "abs()", "ceiling()", "floor()":
		a, ok := w.value(&t.args[0], v)
		if !ok || !isNumber(a.Type()) {
			return a, false
		}
		return rounded(t.op, a)
	}
	array, ok := w.list(&t.args[0], v)
	if !ok {
		return array, false
	}
	w.work -= array.Size()
	switch t.op {
	case "first()":
		return array.At(0)
	case "last()":
		return array.At(max(array.Len()-1, 0))
	case "index()":
		return w.index(array, &t.args[1], v)
	case "append()":
		return w.extended(array, t.args[1:], v)
	}
	return aggregate(t.op, array)
}

// count returns how many values t finds.
func (w *walker) count(t *term, v Value) (Value, bool) {
	n := 0
	if t.isList() {
		if array, ok := w.value(t, v); ok {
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
		part, ok := w.value(&t.args[i], v)
		if !ok || part.Type() != String || len(joined) > TextLimit {
			return Value{}, false
		}
		w.work -= part.Size()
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
	n, whole := a.int64Of()
	switch {
	case whole && op == "abs()" && n < 0:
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
	n, ok := w.value(at, v)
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

// extended returns an array with more elements. An argument with several values is one element.
func (w *walker) extended(array Value, more []term, v Value) (Value, bool) {
	text := array.AppendTo(nil)
	text = text[:len(text)-1]
	for i := range more {
		element, ok := w.value(&more[i], v)
		if !ok {
			if element, ok = w.list(&more[i], v); !ok {
				return element, false
			}
		}
		text = w.appendElement(text, element)
	}
	return Text(append(text, ']')), w.work >= 0
}

// aggregate calculates with the elements of an array, which must all be numbers.
func aggregate(op string, array Value) (Value, bool) {
	var least, most Value
	n, sum, whole := 0, int64(0), true
	total, mean, squares := 0.0, 0.0, 0.0
	if !array.Each(func(_ int, _ []byte, v Value) bool {
		if !isNumber(v.Type()) {
			return false
		}
		if n == 0 || compareNumbers(v, least) < 0 {
			least = v
		}
		if n == 0 || compareNumbers(v, most) > 0 {
			most = v
		}
		n++
		if m, ok := v.int64Of(); whole && ok {
			sum, whole = wholeResult("+", sum, m)
		} else {
			whole = false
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
		return least, true
	case op == "max()":
		return most, true
	case op == "avg()":
		return float(total / float64(n))
	case op == "stddev()":
		return float(math.Sqrt(squares / float64(n)))
	case whole:
		return integer(sum)
	}
	return float(total)
}
