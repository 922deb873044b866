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
	text []byte // unless node is set
	node *node  // a large array or object
}

// Text is the value that text says, which [Append] has written.
func Text(text []byte) Value { return Value{text: text} }

// Type is what a value is.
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

// String returns the word that JSON.TYPE answers.
func (t Type) String() string {
	return [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}[t]
}

// Type returns what v is.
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

// ownSize is Size without the members that have nodes of their own.
func (v Value) ownSize() int {
	if v.node != nil {
		return v.node.own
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

// Each visits the elements of an array, or the members of an object, whose names come with
// their quotes, until visit returns false. It reports whether it came to the end.
func (v Value) Each(visit func(i int, name []byte, v Value) bool) bool {
	if v.node != nil {
		return v.node.each(visit)
	}
	return eachIn(v.members(), v.text[0] == '{', 0, visit)
}

// At returns element i of an array, from zero, if there is one.
func (v Value) At(i int) (Value, bool) {
	if v.node != nil {
		return v.node.at(i)
	}
	return elementAt(v.members(), i)
}

// Member returns the member of an object with a name, which comes with its quotes, and its
// place; -1 if there is none.
func (v Value) Member(name []byte) (int, Value) {
	if v.node != nil {
		return v.node.member(name)
	}
	return memberIn(v.members(), name)
}

// IsTrue reports whether v is true.
func (v Value) IsTrue() bool { return v.node == nil && v.text[0] == 't' }

// Float returns a number.
func (v Value) Float() float64 {
	f, _ := strconv.ParseFloat(string(v.text), 64)
	return f
}

// AppendString appends a string as it is, without quotes and escapes.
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

// Quote appends s as the text of a string. What is no UTF-8 becomes the character for that.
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

// unquote appends what a string says.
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

// Equal reports whether two values are the same: members of objects in any order, and 3 is
// not 3.0.
func Equal(a, b Value) bool { return alike(a, b, false) }

// alike is Equal; with numbers, 3 is 3.0.
func alike(a, b Value, numbers bool) bool {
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
			return i >= 0 && alike(v, other, numbers)
		})
	}
	next := b.elements()
	return a.Each(func(_ int, _ []byte, v Value) bool { return alike(v, next(), numbers) })
}

// elements returns a function that returns one element after the other.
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

// wholeMax is beyond which a float may stand for several integers.
const wholeMax = 1 << 53

// compare says how two values of one type are ordered, where an integer equals the same
// float, and whether they can be compared at all.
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
	if x == y && math.Abs(x) >= wholeMax && a.Type() == Integer && b.Type() == Integer {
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

// compareDigits compares two large integers of one sign.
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
