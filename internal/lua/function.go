package lua

// A Function is a Lua closure or a [GoFunc].
type Function struct {
	proto  *proto
	upvals []Value // cells for reassigned variables, plain values for the rest
	env    *Table  // globals
	native GoFunc
	mark   uint32 // number of the last memory-accounting pass that visited this function
}

// A GoFunc is a Go function callable from Lua. It returns its result count: the value of [Call.Return],
// or 0. It may use the calling State.
type GoFunc func(c Call) int

// A Call is one call of a [GoFunc]. It is valid until the function returns.
type Call struct {
	s    *State
	base int32 // index of the first argument on the running thread's stack
	n    int32
}

// State returns the State that runs the script.
func (c Call) State() *State { return c.s }

// Len returns the number of arguments.
func (c Call) Len() int { return int(c.n) }

// Arg returns argument i (1-based), or Nil if it is missing.
func (c Call) Arg(i int) Value {
	if uint(i-1) >= uint(c.n) {
		return Nil
	}
	return c.s.thread.stack[int(c.base)+i-1]
}

// Args returns all arguments. They are valid until the function returns or calls into Lua.
func (c Call) Args() []Value {
	return c.s.thread.stack[c.base : c.base+c.n : c.base+c.n]
}

// Return sets the results. Use it as in `return c.Return(v)`.
func (c Call) Return(results ...Value) int {
	t := c.s.thread
	if len(results) == 1 {
		t.stack[c.base-1] = results[0]
		return 1
	}
	if int(c.base)+len(results) > len(t.stack) {
		t.ensure(int(c.base) + len(results))
	}
	return copy(t.stack[c.base-1:], results)
}

// Where returns the chunk name and current line of the caller (level 1), its caller (level 2), and so
// on. It returns "" and -1 if that level is not a Lua function.
func (c Call) Where(level int) (source string, line int) { return c.s.where(level) }

// Throw raises v as an error, as Lua's error(v, 0) does. It does not return.
func (c Call) Throw(v Value) int {
	panic(c.s.newError(v))
}

// Errorf raises a message that begins with the script's name and the line of the call, as
// luaL_error does. It does not return.
func (c Call) Errorf(format string, args ...any) int {
	panic(c.s.errorAt(1, format, args...))
}

// ArgError raises Lua's "bad argument #i to 'name' (message)". It does not return.
func (c Call) ArgError(i int, message string) int {
	panic(c.s.argError(i, message))
}
