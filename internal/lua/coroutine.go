package lua

import "fmt"

func coroutineLibrary() []entry {
	return []entry{
		{"create", func(c Call) int { return c.Return(c.newThread().value()) }},
		{"resume", coroutineResume},
		{"running", coroutineRunning},
		{"status", func(c Call) int { return c.Return(String(c.thread(1).status.String())) }},
		{"wrap", coroutineWrap},
		{"yield", coroutineYield},
	}
}

func (c Call) thread(i int) *thread {
	v := c.Arg(i)
	if v.n != nThread {
		c.ArgError(i, "coroutine expected")
	}
	return v.thread()
}

func (c Call) newThread() *thread {
	f := c.Arg(1)
	if !f.isFunction() || f.fn().native != nil {
		c.ArgError(1, "Lua function expected")
	}
	c.s.charge(1024)
	return &thread{s: c.s, stack: make([]Value, 32), body: f.fn()}
}

func coroutineResume(c Call) int {
	results, err := c.resume(c.thread(1), c.Args()[1:])
	if err != nil {
		return c.Return(Bool(false), c.s.caught(err))
	}
	return c.returnAll(Bool(true), results)
}

func coroutineRunning(c Call) int {
	if c.s.thread == c.s.main {
		return c.Return(Nil)
	}
	return c.Return(c.s.thread.value())
}

func coroutineWrap(c Call) int {
	t := c.newThread()
	f := c.s.Function(func(c Call) int {
		results, err := c.resume(t, c.Args())
		if err != nil {
			v := c.s.caught(err)
			if v.isString() { // prepend the caller's position
				v = c.s.Text(c.s.position(1) + v.str())
			}
			return c.Throw(v)
		}
		return c.Return(results...)
	})
	f.upvals = []Value{t.value()} // makes t reachable for memory accounting
	return c.Return(f.Value())
}

func coroutineYield(c Call) int {
	t := c.s.thread
	if t == c.s.main || t.nested > 0 {
		c.Throw(String("attempt to yield across metamethod/C-call boundary"))
	}
	t.yield.n = c.Len()
	return -1
}

// resume runs t until it yields or returns. The results alias t's stack.
func (c Call) resume(t *thread, args []Value) (results []Value, err *Error) {
	s := c.s
	if t.status != suspended {
		return nil, &Error{Value: String(fmt.Sprintf("cannot resume %s coroutine", t.status))}
	}
	if s.nested > maxNested {
		return nil, &Error{Value: String("C stack overflow")}
	}
	from := s.thread
	nested, before := s.nested, s.unrooted
	from.status, t.status, s.thread = normal, running, t
	s.nested++
	defer func() {
		from.status, s.thread, s.nested = running, from, nested
		if r := recover(); r != nil {
			e, ok := r.(*Error)
			if !ok {
				panic(r)
			}
			s.unrooted = before
			t.finish()
			results, err = nil, e
		}
	}()
	if len(t.frames) == 0 {
		t.ensure(1 + len(args))
		t.stack[0] = t.body.Value()
		copy(t.stack[1:], args)
		s.enter(t, t.body, 0, len(args), -1).entry = true
	} else {
		t.ensure(t.yield.at + len(args))
		copy(t.stack[t.yield.at:], args)
		t.adjustResults(t.yield.at, len(args), t.yield.want)
	}
	if s.execute(t) {
		results = t.stack[:t.top]
		t.finish()
		return results, nil
	}
	t.status = suspended
	return t.stack[t.yield.at+1 : t.yield.at+1+t.yield.n], nil
}
