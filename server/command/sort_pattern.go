package command

import (
	"bytes"
	"math"
	"math/big"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// keyPattern is a parsed BY or GET pattern of SORT. Substituting an element for "*" gives a key name,
// optionally followed by "->" and a hash field.
type keyPattern struct {
	self          bool // "#": the element itself
	star          bool
	before, after []byte
	field         []byte // nil: the key holds a string
}

var arrow = []byte("->")

// parseKeyPattern parses a pattern. Redis treats it as a C string, so "*" and "->" have no special
// meaning after a NUL byte.
func parseKeyPattern(p []byte) keyPattern {
	if len(p) == 1 && p[0] == '#' {
		return keyPattern{self: true}
	}
	seen := cString(p)
	star := bytes.IndexByte(seen, '*')
	if star < 0 {
		return keyPattern{}
	}
	k := keyPattern{star: true, before: p[:star], after: p[star+1:]}
	if at := bytes.Index(seen[star+1:], arrow); at >= 0 && star+1+at+len(arrow) < len(seen) {
		k.after, k.field = p[star+1:star+1+at], p[star+1+at+len(arrow):]
	}
	return k
}

// hasStar reports whether a pattern depends on the element.
func hasStar(p []byte) bool { return bytes.IndexByte(cString(p), '*') >= 0 }

// lookupPattern returns the value that pattern k refers to for elem, or false if it is missing or has
// the wrong type. The result may alias keyspace memory.
func (c *Ctx) lookupPattern(k *keyPattern, elem []byte) ([]byte, bool) {
	if k.self || !k.star {
		return elem, k.self
	}
	c.Scratch = append(append(append(c.Scratch[:0], k.before...), elem...), k.after...)
	e, ok := c.Read(c.Scratch)
	switch {
	case !ok:
		return nil, false
	case k.field == nil:
		return e.Bytes(), e.Kind() == keyspace.String
	case e.Kind() != keyspace.Hash:
		return nil, false
	}
	h, ok, err := c.viewHash(c.Scratch, e)
	if !ok || err != nil {
		return nil, false
	}
	val, ok := h.get(k.field)
	if val.IsInt {
		return val.Append(nil), ok
	}
	return val.Str, ok
}

// sortNumber parses a weight as strtod does: leading white space is allowed, and an empty string is 0.
// Overflow and underflow are errors.
func sortNumber(b []byte) (float64, bool) {
	s := cString(b)
	if len(s) == 0 {
		return 0, true
	}
	s = bytes.TrimLeft(s, " \t\n\v\f\r")
	v, ok := resp.ParseFloat(s)
	if !ok {
		return 0, false
	}
	const normalMin = 0x1p-1022
	if v != 0 && math.Abs(v) < normalMin && !isExactly(s, v) {
		return 0, false
	}
	return v, true
}

// isExactly reports whether the number in s equals v without rounding.
func isExactly(s []byte, v float64) bool {
	const precision = 1200 // bits; enough for any subnormal float64
	f, _, err := big.ParseFloat(string(s), 0, precision, big.ToNearestEven)
	return err == nil && f.Cmp(big.NewFloat(v)) == 0
}
