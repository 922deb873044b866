package lua

// An event identifies a metamethod.
type event uint8

const (
	eventIndex event = iota // Table.absent caches the absence of the first eight metamethods
	eventNewIndex
	eventEqual
	eventLength
	eventCall
	eventLess
	eventLessEqual
	eventConcat
	eventAdd // arithmetic metamethods, in the same order as their opcodes
	eventSubtract
	eventMultiply
	eventDivide
	eventModulo
	eventPower
	eventNegate
	eventToString
	eventMetatable
	eventMode
	events
)

// eventNames holds the metatable key for each event.
var eventNames = [events]string{
	"__index", "__newindex", "__eq", "__len", "__call", "__lt", "__le", "__concat",
	"__add", "__sub", "__mul", "__div", "__mod", "__pow", "__unm", "__tostring", "__metatable", "__mode",
}

var eventHashes = func() (hashes [events]uint32) {
	for i, name := range eventNames {
		hashes[i] = hashString(name)
	}
	return hashes
}()

// method returns metatable t's metamethod for e, or Nil.
func (t *Table) method(e event) Value {
	if t == nil || e < 8 && t.absent&(1<<e) != 0 {
		return Nil
	}
	if p := t.strSlot(String(eventNames[e]), eventHashes[e]); p != nil && !p.IsNil() {
		return *p
	}
	if e < 8 {
		t.absent |= 1 << e
	}
	return Nil
}

func (s *State) metatable(v Value) *Table {
	switch {
	case v.isTable():
		return v.table().meta
	case v.isString():
		return s.strings
	}
	return nil
}

func (s *State) metamethod(v Value, e event) Value { return s.metatable(v).method(e) }

// maxChain limits the length of an __index or __newindex chain, to detect cycles.
const maxChain = 100

// index returns v[key], honoring __index. f is the current frame, or nil if called from a Go function.
func (s *State) index(f *frame, v, key Value) Value {
	for range maxChain {
		var method Value
		if v.isTable() {
			t := v.table()
			if got := t.Get(key); !got.IsNil() || t.meta == nil {
				return got
			}
			if method = t.meta.method(eventIndex); method.IsNil() {
				return Nil
			}
		} else if method = s.metamethod(v, eventIndex); method.IsNil() {
			panic(s.typeError(f, 0, v, "index"))
		}
		if method.isFunction() {
			return s.call1(method, v, key)
		}
		v, f = method, nil
	}
	panic(s.runError("loop in gettable"))
}

// setIndex performs v[key] = val, honoring __newindex.
func (s *State) setIndex(f *frame, v, key, val Value) {
	for range maxChain {
		var method Value
		if v.isTable() {
			t := v.table()
			p := t.slot(key)
			if p == nil || p.IsNil() {
				method = t.meta.method(eventNewIndex)
			}
			if method.IsNil() {
				s.rawSet(t, key, val)
				return
			}
		} else if method = s.metamethod(v, eventNewIndex); method.IsNil() {
			panic(s.typeError(f, 0, v, "index"))
		}
		if method.isFunction() {
			s.call(method, v, key, val)
			return
		}
		v, f = method, nil
	}
	panic(s.runError("loop in settable"))
}

// rawSet performs t[key] = val for a script, without metamethods. As in Lua, a new key is inserted even
// if val is nil, which may grow the table.
func (s *State) rawSet(t *Table, key, val Value) {
	if t.readOnly {
		panic(s.runError("Attempt to modify a readonly table"))
	}
	t.absent = 0
	p := t.slot(key)
	if p == nil {
		if key.IsNil() {
			panic(s.runError("table index is nil"))
		}
		if key.isNumber() && key.float() != key.float() {
			panic(s.runError("table index is NaN"))
		}
		p = t.insert(key, t.s.hashOf(key))
	}
	*p = val.clean()
}

// call1 calls f and returns its first result.
func (s *State) call1(f Value, args ...Value) Value {
	if r := s.call(f, args...); len(r) > 0 {
		return r[0]
	}
	return Nil
}

// arithmetic is the slow path of the arithmetic operators. It handles string coercion and metamethods.
func (s *State) arithmetic(f *frame, e event, l, r Value) Value {
	x, ok := s.toNumber(l)
	if y, ok2 := s.toNumber(r); ok && ok2 {
		if e == eventNegate {
			return number(-x)
		}
		return number(arith(eAdd+exprKind(e-eventAdd), x, y))
	}
	method := s.metamethod(l, e)
	if method.IsNil() {
		method = s.metamethod(r, e)
	}
	if !method.IsNil() {
		return s.call1(method, l, r)
	}
	if ok {
		panic(s.typeError(f, 1, r, "perform arithmetic on"))
	}
	panic(s.typeError(f, 0, l, "perform arithmetic on"))
}

// equal implements the == operator.
func (s *State) equal(l, r Value) bool {
	if s.same(l, r) {
		return true
	}
	if !l.isTable() || !r.isTable() {
		return false
	}
	method := s.sameMethod(l, r, eventEqual)
	return !method.IsNil() && s.call1(method, l, r).Truthy()
}

// sameMethod returns the comparison metamethod for e if l and r have the same one, and Nil otherwise.
func (s *State) sameMethod(l, r Value, e event) Value {
	m := s.metamethod(l, e)
	if m.IsNil() || !Equal(m, s.metamethod(r, e)) {
		return Nil
	}
	return m
}

func (s *State) less(l, r Value) bool {
	switch {
	case l.isNumber() && r.isNumber():
		return l.float() < r.float()
	case l.isString() && r.isString():
		s.chargeCompare(min(l.strLen(), r.strLen()))
		return l.str() < r.str()
	}
	if l.Type() == r.Type() {
		if m := s.sameMethod(l, r, eventLess); !m.IsNil() {
			return s.call1(m, l, r).Truthy()
		}
	}
	panic(s.compareError(l, r))
}

func (s *State) lessEqual(l, r Value) bool {
	switch {
	case l.isNumber() && r.isNumber():
		return l.float() <= r.float()
	case l.isString() && r.isString():
		s.chargeCompare(min(l.strLen(), r.strLen()))
		return l.str() <= r.str()
	}
	if l.Type() == r.Type() {
		if m := s.sameMethod(l, r, eventLessEqual); !m.IsNil() {
			return s.call1(m, l, r).Truthy()
		}
		if m := s.sameMethod(r, l, eventLess); !m.IsNil() {
			return !s.call1(m, r, l).Truthy()
		}
	}
	panic(s.compareError(l, r))
}

func (s *State) compareError(l, r Value) *Error {
	if l.Type() == r.Type() {
		return s.runError("attempt to compare two %s values", l.Type())
	}
	return s.runError("attempt to compare %s with %s", l.Type(), r.Type())
}

// length implements the # operator.
func (s *State) length(f *frame, v Value) Value {
	switch {
	case v.isTable(): // Lua 5.1 ignores __len on tables
		return Int(v.table().Len())
	case v.isString():
		return Int(v.strLen())
	}
	panic(s.typeError(f, 0, v, "get length of"))
}
