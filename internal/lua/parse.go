package lua

import "slices"

// Lua 5.1's limits, which appear in its error messages.
const (
	maxLocals   = 200
	maxUpvalues = 60
	maxLevels   = 200
	maxDepth    = 50000 // longest chain like a+b+c...; Lua 5.1 has no such limit
)

// A parser builds a script's AST. It consumes tokens exactly as Lua 5.1 does, so that errors report the
// same token and line.
type parser struct {
	lexer
	f      *scope
	levels int
}

// scope is the parser's state for one function.
type scope struct {
	*function
	outer  *scope
	active []*variable
	loops  int
}

// parse parses a script and returns its main chunk.
//
// levels is the current nesting of Go-to-Lua calls, which Lua counts against the same limit as syntax
// nesting.
func parse(text, name string, levels int) *function {
	p := &parser{lexer: lexer{text: text, name: name, line: 1, lastLine: 1}, levels: levels}
	p.f = &scope{function: &function{vararg: true}}
	p.next()
	p.f.body = p.block()
	p.check(tEOF)
	p.f.endLine = p.line
	return p.f.function
}

func (p *parser) syntaxError(format string, args ...any) {
	p.fail(p.current.token, format, args...)
}

func (p *parser) check(t token) {
	if p.current.token != t {
		p.syntaxError("'%s' expected", t)
	}
}

func (p *parser) expect(t token) {
	p.check(t)
	p.next()
}

func (p *parser) accept(t token) bool {
	if p.current.token != t {
		return false
	}
	p.next()
	return true
}

// closeWith consumes t, the token that closes the construct opened by open at line.
func (p *parser) closeWith(t, open token, line int) {
	if p.current.token != t && line != p.line {
		p.syntaxError("'%s' expected (to close '%s' at line %d)", t, open, line)
	}
	p.expect(t)
}

func (p *parser) ident() string {
	p.check(tName)
	name := p.current.str
	p.next()
	return name
}

func (p *parser) enter() {
	if p.levels++; p.levels > maxLevels {
		p.fail(0, "chunk has too many syntax levels")
	}
}

func (p *parser) leave() { p.levels-- }

func (p *parser) limit(n, maxCount int, what string) {
	if n <= maxCount {
		return
	}
	if p.f.line == 0 {
		p.fail(0, "main function has more than %d %s", maxCount, what)
	}
	p.fail(0, "function at line %d has more than %d %s", p.f.line, maxCount, what)
}

// Variables.

// newLocal creates a variable, which declare later brings into scope. pending is the number of
// variables created but not yet declared.
func (p *parser) newLocal(name string, pending int) *variable {
	p.limit(len(p.f.active)+pending+1, maxLocals, "local variables")
	return &variable{name: name, owner: p.f.function}
}

func (p *parser) declare(vs ...*variable) {
	p.f.active = append(p.f.active, vs...)
	p.f.locals = append(p.f.locals, vs...)
}

func (p *parser) name() *expr {
	name := p.ident()
	if v := p.resolve(p.f, name); v != nil {
		return &expr{kind: eLocal, str: name, variable: v}
	}
	return &expr{kind: eGlobal, str: name}
}

// resolve returns the variable that name refers to in f, adding upvalues as needed, or nil for a
// global.
func (p *parser) resolve(f *scope, name string) *variable {
	if f == nil {
		return nil
	}
	for i := len(f.active) - 1; i >= 0; i-- {
		if f.active[i].name == name {
			return f.active[i]
		}
	}
	v := p.resolve(f.outer, name)
	if v == nil {
		return nil
	}
	v.captured = true
	if slices.Contains(f.upvalues, v) {
		return v
	}
	inner := p.f
	p.f = f
	p.limit(len(f.upvalues)+1, maxUpvalues, "upvalues")
	p.f = inner
	f.upvalues = append(f.upvalues, v)
	return v
}

// Statements.

func (p *parser) blockEnds() bool {
	switch p.current.token {
	case tElse, tElseif, tEnd, tUntil, tEOF:
		return true
	}
	return false
}

// block reads statements and closes their scope.
func (p *parser) block() []*stmt {
	outside := len(p.f.active)
	body := p.statements()
	p.f.active = p.f.active[:outside]
	return body
}

func (p *parser) statements() []*stmt {
	p.enter()
	defer p.leave()
	var body []*stmt
	for !p.blockEnds() {
		s := p.statement()
		body = append(body, s)
		p.accept(';')
		if s.kind == sReturn || s.kind == sBreak {
			break
		}
	}
	return body
}

func (p *parser) statement() *stmt {
	line := p.line
	s := &stmt{line: line}
	switch p.current.token {
	case tIf:
		p.ifStatement(s)
	case tWhile:
		p.next()
		s.kind, s.left = sWhile, []*expr{p.condition()}
		p.expect(tDo)
		s.body = p.loopBody()
		p.closeWith(tEnd, tWhile, line)
	case tDo:
		p.next()
		s.kind, s.body = sDo, p.block()
		p.closeWith(tEnd, tDo, line)
	case tFor:
		p.forStatement(s)
	case tRepeat:
		p.repeatStatement(s)
	case tFunction:
		p.functionStatement(s)
	case tLocal:
		p.next()
		if p.accept(tFunction) {
			v := p.newLocal(p.ident(), 0)
			p.declare(v)
			s.kind, s.variables = sLocalFunction, []*variable{v}
			s.left = []*expr{p.functionBody(v.name, false, p.line)}
		} else {
			p.localStatement(s)
		}
	case tReturn:
		p.next()
		s.kind = sReturn
		if !p.blockEnds() && p.current.token != ';' {
			s.left = p.exprs()
		}
	case tBreak:
		p.next()
		if s.kind = sBreak; p.f.loops == 0 {
			p.syntaxError("no loop to break")
		}
	default:
		p.exprStatement(s)
	}
	return s
}

func (p *parser) condition() *expr {
	e := p.expr()
	p.setLine(e)
	return e
}

func (p *parser) loopBody() []*stmt {
	p.f.loops++
	body := p.block()
	p.f.loops--
	return body
}

func (p *parser) ifStatement(s *stmt) {
	s.kind = sIf
	for first := true; first || p.current.token == tElseif; first = false {
		p.next()
		s.left = append(s.left, p.condition())
		p.expect(tThen)
		s.blocks = append(s.blocks, p.block())
	}
	if p.accept(tElse) {
		s.body = p.block()
	}
	p.closeWith(tEnd, tIf, s.line)
}

func (p *parser) repeatStatement(s *stmt) {
	p.next()
	s.kind = sRepeat
	outside := len(p.f.active)
	p.f.loops++
	s.body = p.statements()
	p.closeWith(tUntil, tRepeat, s.line)
	s.left = []*expr{p.condition()} // the until condition can use the loop body's locals
	p.f.loops--
	p.f.active = p.f.active[:outside]
}

func (p *parser) forStatement(s *stmt) {
	first := s.line
	p.next()
	names := []string{p.ident()}
	switch p.current.token {
	case '=':
		p.next()
		s.kind = sNumeric
		s.left = []*expr{p.condition()}
		p.expect(',')
		s.left = append(s.left, p.condition())
		if p.accept(',') {
			s.left = append(s.left, p.condition())
		}
	case ',', tIn:
		for p.accept(',') {
			names = append(names, p.ident())
		}
		p.expect(tIn)
		s.line = p.line
		s.kind, s.left = sGeneric, p.exprs()
	default:
		p.syntaxError("'=' or 'in' expected")
	}
	outside := len(p.f.active)
	// Lua 5.1 uses three hidden locals for the loop state.
	for range 3 {
		p.f.active = append(p.f.active, &variable{name: "(for state)"})
	}
	for i, name := range names {
		s.variables = append(s.variables, p.newLocal(name, i))
	}
	p.expect(tDo)
	s.endLine = p.lastLine
	p.declare(s.variables...)
	s.body = p.loopBody()
	p.f.active = p.f.active[:outside]
	p.closeWith(tEnd, tFor, first)
}

func (p *parser) functionStatement(s *stmt) {
	p.next()
	target := p.name()
	method := false
	for p.current.token == '.' || p.current.token == ':' {
		method = p.current.token == ':'
		p.setLine(target)
		p.next()
		target = p.chain(target, &expr{kind: eIndex, left: target, right: &expr{kind: eString, str: p.ident()}})
		if method {
			break
		}
	}
	p.willAssign(target)
	f := p.functionBody(target.str, method, s.line)
	target.line = s.line
	s.kind, s.left, s.right = sAssign, []*expr{target}, []*expr{f}
	s.endLine = s.line
}

func (p *parser) localStatement(s *stmt) {
	s.kind = sLocal
	for {
		s.variables = append(s.variables, p.newLocal(p.ident(), len(s.variables)))
		if !p.accept(',') {
			break
		}
	}
	if p.accept('=') {
		s.right = p.exprs()
	}
	p.declare(s.variables...)
}

func (p *parser) exprStatement(s *stmt) {
	first := p.primary()
	if first.kind == eCall || first.kind == eMethod {
		s.kind, s.left = sCall, []*expr{first}
		return
	}
	s.kind = sAssign
	for target := first; ; target = p.primary() {
		p.limit(len(s.left)+1, maxLevels-p.levels, "variables in assignment")
		if target.kind != eLocal && target.kind != eGlobal && target.kind != eIndex {
			p.syntaxError("syntax error")
		}
		p.willAssign(target)
		s.left = append(s.left, target)
		if !p.accept(',') {
			break
		}
	}
	p.expect('=')
	s.right = p.exprs()
	for _, target := range s.left {
		target.line = p.lastLine
	}
}

func (p *parser) willAssign(target *expr) {
	if target.kind == eLocal {
		target.variable.assigned = true
	}
}
