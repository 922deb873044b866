package lua

const maxRegisters = 250

// A compiler generates the bytecode of one function. Locals have fixed registers, and temporaries are
// allocated above them. free is the first unused register.
type compiler struct {
	*proto
	f          *function
	outer      *compiler
	names      map[string]string // interned strings, shared by the whole chunk
	free       int
	live       int // registers below this one hold locals
	line       int // source line for the next instructions
	loops      [][]int
	constIndex map[any]int // constant indexes by value
}

// compile compiles a script and returns the prototype of its main chunk.
func compile(text, name string, levels int) (p *proto, err error) {
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*Error)
			if !ok {
				panic(r)
			}
			err = e
		}
	}()
	f := parse(text, name, levels)
	return compileFunction(f, name, nil), nil
}

func compileFunction(f *function, name string, outer *compiler) *proto {
	c := &compiler{
		proto: &proto{name: name, line: f.line, params: f.params, vararg: f.vararg},
		f:     f, outer: outer, constIndex: map[any]int{}, line: f.line,
	}
	if outer != nil {
		c.names = outer.names
	} else {
		c.names = map[string]string{}
	}
	for _, v := range f.upvalues {
		c.upvalues = append(c.upvalues, c.locateUpvalue(v))
	}
	c.reserve(f.params)
	for i, v := range f.locals[:f.params] {
		v.register = i
		c.share(v)
	}
	if f.arg != nil {
		f.arg.register = c.reserve(1)
		if f.dots {
			c.emit(opNils, 0, f.arg.register, 0, 0)
		} else {
			c.emit(opArg, 0, f.arg.register, 0, 0)
		}
		c.share(f.arg)
	}
	c.live = c.free
	c.block(f.body)
	c.line = f.endLine
	c.emit(opReturn, 0, 0, 0, 0)
	c.code = append(c.code, 0) // padding keeps pc inside the slice after the last instruction
	c.bytes = 256 + 12*len(c.code) + 20*len(c.constants) + 40*len(c.operands)
	for _, p := range c.protos {
		c.bytes += p.bytes
	}
	return c.proto
}

// locateUpvalue returns the location of v in the enclosing function.
func (c *compiler) locateUpvalue(v *variable) upvalue {
	if v.owner == c.outer.f {
		return upvalue{register: true, index: v.register}
	}
	return upvalue{index: c.outer.upvalueIndex(v)}
}

func (c *compiler) upvalueIndex(v *variable) int {
	for i, u := range c.f.upvalues {
		if u == v {
			return i
		}
	}
	panic("lua: unresolved variable")
}

// Instruction emission.

// emit emits an instruction with a register and two immediate operands, and returns its index.
func (c *compiler) emit(op opcode, d, register, b, c2 int) int {
	return c.word(instr(op) | instr(uint8(d))<<8 | instr(uint16(register*valueBytes))<<16 |
		instr(uint16(b))<<32 | instr(uint16(c2))<<48)
}

// emit3 emits an instruction with three register, constant or upvalue indexes.
func (c *compiler) emit3(op opcode, d, r1, r2, r3 int) int {
	return c.emit(op, d, r1, r2*valueBytes, r3*valueBytes)
}

// emitWide emits an instruction with a register and a 32-bit operand.
func (c *compiler) emitWide(op opcode, d, a, wide int) int {
	return c.word(instr(op) | instr(uint8(d))<<8 | instr(uint16(a*valueBytes))<<16 |
		instr(uint32(wide))<<32)
}

func (c *compiler) word(i instr) int {
	c.code = append(c.code, i)
	c.lines = append(c.lines, int32(c.line))
	return len(c.code) - 1
}

// jump emits a jump whose target is set later by patchHere or patchTo.
func (c *compiler) jump() int { return c.emitWide(opJump, 0, 0, 0) }

// patchHere makes the given jumps target the next instruction to be emitted.
func (c *compiler) patchHere(jumps ...int) { c.patchTo(len(c.code), jumps...) }

func (c *compiler) patchTo(target int, jumps ...int) {
	for _, at := range jumps {
		i := c.code[at]
		c.code[at] = i&0xffffffff | instr(uint32(int32(target-at-1)*instrBytes))<<32
	}
}

func (c *compiler) reserve(n int) int {
	first := c.free
	c.free += n
	if c.free > maxRegisters {
		l := lexer{name: c.name, line: c.line}
		l.fail(0, "function or expression too complex")
	}
	c.registers = max(c.registers, c.free)
	return first
}

// constant returns the index of a constant, adding it if needed. As in Lua 5.1, 0 and -0 share an
// entry.
func (c *compiler) constant(v Value, key any) int {
	if i, ok := c.constIndex[key]; ok {
		return i
	}
	hash := uint32(0)
	if v.isString() {
		hash = hashString(v.str())
	}
	c.constants = append(c.constants, v)
	c.hashes = append(c.hashes, hash)
	c.constIndex[key] = len(c.constants) - 1
	return len(c.constants) - 1
}

func (c *compiler) number(f float64) int { return c.constant(number(f), f) }

func (c *compiler) string(s string) int {
	one, ok := c.names[s]
	if !ok {
		one = s
		c.names[s] = s
	}
	return c.constant(String(one), one)
}

// describe records the name of e, the next instruction's nth operand, for error messages.
func (c *compiler) describe(nth int, e *expr) {
	kind := ""
	name := e.str
	switch e.kind {
	case eParen:
		c.describe(nth, e.left)
		return
	case eLocal:
		kind = "local"
		if e.variable.owner != c.f {
			kind = "upvalue"
		}
	case eGlobal:
		kind = "global"
	case eMethod:
		kind = "method"
	case eIndex:
		kind = "field"
		if name = e.right.str; e.right.kind != eString {
			name = "?"
		}
	default:
		return
	}
	c.operands = append(c.operands, operand{int32(len(c.code)), int8(nth), kind, name})
}

// Expressions.

// localRegister returns e's register if e is an unboxed local variable, and -1 otherwise.
func (c *compiler) localRegister(e *expr) int {
	for e.kind == eParen {
		e = e.left
	}
	if e.kind == eLocal && e.variable.owner == c.f && !e.variable.shared() {
		return e.variable.register
	}
	return -1
}

// operand compiles e and returns the register that holds its value: a new temporary, unless e is a
// local.
func (c *compiler) operand(e *expr) int {
	if r := c.localRegister(e); r >= 0 {
		return r
	}
	return c.push(e)
}

// operandIn is like operand but reuses the destination register to, if that is the topmost temporary.
func (c *compiler) operandIn(e *expr, to int) int {
	if r := c.localRegister(e); r >= 0 {
		return r
	}
	if !c.isTopTemp(to) {
		return c.push(e)
	}
	c.compileInto(e, to)
	return to
}

// isTopTemp reports whether register is the topmost one and does not hold a local.
func (c *compiler) isTopTemp(register int) bool { return register == c.free-1 && register >= c.live }

// push compiles e into the next free register and returns that register.
func (c *compiler) push(e *expr) int {
	r := c.reserve(1)
	c.compileInto(e, r)
	return r
}

// smallConstant reports whether constant index i fits in a 16-bit operand.
func smallConstant(i int) bool { return i < 1<<16/valueBytes }

// compileInto compiles e into register to. Unless that register is the topmost temporary, it is written
// last, because e may read the local it holds.
func (c *compiler) compileInto(e *expr, to int) {
	free := c.free
	defer func() { c.free = free }()
	switch e.kind {
	case eNil, eTrue, eFalse:
		c.emitWide(opSimple, 0, to, c.literal(e)*valueBytes)
	case eNumber:
		c.emitWide(opSimple, 0, to, c.number(e.num)*valueBytes)
	case eString:
		c.emitWide(opConstant, 0, to, c.string(e.str)*valueBytes)
	case eDots:
		c.line = e.line
		c.emit(opVararg, 2, to, 0, 0)
	case eFunction:
		c.closure(e.function, to, nil)
	case eLocal:
		c.variable(e.variable, to)
	case eGlobal:
		c.line = e.line
		c.emitWide(opGetGlobal, 0, to, c.string(e.str)*valueBytes)
	case eIndex:
		c.index(e, to)
	case eParen:
		c.compileInto(e.left, to)
	case eNegate, eLength, eNot:
		r := c.operandIn(e.left, to)
		c.line = e.line
		c.describe(0, e.left)
		c.emit3(opNegate+opcode(e.kind-eNegate), 0, to, r, 0)
	case eConcat:
		c.concat(e, to)
	case eAdd, eSubtract, eMultiply, eDivide, eModulo, ePower:
		c.arithmetic(e, to)
	case eEqual, eNotEqual, eLess, eLessEqual, eGreater, eGreaterEqual:
		isFalse := c.branch(e, false)
		c.compileInto(&expr{kind: eTrue}, to)
		done := c.jump()
		c.patchHere(isFalse...)
		c.compileInto(&expr{kind: eFalse}, to)
		c.patchHere(done)
	default: // these expressions write their destination early, so they may need a temporary
		at := to
		if !c.isTopTemp(to) {
			at = c.reserve(1)
		}
		switch e.kind {
		case eTable:
			c.table(e, at)
		case eAnd, eOr:
			c.compileInto(e.left, at)
			done := c.test(at, e.kind == eOr)
			c.compileInto(e.right, at)
			c.patchHere(done)
		case eCall, eMethod:
			c.free = at
			c.call(e, 1)
		}
		if at != to {
			c.emit3(opMove, 0, to, at, 0)
		}
	}
}

func (c *compiler) literal(e *expr) int {
	switch e.kind {
	case eTrue:
		return c.constant(Bool(true), true)
	case eFalse:
		return c.constant(Bool(false), false)
	}
	return c.constant(Nil, nil)
}

func (c *compiler) variable(v *variable, to int) {
	switch {
	case v.owner == c.f && v.shared():
		c.emit3(opGetCell, 0, to, v.register, 0)
	case v.owner == c.f:
		if v.register != to {
			c.emit3(opMove, 0, to, v.register, 0)
		}
	case v.shared():
		c.emit3(opGetShared, 0, to, c.upvalueIndex(v), 0)
	default:
		c.emit3(opGetUpvalue, 0, to, c.upvalueIndex(v), 0)
	}
}

// key returns the constant index of e if it is a string literal whose index fits in an operand, and -1
// otherwise.
func (c *compiler) key(e *expr) int {
	if e.kind == eString {
		if k := c.string(e.str); smallConstant(k) {
			return k
		}
	}
	return -1
}

func (c *compiler) index(e *expr, to int) {
	t := c.operandIn(e.left, to)
	if k := c.key(e.right); k >= 0 {
		c.line = e.line
		c.describe(0, e.left)
		c.emit3(opGetField, 0, to, t, k)
		return
	}
	k := c.operand(e.right)
	c.line = e.line
	c.describe(0, e.left)
	c.emit3(opGetIndex, 0, to, t, k)
}

func (c *compiler) arithmetic(e *expr, to int) {
	op := opAdd + opcode(e.kind-eAdd)
	l := c.operandIn(e.left, to)
	if e.right.kind == eNumber {
		if k := c.number(e.right.num); smallConstant(k) {
			c.line = e.line
			c.describe(0, e.left)
			c.emit3(op+opAddK-opAdd, 0, to, l, k)
			return
		}
	}
	r := c.operand(e.right)
	c.line = e.line
	c.describe(0, e.left)
	c.describe(1, e.right)
	c.emit3(op, 0, to, l, r)
}

// concat compiles a..b..c as one opConcat over consecutive registers.
func (c *compiler) concat(e *expr, to int) {
	parts := []*expr{e.left}
	for ; e.right.kind == eConcat; e = e.right {
		parts = append(parts, e.right.left)
	}
	parts = append(parts, e.right)
	first := c.free
	for _, part := range parts {
		c.push(part)
	}
	c.line = e.line
	for i, part := range parts {
		c.describe(i, part)
	}
	c.emit3(opConcat, 0, to, first, first+len(parts)-1)
}

// call compiles the call e, with the function and then its results at register c.free, which it leaves
// unchanged. want is the number of results, or -1 for all.
func (c *compiler) call(e *expr, want int) {
	base := c.free
	args := c.prepareCall(e)
	c.line = e.line
	c.describeCall(e)
	c.emit(opCall, want+1, base, args, 0)
	c.free = base
	c.registers = max(c.registers, base+max(want, 0))
}

func (c *compiler) describeCall(e *expr) {
	if e.kind == eMethod {
		c.describe(0, e)
	} else {
		c.describe(0, e.left)
	}
}

// prepareCall puts function and arguments into registers and returns the number of arguments.
func (c *compiler) prepareCall(e *expr) int {
	base := c.reserve(1)
	if e.kind == eCall {
		c.compileInto(e.left, base)
		return c.list(e.list)
	}
	object := c.operandIn(e.left, base)
	c.reserve(1)
	c.line = e.line
	k := c.string(e.str)
	if smallConstant(k) {
		c.describe(0, e.left)
		c.emit3(opMethod, 0, base, object, k)
	} else {
		name := c.push(&expr{kind: eString, str: e.str})
		c.emit3(opMove, 0, base+1, object, 0) // copy the receiver before opGetIndex can overwrite it
		c.describe(0, e.left)
		c.emit3(opGetIndex, 0, base, object, name)
	}
	c.free = base + 2
	if n := c.list(e.list); n != multRet {
		return n + 1
	}
	return multRet
}

// list pushes the values of es and returns their count, or multRet if the last expression is
// multi-valued.
func (c *compiler) list(es []*expr) int {
	for i, e := range es {
		if i == len(es)-1 && e.multiValued() {
			c.allValues(e)
			return multRet
		}
		c.push(e)
	}
	return len(es)
}

// allValues compiles a call or vararg expression, placing all its values in the registers starting at
// c.free.
func (c *compiler) allValues(e *expr) {
	if e.kind == eDots {
		c.emit(opVararg, 0, c.reserve(1), 0, 0)
		c.free--
		return
	}
	c.call(e, -1)
}

// pushExactly pushes exactly want values from es, padding with nils.
func (c *compiler) pushExactly(es []*expr, want int) {
	first := c.free
	for i, e := range es {
		missing := want - i
		if i == len(es)-1 && e.multiValued() && missing > 1 {
			if e.kind == eDots {
				c.emit(opVararg, missing+1, c.free, 0, 0)
			} else {
				c.call(e, missing)
			}
			c.reserve(missing)
			return
		}
		c.push(e)
	}
	if missing := want - len(es); missing > 0 {
		c.emit(opNils, missing-1, c.reserve(missing), 0, 0)
	}
	c.free = first + want
}

// closure compiles f and emits code to create its closure. self is the variable of a local function, or
// nil.
func (c *compiler) closure(f *function, to int, self *variable) {
	p := compileFunction(f, c.name, c)
	for i, v := range f.upvalues {
		p.upvalues[i].self = v == self
	}
	c.protos = append(c.protos, p)
	c.emitWide(opClosure, 0, to, len(c.protos)-1)
}
