package lua

// block compiles statements and frees the registers of their locals.
func (c *compiler) block(body []*stmt) {
	free, live := c.free, c.live
	c.statements(body)
	c.free, c.live = free, live
}

func (c *compiler) statements(body []*stmt) {
	for _, s := range body {
		c.line = s.line
		if s.kind == sLocal || s.kind == sLocalFunction {
			c.local(s)
			c.live = c.free
			continue
		}
		free := c.free
		c.statement(s)
		c.free = free
	}
}

func (c *compiler) statement(s *stmt) {
	switch s.kind {
	case sAssign:
		c.assign(s)
	case sCall:
		c.call(s.left[0], 0)
	case sDo:
		c.block(s.body)
	case sWhile:
		start := len(c.code)
		done := c.branch(s.left[0], false)
		c.startLoop()
		c.block(s.body)
		c.patchTo(start, c.emitWide(opLoop, 0, 0, 0))
		c.patchHere(done...)
		c.endLoop()
	case sRepeat:
		start := len(c.code)
		c.startLoop()
		live := c.live
		c.statements(s.body)
		done := c.branch(s.left[0], true)
		c.live = live
		c.patchTo(start, c.emitWide(opLoop, 0, 0, 0))
		c.patchHere(done...)
		c.endLoop()
	case sIf:
		c.ifStatement(s)
	case sNumeric:
		c.numericFor(s)
	case sGeneric:
		c.genericFor(s)
	case sReturn:
		c.returnValues(s)
	case sBreak:
		inner := len(c.loops) - 1
		c.loops[inner] = append(c.loops[inner], c.jump())
	}
}

func (c *compiler) startLoop() { c.loops = append(c.loops, nil) }

// endLoop patches the break jumps of the innermost loop.
func (c *compiler) endLoop() {
	inner := len(c.loops) - 1
	c.patchHere(c.loops[inner]...)
	c.loops = c.loops[:inner]
}

// share emits code to box v in a cell if it is both captured and reassigned.
func (c *compiler) share(v *variable) {
	if v.shared() {
		c.emit(opNewCell, 0, v.register, 0, 0)
	}
}

func (c *compiler) local(s *stmt) {
	first := c.free
	for i, v := range s.variables {
		v.register = first + i
	}
	if s.kind == sLocal {
		c.pushExactly(s.right, len(s.variables))
	} else if v := s.variables[0]; v.shared() {
		c.emit(opNils, 0, c.reserve(1), 0, 0)
		c.share(v)
		c.emit3(opSetCell, 0, first, c.push(s.left[0]), 0)
		c.free = first + 1
		return
	} else {
		c.reserve(1)
		c.closure(s.left[0].function, first, v)
	}
	for _, v := range s.variables {
		c.share(v)
	}
}

func (c *compiler) ifStatement(s *stmt) {
	var ends []int
	for i, condition := range s.left {
		next := c.branch(condition, false)
		c.block(s.blocks[i])
		if i < len(s.left)-1 || s.body != nil {
			ends = append(ends, c.jump())
		}
		c.patchHere(next...)
	}
	c.block(s.body)
	c.patchHere(ends...)
}

func (c *compiler) numericFor(s *stmt) {
	base := c.free
	for _, e := range s.left {
		c.push(e)
	}
	if len(s.left) < 3 {
		c.push(&expr{kind: eNumber, num: 1})
	}
	c.line = s.endLine
	prepare := c.emitWide(opForPrepare, 0, base, 0)
	start := len(c.code)
	v := s.variables[0]
	v.register = c.reserve(1)
	c.share(v)
	c.startLoop()
	c.loopBody(s)
	c.patchHere(prepare)
	c.line = s.line
	c.patchTo(start, c.emitWide(opForLoop, 0, base, 0))
	c.endLoop()
}

// loopBody compiles the body of a for loop whose variables occupy the topmost registers.
func (c *compiler) loopBody(s *stmt) {
	live := c.live
	c.live = c.free
	c.block(s.body)
	c.live = live
}

func (c *compiler) genericFor(s *stmt) {
	base := c.free
	c.pushExactly(s.left, 3)
	c.line = s.endLine
	enter := c.jump()
	start := len(c.code)
	first := c.reserve(len(s.variables))
	c.registers = max(c.registers, first+3) // the iterator call needs three registers
	for i, v := range s.variables {
		v.register = first + i
		c.share(v)
	}
	c.startLoop()
	c.loopBody(s)
	c.patchHere(enter)
	c.line = s.line
	c.operands = append(c.operands, operand{int32(len(c.code)), 0, "local", "(for generator)"})
	c.emit(opTForLoop, len(s.variables), base, 0, 0)
	c.patchTo(start, c.jump())
	c.endLoop()
}

func (c *compiler) returnValues(s *stmt) {
	if len(s.left) == 1 {
		e := s.left[0]
		if e.kind == eCall || e.kind == eMethod {
			base := c.free
			args := c.prepareCall(e)
			c.line = e.line
			c.describeCall(e)
			c.emit(opTailCall, 0, base, args, 0)
			c.emit(opReturn, 0, base, multRet, 0) // reached only if the callee is a Go function
			return
		}
		if !e.multiValued() {
			c.emit(opReturn, 0, c.operand(e), 1, 0)
			return
		}
	}
	first := c.free
	n := c.list(s.left)
	c.emit(opReturn, 0, first, n, 0)
}

// A target is the left side of an assignment, with its table and key already evaluated.
type target struct {
	*expr
	table, constant, key int
}

func (c *compiler) assign(s *stmt) {
	if len(s.left) == 1 && len(s.right) == 1 {
		if r := c.localRegister(s.left[0]); r >= 0 {
			c.compileInto(s.right[0], r)
			return
		}
		t := c.target(s.left[0], false)
		c.write(t, c.operand(s.right[0]))
		return
	}
	targets := make([]target, len(s.left))
	for i, e := range s.left {
		targets[i] = c.target(e, true)
	}
	first := c.free
	c.pushExactly(s.right, len(targets))
	for i := len(targets) - 1; i >= 0; i-- {
		c.write(targets[i], first+i)
	}
}

// target evaluates the table and key of e. In a multiple assignment they are copied to temporaries,
// because the statement may also assign the locals they come from.
func (c *compiler) target(e *expr, several bool) target {
	t := target{expr: e, constant: -1}
	if e.kind != eIndex {
		return t
	}
	read := c.operand
	if several {
		read = c.push
	}
	t.table = read(e.left)
	if t.constant = c.key(e.right); t.constant < 0 {
		t.key = read(e.right)
	}
	return t
}

func (c *compiler) write(t target, from int) {
	c.line = t.line
	switch t.kind {
	case eGlobal:
		c.emitWide(opSetGlobal, 0, from, c.string(t.str)*valueBytes)
	case eIndex:
		c.describe(0, t.left)
		c.storeValue(t.table, t.constant, t.key, from)
	case eLocal:
		switch v := t.variable; {
		case v.owner != c.f:
			c.emit3(opSetShared, 0, from, c.upvalueIndex(v), 0)
		case v.shared():
			c.emit3(opSetCell, 0, v.register, from, 0)
		default:
			c.emit3(opMove, 0, v.register, from, 0)
		}
	}
}
