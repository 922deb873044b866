package lua

// test emits a jump that is taken if the truthiness of R[r] equals sense.
func (c *compiler) test(r int, sense bool) int { return c.condJump(opTest, r, 0, sense) }

func (c *compiler) condJump(op opcode, a, b int, sense bool) int {
	d := 0
	if sense {
		d = 1
	}
	c.emit3(op, d, a, b, 0)
	return c.emitWide(opJump, 0, 0, 0)
}

// branch emits jumps that are taken if the truthiness of e equals sense. The caller patches their
// target.
func (c *compiler) branch(e *expr, sense bool) []int {
	free := c.free
	defer func() { c.free = free }()
	switch e.kind {
	case eParen:
		return c.branch(e.left, sense)
	case eNot:
		return c.branch(e.left, !sense)
	case eAnd, eOr:
		if (e.kind == eOr) == sense {
			jumps := c.branch(e.left, sense)
			return append(jumps, c.branch(e.right, sense)...)
		}
		past := c.branch(e.left, !sense)
		jumps := c.branch(e.right, sense)
		c.patchHere(past...)
		return jumps
	case eEqual:
		return c.compare(e, opEqual, opEqualK, sense)
	case eNotEqual:
		return c.compare(e, opEqual, opEqualK, !sense)
	case eLess:
		return c.compare(e, opLess, opLessK, sense)
	case eLessEqual:
		return c.compare(e, opLessEqual, opLessEqualK, sense)
	case eGreater:
		return c.compare(e, opLess, opGreaterK, sense)
	case eGreaterEqual:
		return c.compare(e, opLessEqual, opGreaterEqualK, sense)
	case eNil, eFalse, eTrue, eNumber, eString:
		if (e.kind > eFalse || e.kind == eTrue) == sense {
			return []int{c.jump()}
		}
		return nil
	}
	return []int{c.test(c.operand(e), sense)}
}

func (c *compiler) compare(e *expr, op, withConstant opcode, sense bool) []int {
	l := c.operand(e.left)
	if k := c.comparable(e, op); k >= 0 {
		c.line = e.line
		return []int{c.condJump(withConstant, l, k, sense)}
	}
	r := c.operand(e.right)
	c.line = e.line
	if e.kind == eGreater || e.kind == eGreaterEqual {
		l, r = r, l
	}
	return []int{c.condJump(op, l, r, sense)}
}

// comparable returns the index of the constant on the right of e, or -1.
func (c *compiler) comparable(e *expr, op opcode) int {
	k := -1
	switch right := e.right; {
	case right.kind == eNumber:
		k = c.number(right.num)
	case op == opEqual && right.kind == eString:
		k = c.string(right.str)
	case op == opEqual && right.constant():
		k = c.literal(right)
	}
	if !smallConstant(k) {
		return -1
	}
	return k
}
