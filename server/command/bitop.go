package command

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

var errBitNot = resp.NewError("ERR BITOP NOT must be called with a single source key.")

// bitOpNames is indexed by bitOp.
var bitOpNames = [...]string{"AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"}

// BITOP <AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]
func cmdBitOp(c *Ctx) error {
	i := slices.IndexFunc(bitOpNames[:], func(name string) bool { return resp.Is(c.Args[1], name) })
	op, dst, sources := bitOp(i), c.Args[2], c.Args[3:]
	switch {
	case i < 0:
		return resp.ErrSyntax
	case op == bitNot && len(sources) != 1:
		return errBitNot
	case op >= bitDiff && op <= bitAndOr && len(sources) < 2:
		return resp.Errorf("ERR BITOP %s must be called with at least two source keys.", strings.ToUpper(string(c.Args[1])))
	}
	longest, err := c.longest(sources)
	if err != nil {
		return err
	}
	if longest == 0 {
		err := c.storeEmptyResult(dst)
		if op > bitNot && c.Dirty() > 0 {
			c.Effect(wordDEL, dst)
		}
		return err
	}
	if err := c.checkReplacement(c.DB, dst, int64(longest)); err != nil {
		return err
	}
	result := c.combined(op, sources, longest)
	if err := c.overwriteString(dst, result, keyspace.Raw, keyspace.SetOpt{}); err != nil {
		return err
	}
	if op > bitNot {
		c.bitOpEffect(op, dst, sources, result)
	}
	c.Changed(String, "set", dst)
	c.Out.Int(int64(longest))
	return nil
}

// bitOpEffect propagates a BITOP operation added in Redis 8.2 using only Redis 7.0 commands: AND, OR
// and XOR if the destination can hold the intermediate results, otherwise SET.
func (c *Ctx) bitOpEffect(op bitOp, dst []byte, sources [][]byte, result []byte) {
	step := func(op bitOp, keys ...[]byte) {
		c.Effect(append([][]byte{[]byte("BITOP"), []byte(bitOpNames[op]), dst}, keys...)...)
	}
	switch {
	case op == bitOne && len(sources) <= 2:
		step(bitXor, sources...)
	case op == bitOne || contains(sources, dst):
		c.Effect(wordSET, dst, result)
	case op == bitDiff1:
		step(bitOr, sources...)
		step(bitXor, dst, sources[0])
	default:
		step(bitOr, sources[1:]...)
		step(bitAnd, dst, sources[0])
		if op == bitDiff {
			step(bitXor, dst, sources[0])
		}
	}
}

// longest returns the maximum length of the strings at keys.
func (c *Ctx) longest(keys [][]byte) (n int, err error) {
	for _, key := range keys {
		val, _, err := c.ReadString(key)
		if err != nil {
			return 0, err
		}
		n = max(n, len(val))
	}
	return n, nil
}

// peekBytes returns the string at key, or nil.
func (c *Ctx) peekBytes(key []byte) []byte {
	if e, ok := c.DB.Peek(key); ok {
		return e.Bytes()
	}
	return nil
}

// combined returns n bytes of the strings at the keys, combined by op. Strings that are shorter,
// or missing, are padded with zeros.
func (c *Ctx) combined(op bitOp, keys [][]byte, n int) []byte {
	acc := c.Scratch[:0]
	if n >= keyspace.OwnMin {
		acc = c.Space.Large(n)
	}
	acc = slices.Grow(acc, n)[:n]
	clear(acc)
	c.Scratch = acc
	apply := func(op bitOp, keys [][]byte) {
		for _, key := range keys {
			val := c.peekBytes(key)
			if op.combine(acc, val); op == bitAnd {
				clear(acc[min(len(val), n):])
			}
		}
	}
	switch op {
	case bitNot:
		apply(op, keys)
	case bitOne:
		c.combineOne(acc, keys)
	case bitDiff1:
		apply(bitOr, keys)
		apply(bitXor, keys[:1])
	case bitAndOr, bitDiff:
		apply(bitOr, keys[1:])
		if apply(bitAnd, keys[:1]); op == bitDiff {
			apply(bitXor, keys[:1])
		}
	default:
		copy(acc, c.peekBytes(keys[0]))
		apply(op, keys[1:])
	}
	return acc
}

// combineOne sets the bits of acc, which is zero, that are set in exactly one of the strings. It
// works in chunks, so it needs no second buffer of that size.
func (c *Ctx) combineOne(acc []byte, keys [][]byte) {
	const chunk = 4096
	values := make([][]byte, len(keys))
	for i, key := range keys {
		values[i] = c.peekBytes(key)
	}
	for at := 0; at < len(acc); at += chunk {
		values = slices.DeleteFunc(values, func(val []byte) bool { return len(val) <= at })
		var twice [chunk]byte
		once := acc[at:min(at+chunk, len(acc))]
		for _, val := range values {
			for i, b := range val[at:min(at+chunk, len(val))] {
				twice[i] |= once[i] & b
				once[i] |= b
			}
		}
		bitXor.combine(once, twice[:])
	}
}
