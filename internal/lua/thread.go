package lua

import "unsafe"

// maxNested limits the depth of nested Go-to-Lua calls, matching Lua's C stack limit.
const maxNested = 199

// extraSlots is the number of stack slots kept free above a frame's registers, for Go functions.
const extraSlots = 24

// A thread is the value stack and call stack of a coroutine or the main thread.
type thread struct {
	s      *State // for memory accounting
	stack  []Value
	high   int // high-water mark of stack
	frames []frame
	// top is the end of the live values outside frame registers: a Go function's arguments and results,
	// or a multRet value list. See thread.end.
	top    int
	status threadStatus
	nested int // depth of nested Go-to-Lua calls; the thread can yield only at 0
	yield  struct {
		at, want int // stack slot and count for the results of yield, on resume
		n        int // number of arguments passed to yield
	}
	body *Function // the coroutine's main function
	mark uint32
}

type threadStatus uint8

const (
	suspended threadStatus = iota
	running
	normal // waiting for a coroutine that it resumed
	dead
)

func (st threadStatus) String() string {
	return [...]string{"suspended", "running", "normal", "dead"}[st]
}

// A frame is an active function call.
type frame struct {
	fn         *Function      // nil for a Go function that calls into Lua
	pc         unsafe.Pointer // next instruction; saved before the frame is inspected
	base       int            // stack index of register 0
	funcSlot   int            // stack index of the function, and later of its results
	want       int            // number of results, -1 for all
	numVarargs int            // number of extra arguments, below base
	tailCalls  int            // number of frames replaced by tail calls
	entry      bool           // State.execute returns to Go when this frame returns
}

// ensure grows the stack to hold size values and sets top to size.
func (t *thread) ensure(size int) {
	t.high, t.top = max(t.high, size), size
	if size+extraSlots > len(t.stack) {
		t.grow(size)
	}
}

// end returns the end of the live part of the stack. Any allocation may trigger a heap walk, which
// clears the slots above it.
func (t *thread) end() int {
	end := t.top
	for i := range t.frames {
		if f := &t.frames[i]; f.fn != nil {
			end = max(end, f.base+f.fn.proto.registers)
		}
	}
	return min(end, len(t.stack)) // top can exceed the stack's length while thread.ensure grows it
}

// finish ends a coroutine.
func (t *thread) finish() { t.status, t.stack, t.frames, t.body, t.top = dead, nil, nil, nil, 0 }

func (t *thread) grow(size int) {
	size = max(2*len(t.stack), size+extraSlots)
	t.s.charge(size * valueBytes)
	stack := make([]Value, size)
	copy(stack, t.stack)
	t.stack = stack
}

// line returns f's current source line. The index is clamped because a loop may have jumped back to the
// first instruction.
func (f *frame) line() int { return int(f.fn.proto.lines[max(f.index(), 0)]) }

// index returns the index of f's current instruction.
func (f *frame) index() int {
	code := unsafe.Pointer(unsafe.SliceData(f.fn.proto.code))
	return int(uintptr(f.pc)-uintptr(code))/instrBytes - 1
}

// enter pushes the frame for a call to fn, which is at stack[at] and followed by n arguments.
func (s *State) enter(t *thread, fn *Function, at, n, want int) *frame {
	if len(t.frames) >= s.limits.Depth {
		panic(s.runError("stack overflow"))
	}
	p := fn.proto
	base, dots := at+1, 0
	if p.vararg {
		// Copy the fixed parameters above the varargs.
		base, dots = at+1+n, max(n-p.params, 0)
		t.ensure(base + p.registers)
		for i := range p.params {
			t.stack[base+i] = Nil
			if i < n {
				t.stack[base+i] = t.stack[at+1+i]
			}
		}
	} else {
		t.ensure(base + p.registers)
		for ; n < p.params; n++ {
			t.stack[base+n] = Nil
		}
	}
	if len(t.frames) == cap(t.frames) {
		s.charge(2 * cap(t.frames) * frameBytes)
	}
	t.frames = append(t.frames, frame{
		fn: fn, pc: unsafe.Pointer(unsafe.SliceData(p.code)), base: base, funcSlot: at, want: want, numVarargs: dots,
	})
	return &t.frames[len(t.frames)-1]
}

// call calls f on behalf of the current instruction, as for a metamethod. The results are above the
// live stack, so they are valid only until the next allocation.
func (s *State) call(f Value, args ...Value) []Value {
	t := s.thread
	at := t.top
	t.ensure(at + 1 + len(args))
	t.stack[at] = f
	copy(t.stack[at+1:], args)
	n := s.callAt(t, at, len(args))
	t.top = at
	return t.stack[at : at+n : at+n]
}

// callAt calls stack[at] with the n arguments that follow it. The results overwrite the function and
// arguments; callAt returns their count.
func (s *State) callAt(t *thread, at, n int) int {
	if s.nested >= maxNested {
		panic(s.runError("C stack overflow"))
	}
	s.step()
	s.nested++
	t.nested++
	top := t.top
	fn := s.callee(t, at, &n, nil)
	if fn.native != nil {
		t.top = at + 1 + n
		n = fn.native(Call{s, int32(at + 1), int32(n)})
		if n < 0 {
			panic(s.newError(String("attempt to yield across metamethod/C-call boundary")))
		}
	} else {
		s.enter(t, fn, at, n, -1).entry = true
		s.execute(t)
		n = t.top - at
	}
	t.top = top
	s.nested--
	t.nested--
	return n
}

// callee returns the function to run for a call to stack[at]. For a non-function it returns the __call
// metamethod, inserts the value as the first argument, and increments *n.
func (s *State) callee(t *thread, at int, n *int, f *frame) *Function {
	v := t.stack[at]
	if v.isFunction() {
		return v.fn()
	}
	m := s.metamethod(v, eventCall)
	if !m.isFunction() {
		panic(s.typeError(f, 0, v, "call"))
	}
	t.ensure(at + 2 + *n)
	copy(t.stack[at+1:], t.stack[at:at+1+*n])
	t.stack[at] = m
	*n++
	return m.fn()
}

// callFromGo is like call but pushes a frame for the calling Go function, so that error levels count
// it.
func (s *State) callFromGo(f Value, args ...Value) []Value {
	t := s.thread
	t.frames = append(t.frames, frame{})
	results := s.call(f, args...)
	t.frames = t.frames[:len(t.frames)-1]
	return results
}

// protect is like callFromGo but catches Lua errors.
func (s *State) protect(f Value, args []Value) (results []Value, err *Error) {
	t := s.thread
	frames, top, nested, ownNested, before := len(t.frames), t.top, s.nested, t.nested, s.unrooted
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*Error)
			if !ok {
				panic(r)
			}
			s.thread = t
			t.frames, t.top = t.frames[:frames], top
			s.nested, t.nested, s.unrooted = nested, ownNested, before
			results, err = nil, e
		}
	}()
	return s.callFromGo(f, args...), nil
}
