package lua

// This file holds instruction handlers that are too rare or too long to inline in execute.

// tailCall executes `return f(...)`; a Lua callee replaces the caller's frame. It returns false if the
// coroutine yields.
func (s *State) tailCall(t *thread, f *frame, i instr) bool {
	where := f.base + int(i.a()/valueBytes)
	n := int(i.b())
	if n == multRet {
		n = t.top - where - 1
	}
	fn := s.callee(t, where, &n, f)
	if fn.native == nil {
		old := *f
		copy(t.stack[old.funcSlot:], t.stack[where:where+1+n])
		t.frames = t.frames[:len(t.frames)-1]
		f = s.enter(t, fn, old.funcSlot, n, old.want)
		f.entry, f.tailCalls = old.entry, old.tailCalls+1
		return true
	}
	t.top = where + 1 + n
	n = fn.native(Call{s, int32(where + 1), int32(n)})
	if n < 0 {
		t.yield.at, t.yield.want = where, -1
		return false
	}
	t.top = where + n // for the opReturn with multRet that follows
	return true
}

// copyVarargs copies n varargs, or all if n is negative, to stack[first:].
func (t *thread) copyVarargs(f *frame, first, n int) {
	if n < 0 {
		n = f.numVarargs
		t.ensure(first + n)
		t.top = first + n
	}
	have := copy(t.stack[first:first+n], t.stack[f.base-f.numVarargs:f.base])
	clear(t.stack[first+have : first+n])
}

// prepareLoop converts a numeric for loop's start, limit and step to numbers, and subtracts one step
// from the start.
func (s *State) prepareLoop(loop []Value) {
	for i, what := range [...]string{"initial value", "limit", "step"} {
		x, ok := s.toNumber(loop[i])
		if !ok {
			panic(s.runError("'for' %s must be a number", what))
		}
		put(&loop[i], x)
	}
	put(&loop[0], loop[0].float()-loop[2].float())
}

func (s *State) closure(to *Value, outer *Function, p *proto, registers []Value) {
	s.charge(functionBytes + len(p.upvalues)*valueBytes)
	fn := &Function{proto: p, env: outer.env}
	if len(p.upvalues) > 0 {
		fn.upvals = make([]Value, len(p.upvalues))
	}
	for i, u := range p.upvalues {
		switch {
		case u.self:
			fn.upvals[i] = fn.Value()
		case u.register:
			fn.upvals[i] = registers[u.index].clean()
		default:
			fn.upvals[i] = outer.upvals[u.index]
		}
	}
	*to = fn.Value()
}

// callIterator calls a generic for loop's iterator, stored with its state at stack[at], and reports
// whether the loop continues.
func (s *State) callIterator(t *thread, at, want int) bool {
	copy(t.stack[at+3:], t.stack[at:at+3])
	t.top = at + 6
	n := 0
	if v := t.stack[at]; v.isFunction() && v.fn().native != nil {
		n = v.fn().native(Call{s, int32(at + 4), 2})
		if n < 0 {
			panic(s.newError(String("attempt to yield across metamethod/C-call boundary")))
		}
	} else if v.isFunction() || !s.metamethod(v, eventCall).IsNil() {
		n = s.callAt(t, at+3, 2)
	} else {
		panic(s.typeError(nil, 0, v, "call"))
	}
	t.adjustResults(at+3, n, want)
	first := t.stack[at+3]
	t.stack[at+2] = first
	return !first.IsNil()
}
