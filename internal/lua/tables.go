package lua

func tableLibrary() []entry {
	return []entry{
		{"concat", tableConcat},
		{"foreach", tableForeach},
		{"foreachi", tableForeachi},
		{"getn", func(c Call) int { return c.Return(Int(c.table(1).Len())) }},
		{"insert", tableInsert},
		{"maxn", tableMaxn},
		{"remove", tableRemove},
		{"setn", func(c Call) int { c.table(1); return c.Errorf("'setn' is obsolete") }},
		{"sort", tableSort},
	}
}

func tableConcat(c Call) int {
	t, sep := c.Arg(1), c.optString(2, "")
	from := c.optInt32(3, 1)
	list := c.table(1)
	to := 0
	if c.Arg(4).IsNil() {
		to = t.table().Len()
	} else {
		to = c.int32(4)
	}
	out := c.s.newBuffer()
	for i := from; i <= to; i++ {
		c.s.step()
		switch v := list.GetInt(i); {
		case v.isString():
			out.string(v.str())
		case v.isNumber():
			out.reserve(32)
			out.b = appendNumber(out.b, v.float())
		default:
			return c.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Type(), i)
		}
		if i < to {
			out.string(sep)
		}
	}
	return c.Return(out.value())
}

func tableForeach(c Call) int {
	t, f := c.table(1), c.function(2)
	for key := Nil; ; {
		k, v := c.s.nextEntry(t, key)
		if k.IsNil() {
			return 0
		}
		if r := c.s.callFromGo(f, k, v); len(r) > 0 && !r[0].IsNil() {
			return c.Return(r[0])
		}
		key = k
	}
}

func tableForeachi(c Call) int {
	t, f := c.table(1), c.function(2)
	n := t.Len()
	for i := 1; i <= n; i++ {
		if r := c.s.callFromGo(f, Int(i), t.GetInt(i)); len(r) > 0 && !r[0].IsNil() {
			return c.Return(r[0])
		}
	}
	return 0
}

// set is like rawSet for library functions: its errors have no position prefix.
func (c Call) set(t *Table, key, v Value) {
	switch {
	case t.readOnly:
		c.Throw(String("Attempt to modify a readonly table"))
	case key.IsNil():
		c.Throw(String("table index is nil"))
	case key.isNumber() && key.float() != key.float():
		c.Throw(String("table index is NaN"))
	}
	c.s.rawSet(t, key, v)
}

func tableInsert(c Call) int {
	t := c.table(1)
	end := t.Len() + 1
	switch c.Len() {
	case 2:
		c.set(t, Int(end), c.Arg(2))
	case 3:
		at := c.int32(2)
		for i := max(end, at); i > at; i-- {
			c.s.step()
			c.set(t, Int(i), t.GetInt(i-1))
		}
		c.set(t, Int(at), c.Arg(3))
	default:
		return c.Errorf("wrong number of arguments to 'insert'")
	}
	return 0
}

func tableRemove(c Call) int {
	t := c.table(1)
	end := t.Len()
	at := c.optInt32(2, end)
	if at < 1 || at > end {
		return 0
	}
	removed := t.GetInt(at)
	for ; at < end; at++ {
		c.s.step()
		c.set(t, Int(at), t.GetInt(at+1))
	}
	c.set(t, Int(end), Nil)
	return c.Return(removed)
}

func tableMaxn(c Call) int {
	t, maxKey := c.table(1), 0.0
	for k, _, ok := t.after(0); ok; {
		c.s.step()
		if f, isNumber := k.Float(); isNumber && f > maxKey {
			maxKey = f
		}
		i, _ := t.indexOf(k)
		k, _, ok = t.after(i)
	}
	return c.Return(number(maxKey))
}

func tableSort(c Call) int {
	s := &sorter{c: c, t: c.table(1), less: c.Arg(2)}
	if !s.less.IsNil() {
		c.function(2)
	}
	n := s.t.Len()
	if s.t.readOnly && n > 1 {
		c.Throw(String("Attempt to modify a readonly table"))
	}
	// Push a Go frame so that comparison errors are attributed to sort, not to its caller.
	th := c.s.thread
	th.frames = append(th.frames, frame{})
	s.sort(1, n)
	th.frames = th.frames[:len(th.frames)-1]
	return 0
}

// A sorter implements Lua 5.1's median-of-three quicksort. It makes the same comparisons and orders
// equal elements identically.
type sorter struct {
	c    Call
	t    *Table
	less Value
}

func (s *sorter) before(a, b Value) bool {
	s.c.s.step()
	if s.less.IsNil() {
		return s.c.s.less(a, b)
	}
	r := s.c.s.call(s.less, a, b)
	return len(r) > 0 && r[0].Truthy()
}

func (s *sorter) set(i int, v Value) { s.c.s.rawSet(s.t, Int(i), v) }

func (s *sorter) swap(i, j int, a, b Value) {
	s.set(i, b)
	s.set(j, a)
}

func (s *sorter) sort(low, high int) {
	for low < high {
		if a, b := s.t.GetInt(low), s.t.GetInt(high); s.before(b, a) {
			s.swap(low, high, a, b)
		}
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		pivot, a := s.t.GetInt(middle), s.t.GetInt(low)
		if s.before(pivot, a) {
			s.swap(middle, low, pivot, a)
		} else if b := s.t.GetInt(high); s.before(b, pivot) {
			s.swap(middle, high, pivot, b)
		}
		if high-low == 2 {
			return
		}
		pivot = s.t.GetInt(middle)
		s.swap(middle, high-1, pivot, s.t.GetInt(high-1))
		i := s.partition(low, high, pivot)
		s.swap(high-1, i, s.t.GetInt(high-1), s.t.GetInt(i))
		// Recurse into the smaller half and loop on the larger.
		if i-low < high-i {
			s.sort(low, i-1)
			low = i + 1
		} else {
			s.sort(i+1, high)
			high = i - 1
		}
	}
}

// partition partitions the range around the pivot, stored at high-1, and returns the pivot's final
// index.
func (s *sorter) partition(low, high int, pivot Value) int {
	i, j := low, high-1
	for {
		var a, b Value
		for {
			i++
			if a = s.t.GetInt(i); !s.before(a, pivot) {
				break
			}
			if i > high {
				s.invalidOrder()
			}
		}
		for {
			j--
			if b = s.t.GetInt(j); !s.before(pivot, b) {
				break
			}
			if j < low {
				s.invalidOrder()
			}
		}
		if j < i {
			return i
		}
		s.swap(i, j, a, b)
	}
}

func (s *sorter) invalidOrder() {
	t := s.c.s.thread
	t.frames = t.frames[:len(t.frames)-1] // pop the Go frame to report the caller's line
	s.c.Errorf("invalid order function for sorting")
}
