package lua

import "unsafe"

// getSlow is the slow path for R[a] = o[key].
func (s *State) getSlow(t *thread, i instr, o, key Value) {
	f := &t.frames[len(t.frames)-1]
	t.top = f.base + f.fn.proto.registers
	to := f.base + int(i.a()/valueBytes)
	v := s.index(f, o, key)
	t.stack[to] = v
}

func (s *State) arithmeticSlow(t *thread, i instr, base, constants unsafe.Pointer) {
	f := &t.frames[len(t.frames)-1]
	to := f.base + int(i.a()/valueBytes)
	l, op := *at(base, i.b()), i.op()
	var r Value
	switch {
	case op == opNegate:
		op, r = opAdd+opcode(eventNegate-eventAdd), l
	case op >= opAddK:
		op, r = op-opAddK+opAdd, *at(constants, i.c())
	default:
		r = *at(base, i.c())
	}
	v := s.arithmetic(f, eventAdd+event(op-opAdd), l, r)
	t.stack[to] = v
}

func (s *State) compareSlow(op opcode, v, constant Value) bool {
	switch op {
	case opLessK:
		return s.less(v, constant)
	case opLessEqualK:
		return s.lessEqual(v, constant)
	case opGreaterK:
		return s.less(constant, v)
	}
	return s.lessEqual(constant, v)
}
