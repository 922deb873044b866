package lua

import (
	"fmt"
	"slices"
)

// Argument checks for library functions. They raise Lua's standard error messages.

func (c Call) typeError(i int, want string) int {
	got := "no value"
	if i <= c.Len() {
		got = c.Arg(i).Type().String()
	}
	return c.ArgError(i, fmt.Sprintf("%s expected, got %s", want, got))
}

// any returns argument i, and raises an error if it is missing.
func (c Call) any(i int) Value {
	if i > c.Len() {
		c.ArgError(i, "value expected")
	}
	return c.Arg(i)
}

func (c Call) table(i int) *Table {
	v := c.Arg(i)
	if !v.isTable() {
		c.typeError(i, "table")
	}
	return v.table()
}

func (c Call) function(i int) Value {
	v := c.Arg(i)
	if !v.isFunction() {
		c.typeError(i, "function")
	}
	return v
}

func (c Call) number(i int) float64 {
	v := c.Arg(i)
	if v.isNumber() {
		return v.float()
	}
	f, ok := c.s.toNumber(v)
	if !ok {
		c.typeError(i, "number")
	}
	return f
}

// int returns argument i, truncated to an integer.
func (c Call) int(i int) int { return int(toInt(c.number(i))) }

// int32 returns argument i truncated to 32 bits, for parameters that are a C int in Lua.
func (c Call) int32(i int) int { return int(int32(c.int(i))) }

func (c Call) optInt32(i, def int) int { return int(int32(c.optInt(i, def))) }

// optInt is like int but returns def if argument i is missing or nil.
func (c Call) optInt(i, def int) int {
	if c.Arg(i).IsNil() {
		return def
	}
	return c.int(i)
}

func (c Call) string(i int) string {
	v := c.Arg(i)
	if v.isString() {
		return v.str()
	}
	s, ok := v.ToString()
	if !ok {
		c.typeError(i, "string")
	}
	return s
}

func (c Call) optString(i int, def string) string {
	if c.Arg(i).IsNil() {
		return def
	}
	return c.string(i)
}

// returnAll sets the function's results to first followed by results, which may alias the stack.
func (c Call) returnAll(first Value, results []Value) int {
	t := c.s.thread
	if int(c.base)+len(results)+extraSlots > len(t.stack) {
		// results may alias unused stack slots, which memory accounting can clear when the stack grows.
		results = slices.Clone(results)
	}
	t.ensure(int(c.base) + len(results))
	t.stack[c.base-1] = first
	return 1 + copy(t.stack[c.base:], results)
}
