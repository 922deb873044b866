package resp

import (
	"math"
	"strconv"
)

// Kind is the type of a reply: the byte it begins with on the wire.
type Kind byte

// The kinds of replies. The last nine exist in RESP3 only.
const (
	KindStatus    Kind = '+'
	KindError     Kind = '-'
	KindInt       Kind = ':'
	KindBulk      Kind = '$'
	KindArray     Kind = '*'
	KindNull      Kind = '_'
	KindBool      Kind = '#'
	KindDouble    Kind = ','
	KindBigNumber Kind = '('
	KindBulkError Kind = '!'
	KindVerbatim  Kind = '='
	KindMap       Kind = '%'
	KindSet       Kind = '~'
	KindPush      Kind = '>'
)

// Value is a decoded reply. It owns its memory.
type Value struct {
	Kind Kind
	// Null is true for a null reply: "_", "$-1" or "*-1".
	Null bool
	// Str is the text of a status, error, bulk string or verbatim string (without its format), or the
	// digits of an integer, double or big number.
	Str []byte
	// Int is the value of an integer reply, or 0 or 1 for a boolean.
	Int int64
	// Float is the value of a double reply.
	Float float64
	// Array holds the elements of an array, set or push message, or the alternating keys and values of
	// a map.
	Array []Value
	// Attr holds the pairs of an attribute that preceded the reply.
	Attr []Value
	// Format is the three-letter format of a verbatim string, such as "txt".
	Format string
}

// IsNull reports whether v is a null reply.
func (v Value) IsNull() bool { return v.Null }

// Err returns the error of an error reply as an [*Error], nil for other replies.
func (v Value) Err() error {
	if v.Kind == KindError || v.Kind == KindBulkError {
		return &Error{string(v.Str)}
	}
	return nil
}

// Text returns the text of a scalar reply, or "" for an aggregate or null.
func (v Value) Text() string {
	if v.Kind == KindBool {
		return strconv.FormatInt(v.Int, 10)
	}
	return string(v.Str)
}

// Bytes is like [Value.Text] but does not copy: the result aliases v.
func (v Value) Bytes() []byte { return v.Str }

// Int64 returns v as an integer. Strings are parsed with [ParseInt].
func (v Value) Int64() (n int64, ok bool) {
	switch v.Kind {
	case KindInt, KindBool:
		return v.Int, true
	case KindStatus, KindBulk, KindVerbatim, KindBigNumber, KindDouble:
		return ParseInt(v.Str)
	}
	return 0, false
}

// Float64 returns v as a float. Strings are parsed with [ParseFloat].
func (v Value) Float64() (f float64, ok bool) {
	switch v.Kind {
	case KindDouble:
		return v.Float, !math.IsNaN(v.Float)
	case KindInt, KindBool:
		return float64(v.Int), true
	case KindStatus, KindBulk, KindVerbatim, KindBigNumber:
		return ParseFloat(v.Str)
	}
	return 0, false
}

// Lookup returns the value for key in a map reply, or in its RESP2 form, a flat array.
func (v Value) Lookup(key string) (Value, bool) {
	for i := 0; i+1 < len(v.Array); i += 2 {
		if string(v.Array[i].Str) == key {
			return v.Array[i+1], true
		}
	}
	return Value{}, false
}
