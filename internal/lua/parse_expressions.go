package lua

// chain records that e extends the left-nested chain left. It limits the chain's length, because the
// compiler recurses along it.
func (p *parser) chain(left, e *expr) *expr {
	if e.depth = left.depth + 1; e.depth > maxDepth {
		p.fail(0, "function or expression too complex")
	}
	return e
}

// setLine sets the line that errors in e report. Lua 5.1 emits a global or table read only after seeing
// the next token, and uses the line current at that point.
func (p *parser) setLine(e *expr) {
	if e.line == 0 {
		e.line = p.lastLine
	}
}

func (p *parser) exprs() []*expr {
	list := []*expr{p.condition()}
	for p.accept(',') {
		if len(list)+len(p.f.active) >= maxRegisters {
			p.syntaxError("function or expression too complex")
		}
		list = append(list, p.condition())
	}
	return list
}

func (p *parser) primary() *expr {
	var e *expr
	switch line := p.line; p.current.token {
	case tName:
		e = p.name()
	case '(':
		p.next()
		inner := p.expr()
		p.closeWith(')', '(', line)
		p.setLine(inner)
		e = single(inner)
	default:
		p.syntaxError("unexpected symbol")
	}
	for {
		switch p.current.token {
		case '.':
			p.setLine(e)
			p.next()
			e = p.chain(e, &expr{kind: eIndex, left: e, right: &expr{kind: eString, str: p.ident()}})
		case '[':
			p.setLine(e)
			p.next()
			key := p.condition()
			p.expect(']')
			e = p.chain(e, &expr{kind: eIndex, left: e, right: key})
		case ':':
			p.next()
			name := p.ident()
			p.setLine(e)
			e = p.arguments(p.chain(e, &expr{kind: eMethod, left: e, str: name}))
		case '(', tString, '{':
			p.setLine(e)
			e = p.arguments(p.chain(e, &expr{kind: eCall, left: e}))
		default:
			return e
		}
	}
}

func (p *parser) arguments(call *expr) *expr {
	call.line = p.line
	switch p.current.token {
	case '(':
		if p.line != p.lastLine {
			p.syntaxError("ambiguous syntax (function call x new statement)")
		}
		p.next()
		if p.current.token != ')' {
			call.list = p.exprs()
		}
		p.closeWith(')', '(', call.line)
	case '{':
		call.list = []*expr{p.table()}
	case tString:
		call.list = []*expr{{kind: eString, str: p.current.str}}
		p.next()
	default:
		p.syntaxError("function arguments expected")
	}
	return call
}

func (p *parser) table() *expr {
	line := p.line
	e := &expr{kind: eTable, line: line}
	p.expect('{')
	for p.current.token != '}' {
		var key *expr
		switch {
		case p.current.token == tName && p.peek() == '=':
			key = &expr{kind: eString, str: p.ident()}
			p.expect('=')
		case p.current.token == '[':
			p.next()
			key = p.condition()
			p.expect(']')
			p.expect('=')
		}
		e.keys = append(e.keys, key)
		e.list = append(e.list, p.condition())
		if !p.accept(',') && !p.accept(';') {
			break
		}
	}
	p.closeWith('}', '{', line)
	return e
}

func (p *parser) functionBody(name string, method bool, line int) *expr {
	f := &scope{function: &function{name: name, line: line}, outer: p.f}
	p.f = f
	if method {
		p.declare(p.newLocal("self", 0))
	}
	p.expect('(')
	p.parameters()
	p.expect(')')
	f.body = p.block()
	f.endLine = p.line
	p.closeWith(tEnd, tFunction, line)
	p.f = f.outer
	return &expr{kind: eFunction, function: f.function, line: line}
}

func (p *parser) parameters() {
	f := p.f
	var params []*variable
	for p.current.token != ')' {
		switch p.current.token {
		case tName:
			params = append(params, p.newLocal(p.ident(), len(params)))
		case tDots:
			p.next()
			f.vararg = true
			f.arg = p.newLocal("arg", len(params))
		default:
			p.syntaxError("<name> or '...' expected")
		}
		if f.vararg || !p.accept(',') {
			break
		}
		if p.current.token == ')' {
			p.syntaxError("<name> or '...' expected")
		}
	}
	p.declare(params...)
	f.params = len(f.locals)
	if f.arg != nil {
		p.declare(f.arg)
	}
}

func (p *parser) simple() *expr {
	var e *expr
	switch p.current.token {
	case tNumber:
		e = &expr{kind: eNumber, num: p.current.num}
	case tString:
		e = &expr{kind: eString, str: p.current.str}
	case tNil:
		e = &expr{kind: eNil}
	case tTrue:
		e = &expr{kind: eTrue}
	case tFalse:
		e = &expr{kind: eFalse}
	case tDots:
		if !p.f.vararg {
			p.syntaxError("cannot use '...' outside a vararg function")
		}
		p.f.dots = true
		e = &expr{kind: eDots}
	case '{':
		return p.table()
	case tFunction:
		p.next()
		return p.functionBody("", false, p.line)
	default:
		return p.primary()
	}
	p.next()
	return e
}

// precedence returns a binary operator's kind and its left and right precedence.
func precedence(t token) (kind exprKind, left, right int) {
	switch t {
	case '+':
		return eAdd, 6, 6
	case '-':
		return eSubtract, 6, 6
	case '*':
		return eMultiply, 7, 7
	case '/':
		return eDivide, 7, 7
	case '%':
		return eModulo, 7, 7
	case '^':
		return ePower, 10, 9
	case tConcat:
		return eConcat, 5, 4
	case tEqual:
		return eEqual, 3, 3
	case tNotEqual:
		return eNotEqual, 3, 3
	case '<':
		return eLess, 3, 3
	case tLessEqual:
		return eLessEqual, 3, 3
	case '>':
		return eGreater, 3, 3
	case tGreaterEqual:
		return eGreaterEqual, 3, 3
	case tAnd:
		return eAnd, 2, 2
	case tOr:
		return eOr, 1, 1
	}
	return 0, 0, 0
}

const unaryPrecedence = 8

func (p *parser) expr() *expr { return p.operators(0) }

// operators parses an expression up to the first operator whose precedence is at most limit.
func (p *parser) operators(limit int) *expr {
	p.enter()
	defer p.leave()
	e := p.unary()
	for {
		kind, left, right := precedence(p.current.token)
		if left <= limit {
			return e
		}
		p.next()
		p.setLine(e)
		operand := p.operators(right)
		p.setLine(operand)
		e = fold(p.chain(e, &expr{kind: kind, left: e, right: operand, line: p.lastLine}))
	}
}

func (p *parser) unary() *expr {
	var kind exprKind
	switch p.current.token {
	case tNot:
		kind = eNot
	case '-':
		kind = eNegate
	case '#':
		kind = eLength
	default:
		return p.simple()
	}
	p.next()
	operand := p.operators(unaryPrecedence)
	p.setLine(operand)
	return fold(&expr{kind: kind, left: operand, line: p.lastLine})
}

// single returns e truncated to one value, as parentheses do.
func single(e *expr) *expr {
	if e.constant() {
		return e
	}
	return &expr{kind: eParen, left: e, line: e.line}
}

// fold performs constant folding: arithmetic on number literals, and "and" or "or" with a constant left
// operand that does not short-circuit.
func fold(e *expr) *expr {
	if e.kind == eAnd && (e.left.kind == eTrue || e.left.kind == eNumber || e.left.kind == eString) ||
		e.kind == eOr && (e.left.kind == eNil || e.left.kind == eFalse) {
		return single(e.right)
	}
	if e.left.kind != eNumber || e.right != nil && e.right.kind != eNumber {
		return e
	}
	if e.kind == eNegate {
		return &expr{kind: eNumber, num: -e.left.num}
	}
	if e.kind < eAdd || e.kind > ePower {
		return e
	}
	if e.right.num == 0 && (e.kind == eDivide || e.kind == eModulo) {
		return e // folding would change results, because 0 and -0 share a constant
	}
	f := arith(e.kind, e.left.num, e.right.num)
	if f != f {
		return e
	}
	return &expr{kind: eNumber, num: f}
}
