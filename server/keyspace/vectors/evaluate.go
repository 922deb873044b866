package vectors

import (
	"bytes"
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/server/keyspace/json"
)

type kind byte

const (
	null kind = iota
	number
	str
	list
)

// result is the value of an evaluated term.
type result struct {
	kind   kind
	number float64
	text   []byte
	list   []result
}

// matcher evaluates a filter. It is reused across elements.
type matcher struct {
	root       *term
	attributes json.Value
	canonical  []byte // scratch buffer for canonicalizing attributes
}

func (f *Filter) matcher() *matcher { return &matcher{root: f.root} }

// Matches reports whether the filter holds for attributes.
func (f *Filter) Matches(attributes []byte) bool { return f.matcher().matches(attributes, false) }

// matches reports whether attributes satisfy the filter. canonical means that they are already in the
// form produced by [json.Append].
func (m *matcher) matches(attributes []byte, canonical bool) bool {
	if len(attributes) == 0 {
		return false
	}
	if !canonical {
		var err error
		if m.canonical, err = json.Append(m.canonical[:0], attributes); err != nil {
			return false
		}
		attributes = m.canonical
	}
	if attributes[0] != '{' {
		return false
	}
	m.attributes = json.Text(attributes)
	r, err := m.evaluate(m.root)
	return err == nil && r.isTrue()
}

func (m *matcher) evaluate(t *term) (result, error) {
	switch t.operator {
	case isConstant:
		return t.constant, nil
	case isField:
		i, v := m.attributes.Member(t.field)
		if i < 0 {
			return result{}, errMissing
		}
		return valueOf(v, true)
	case isList:
		r := result{kind: list}
		for _, e := range t.list {
			r.list = append(r.list, e.constant)
		}
		return r, nil
	}
	var left result
	var err error
	if t.left != nil {
		if left, err = m.evaluate(t.left); err != nil {
			return left, err
		}
	}
	right, err := m.evaluate(t.right)
	if err != nil {
		return right, err
	}
	return t.operator.apply(left, right), nil
}

// valueOf converts a JSON scalar or, if lists is set, an array of scalars to a result.
func valueOf(v json.Value, lists bool) (result, error) {
	switch t := v.Type(); {
	case t == json.Null:
		return result{}, nil
	case t == json.Boolean:
		return boolResult(v.IsTrue()), nil
	case t == json.Integer || t == json.Number:
		return result{kind: number, number: v.Float()}, nil
	case t == json.String:
		return result{kind: str, text: v.AppendString(nil)}, nil
	case t == json.Array && lists:
		r := result{kind: list}
		var err error
		v.Each(func(_ int, _ []byte, e json.Value) bool {
			var x result
			x, err = valueOf(e, false)
			r.list = append(r.list, x)
			return err == nil
		})
		return r, err
	}
	return result{}, errMissing
}

func boolResult(b bool) result {
	if b {
		return result{kind: number, number: 1}
	}
	return result{kind: number}
}

func (r *result) isTrue() bool {
	return r.kind == list || r.kind == str && len(r.text) > 0 || r.kind == number && r.number != 0
}

// float coerces r to a number. A non-numeric value gives 0.
func (r *result) float() float64 {
	if r.kind == str {
		x, err := strconv.ParseFloat(string(r.text), 64)
		if err != nil {
			return 0
		}
		return x
	}
	return r.number
}

func (op operator) apply(a, b result) result {
	x, y := a.float(), b.float()
	switch op {
	case opOr:
		return boolResult(a.isTrue() || b.isTrue())
	case opAnd:
		return boolResult(a.isTrue() && b.isTrue())
	case opNot:
		return boolResult(!b.isTrue())
	case opEqual:
		return boolResult(equal(&a, &b))
	case opUnequal:
		return boolResult(!equal(&a, &b))
	case opIn:
		return boolResult(contains(&b, &a))
	case opGreater, opGreaterEqual, opLess, opLessEqual:
		if a.kind == str && b.kind == str {
			x, y = float64(bytes.Compare(a.text, b.text)), 0
		}
		return boolResult(op == opGreater && x > y || op == opGreaterEqual && x >= y || op == opLess && x < y || op == opLessEqual && x <= y)
	}
	return result{kind: number, number: op.calculate(x, y)}
}

func (op operator) calculate(x, y float64) float64 {
	switch op {
	case opAdd:
		return x + y
	case opSubtract:
		return x - y
	case opMultiply:
		return x * y
	case opDivide:
		return x / y
	case opModulo:
		return math.Mod(x, y)
	}
	return math.Pow(x, y)
}

func equal(a, b *result) bool {
	switch {
	case a.kind == str && b.kind == str:
		return bytes.Equal(a.text, b.text)
	case a.kind == null || b.kind == null:
		return a.kind == b.kind
	}
	return a.float() == b.float()
}

// contains implements the in operator: list membership or substring search.
func contains(in, x *result) bool {
	if in.kind == str {
		return x.kind == str && bytes.Contains(in.text, x.text)
	}
	for i := range in.list {
		if equal(&in.list[i], x) {
			return true
		}
	}
	return false
}
