package lua

import "math"

// arith applies an arithmetic operator to two numbers.
func arith(kind exprKind, x, y float64) float64 {
	switch kind {
	case eAdd:
		return x + y
	case eSubtract:
		return x - y
	case eMultiply:
		return x * y
	case eDivide:
		return x / y
	case eModulo:
		return modulo(x, y)
	}
	return power(x, y)
}

func modulo(x, y float64) float64 { return x - math.Floor(x/y)*y }

// concat implements the .. operator, from right to left, using __concat where needed.
func (s *State) concat(f *frame, vs []Value) Value {
	if v, ok := s.join(vs); ok {
		return v
	}
	vs = append([]Value(nil), vs...) // metamethods may reallocate the stack
	result := vs[len(vs)-1]
	for i := len(vs) - 2; i >= 0; i-- {
		if v, ok := s.join([]Value{vs[i], result}); ok {
			result = v
			continue
		}
		method := s.metamethod(vs[i], eventConcat)
		if method.IsNil() {
			method = s.metamethod(result, eventConcat)
		}
		if !method.IsNil() {
			result = s.call1(method, vs[i], result)
			f = &s.thread.frames[len(s.thread.frames)-1]
			continue
		}
		if vs[i].isString() || vs[i].isNumber() {
			panic(s.typeError(f, i+1, result, "concatenate"))
		}
		panic(s.typeError(f, i, vs[i], "concatenate"))
	}
	return result
}

// join concatenates strings and numbers. It returns false if any value has another type.
func (s *State) join(vs []Value) (Value, bool) {
	total := 0
	var scratch [64]byte
	digits := scratch[:0]
	for i := range vs {
		if vs[i].isString() {
			total += vs[i].strLen()
		} else if vs[i].isNumber() {
			before := len(digits)
			digits = appendNumber(digits, vs[i].float())
			total += len(digits) - before
		} else {
			return Nil, false
		}
	}
	joined := s.newBytes(total)
	end := 0
	for i := range vs {
		if vs[i].isString() {
			end += copy(joined[end:], vs[i].str())
		} else {
			number := appendNumber(digits[:0], vs[i].float())
			end += copy(joined[end:], number)
		}
	}
	return Bytes(joined), true
}
