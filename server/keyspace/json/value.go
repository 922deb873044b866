package json

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// Value is a JSON value: a document, or a part of one. It is valid until the document
// changes.
type Value struct {
	text []byte // canonical JSON; unused if node is set
	node *node  // a large array or object
}

// Text wraps the canonical JSON text produced by [Append] in a Value.
func Text(text []byte) Value { return Value{text: text} }

// Type is the type of a JSON value.
type Type byte

// The types of values. A number without a fraction and an exponent is an Integer.
const (
	Null Type = iota
	Boolean
	Integer
	Number
	String
	Array
	Object
)

// String returns the name that JSON.TYPE reports.
func (t Type) String() string {
	return [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}[t]
}

// Type returns the type of v.
func (v Value) Type() Type {
	if v.node != nil {
		return v.node.kind
	}
	switch v.text[0] {
	case '{':
		return Object
	case '[':
		return Array
	case '"':
		return String
	case 't', 'f':
		return Boolean
	case 'n':
		return Null
	}
	if bytes.IndexByte(v.text, '.') >= 0 || bytes.IndexByte(v.text, 'e') >= 0 {
		return Number
	}
	return Integer
}

// IsContainer reports whether v is an array or an object.
func (v Value) IsContainer() bool {
	return v.node != nil || v.text[0] == '{' || v.text[0] == '['
}

// Size returns the number of bytes of v's text.
func (v Value) Size() int {
	if v.node != nil {
		return v.node.size
	}
	return len(v.text)
}

// ownSize is like Size but excludes child nodes.
func (v Value) ownSize() int {
	if v.node != nil {
		return v.node.ownSize
	}
	return len(v.text)
}

// AppendTo appends v's text.
func (v Value) AppendTo(dst []byte) []byte {
	if v.node != nil {
		return v.node.appendTo(dst)
	}
	return append(dst, v.text...)
}

// Len returns the number of elements of an array or of members of an object.
func (v Value) Len() int {
	if v.node != nil {
		return v.node.len
	}
	return count(v.members(), v.text[0] == '{')
}

// members is the text between the brackets.
func (v Value) members() []byte { return v.text[1 : len(v.text)-1] }

// Each calls visit for each array element or object member until it returns false, and reports whether
// the iteration completed. name is the quoted key, or nil in an array.
func (v Value) Each(visit func(i int, name []byte, v Value) bool) bool {
	if v.node != nil {
		return v.node.each(visit)
	}
	return eachIn(v.members(), v.text[0] == '{', 0, visit)
}

// At returns element i of an array, or false if i is out of range.
func (v Value) At(i int) (Value, bool) {
	if v.node != nil {
		return v.node.at(i)
	}
	return elementAt(v.members(), i)
}

// Member returns the index and value of the object member with the quoted key name. The index is -1 if
// it is missing.
func (v Value) Member(name []byte) (int, Value) {
	if v.node != nil {
		return v.node.member(name)
	}
	return memberIn(v.members(), name)
}

// IsTrue reports whether v is true.
func (v Value) IsTrue() bool { return v.node == nil && v.text[0] == 't' }

// Float returns the number v as a float64.
func (v Value) Float() float64 {
	f, _ := strconv.ParseFloat(string(v.text), 64)
	return f
}

// AppendString appends the unquoted, unescaped contents of the string v.
func (v Value) AppendString(dst []byte) []byte { return unquote(dst, v.text) }

// StringLen returns the number of bytes that AppendString appends.
func (v Value) StringLen() int {
	inner := v.text[1 : len(v.text)-1]
	n := len(inner)
	for i := bytes.IndexByte(inner, '\\'); i >= 0; i = bytes.IndexByte(inner, '\\') {
		escape := 2
		if inner[i+1] == 'u' {
			escape = 6
		}
		n -= escape - 1
		inner = inner[i+escape:]
	}
	return n
}

// Quote appends s as a canonical JSON string, replacing invalid UTF-8 with U+FFFD.
func Quote(dst, s []byte) []byte {
	dst = append(slices.Grow(dst, len(s)+2), '"')
	for len(s) > 0 {
		n := 0
		for n < len(s) && plain[s[n]] {
			n++
		}
		dst, s = append(dst, s[:n]...), s[n:]
		if len(s) > 0 {
			r, size := utf8.DecodeRune(s)
			dst, s = appendRune(dst, r), s[size:]
		}
	}
	return append(dst, '"')
}

// unquote appends the decoded contents of a canonical JSON string.
func unquote(dst, text []byte) []byte {
	inner := text[1 : len(text)-1]
	for {
		i := bytes.IndexByte(inner, '\\')
		if i < 0 {
			return append(dst, inner...)
		}
		dst = append(dst, inner[:i]...)
		c := inner[i+1]
		inner = inner[i+2:]
		if c == 'u' {
			n, _ := strconv.ParseUint(string(inner[:4]), 16, 8)
			dst, inner = append(dst, byte(n)), inner[4:]
			continue
		}
		if at := bytes.IndexByte([]byte("bfnrt"), c); at >= 0 {
			c = "\b\f\n\r\t"[at]
		}
		dst = append(dst, c)
	}
}

// Equal reports whether a and b are deeply equal. Key order is ignored, but 3 does not equal 3.0.
func Equal(a, b Value) bool { return deepEqual(a, b, false) }

// deepEqual implements Equal. If numbers is set, integers and floats are compared by value.
func deepEqual(a, b Value, numbers bool) bool {
	t := a.Type()
	if numbers && isNumber(t) && isNumber(b.Type()) {
		return compareNumbers(a, b) == 0
	}
	if t != b.Type() {
		return false
	}
	if !a.IsContainer() {
		return bytes.Equal(a.text, b.text)
	}
	if a.node == nil && b.node == nil && bytes.Equal(a.text, b.text) {
		return true
	}
	if a.Len() != b.Len() {
		return false
	}
	if t == Object {
		return a.Each(func(_ int, name []byte, v Value) bool {
			i, other := b.Member(name)
			return i >= 0 && deepEqual(v, other, numbers)
		})
	}
	next := b.elements()
	return a.Each(func(_ int, _ []byte, v Value) bool { return deepEqual(v, next(), numbers) })
}

// elements returns a pull iterator over the elements of an array.
func (v Value) elements() func() Value {
	all := make([]Value, 0, v.Len())
	v.Each(func(_ int, _ []byte, e Value) bool {
		all = append(all, e)
		return true
	})
	return func() Value {
		first := all[0]
		all = all[1:]
		return first
	}
}

// maxExactInt is the magnitude above which float64 cannot represent every integer.
const maxExactInt = 1 << 53

// compare orders two numbers, or two other scalars of the same type. It returns false if the values are
// not comparable.
func compare(a, b Value) (int, bool) {
	ta, tb := a.Type(), b.Type()
	switch {
	case isNumber(ta) && isNumber(tb):
		return compareNumbers(a, b), true
	case ta != tb:
		return 0, false
	case ta == String:
		return bytes.Compare(a.AppendString(nil), b.AppendString(nil)), true
	case ta == Boolean, ta == Null:
		return bytes.Compare(a.text, b.text), true // "false" comes before "true"
	}
	return 0, false
}

func isNumber(t Type) bool { return t == Integer || t == Number }

func compareNumbers(a, b Value) int {
	x, y := a.Float(), b.Float()
	if x == y && math.Abs(x) >= maxExactInt && a.Type() == Integer && b.Type() == Integer {
		return compareDigits(a.text, b.text)
	}
	switch {
	case x < y:
		return -1
	case x > y:
		return 1
	}
	return 0
}

// compareDigits compares the decimal text of two integers with the same sign.
func compareDigits(a, b []byte) int {
	sign := 1
	if a[0] == '-' {
		sign = -1
	}
	if len(a) != len(b) {
		return sign * (len(a) - len(b))
	}
	return sign * bytes.Compare(a, b)
}
