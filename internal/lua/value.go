package lua

import (
	"math"
	"unsafe"
)

// A Value is any Lua value. The zero Value is nil. Compare with [Equal], not with ==.
//
// n is NaN-boxed. A number is stored with its bits inverted, so values below 1<<50 correspond to NaNs
// that arithmetic never produces and serve as type tags. A string is a data pointer (p) and a length
// (the low 40 bits of n), so converting a Go string does not allocate. Storing a number in a register
// leaves a stale p, so p is meaningful only for types that use it.
type Value struct {
	p unsafe.Pointer
	n uint64
}

// A Type is a Lua type.
type Type uint8

// The Lua types. The only light userdata is cjson.null.
const (
	TypeNil Type = iota
	TypeBool
	TypeNumber
	TypeString
	TypeTable
	TypeFunction
	TypeThread
	TypeLightUserdata
)

func (t Type) String() string {
	return [...]string{"nil", "boolean", "number", "string", "table", "function", "thread", "userdata"}[t]
}

const (
	numberShift = 50 // n >> numberShift is zero for all but numbers
	typeShift   = 40
	lengthMask  = 1<<typeShift - 1

	nFalse    = 1
	nTrue     = 2
	nString   = uint64(TypeString) << typeShift
	nTable    = uint64(TypeTable) << typeShift
	nFunction = uint64(TypeFunction) << typeShift
	nThread   = uint64(TypeThread) << typeShift
	nUserdata = uint64(TypeLightUserdata) << typeShift
	nCell     = 100 << typeShift // a variable that closures share; scripts never see one
)

// Nil is the value nil.
var Nil Value

// Null is cjson.null, the light userdata that stands for null in JSON.
var Null = Value{n: nUserdata}

// Bool returns b as a Value.
func Bool(b bool) Value {
	if b {
		return Value{n: nTrue}
	}
	return Value{n: nFalse}
}

// Number returns f as a Value.
func Number(f float64) Value {
	if f != f { // canonicalize: an untrusted NaN could be mistaken for a type tag
		f = math.Copysign(math.NaN(), f)
	}
	return number(f)
}

func number(f float64) Value { return Value{n: ^math.Float64bits(f)} }

// Int returns i as a Value, rounded to a float64 as all numbers are.
func Int(i int) Value { return number(float64(i)) }

// String returns s as a Value; it is not copied.
func String(s string) Value {
	return Value{p: unsafe.Pointer(unsafe.StringData(s)), n: nString | uint64(len(s))}
}

// Bytes returns b as a string Value without copying: b must never change afterwards.
func Bytes(b []byte) Value {
	return Value{p: unsafe.Pointer(unsafe.SliceData(b)), n: nString | uint64(len(b))}
}

// Value returns t as a Value.
func (t *Table) Value() Value {
	if t == nil {
		return Nil
	}
	return Value{p: unsafe.Pointer(t), n: nTable}
}

// Value returns f as a Value.
func (f *Function) Value() Value {
	if f == nil {
		return Nil
	}
	return Value{p: unsafe.Pointer(f), n: nFunction}
}

func (v Value) isNumber() bool   { return v.n>>numberShift != 0 }
func (v Value) isString() bool   { return v.n>>typeShift == uint64(TypeString) }
func (v Value) isTable() bool    { return v.n == nTable }
func (v Value) isFunction() bool { return v.n == nFunction }
func (v Value) falsy() bool      { return v.n <= nFalse }

func (v Value) float() float64  { return math.Float64frombits(^v.n) }
func (v Value) str() string     { return unsafe.String((*byte)(v.p), int(v.n&lengthMask)) }
func (v Value) table() *Table   { return (*Table)(v.p) }
func (v Value) fn() *Function   { return (*Function)(v.p) }
func (v Value) thread() *thread { return (*thread)(v.p) }
func (v Value) strLen() int     { return int(v.n & lengthMask) }
func (t *thread) value() Value  { return Value{p: unsafe.Pointer(t), n: nThread} }
func (v Value) IsNil() bool     { return v.n == 0 }
func (v Value) Truthy() bool    { return v.n > nFalse }
func (v Value) IsNull() bool    { return v.n == nUserdata }

// clean returns v with any stale pointer cleared. Use it before storing v long-term.
func (v Value) clean() Value {
	if v.n-nString >= 1<<numberShift-nString {
		v.p = nil
	}
	return v
}

func (v Value) sameBits(w Value) bool { return v.n == w.n && v.p == w.p }

// Type returns the type of v.
func (v Value) Type() Type {
	switch {
	case v.isNumber():
		return TypeNumber
	case v.n == 0:
		return TypeNil
	case v.n <= nTrue:
		return TypeBool
	}
	return Type(v.n >> typeShift)
}

// Float returns v's value and true if v is a number. Unlike ToNumber, it does not convert strings.
func (v Value) Float() (float64, bool) {
	if !v.isNumber() {
		return 0, false
	}
	return v.float(), true
}

// Str returns v's value and true if v is a string. Unlike ToString, it does not convert numbers.
func (v Value) Str() (string, bool) {
	if !v.isString() {
		return "", false
	}
	return v.str(), true
}

// Table returns v as a table, or nil if it has another type.
func (v Value) Table() *Table {
	if !v.isTable() {
		return nil
	}
	return v.table()
}

// Function returns v as a function, or nil if it has another type.
func (v Value) Function() *Function {
	if !v.isFunction() {
		return nil
	}
	return v.fn()
}

// ToNumber returns v as a number, coercing numeric strings as Lua arithmetic does.
func (v Value) ToNumber() (float64, bool) {
	if v.isNumber() {
		return v.float(), true
	}
	if v.isString() {
		return parseNumber(v.str())
	}
	return 0, false
}

// ToString returns v as a string, formatting numbers with %.14g as Lua concatenation does.
func (v Value) ToString() (string, bool) {
	if v.isString() {
		return v.str(), true
	}
	if v.isNumber() {
		return formatNumber(v.float()), true
	}
	return "", false
}

// Equal reports whether v and w are equal, ignoring metamethods.
func Equal(v, w Value) bool {
	if v.isNumber() && w.isNumber() {
		return v.float() == w.float()
	}
	if v.n != w.n {
		return false
	}
	switch {
	case v.n <= nTrue:
		return true
	case v.isString():
		return v.p == w.p || v.str() == w.str()
	}
	return v.n == nUserdata || v.p == w.p
}
