package lua

// This file defines the AST. The parser resolves names and records whether each variable is captured or
// reassigned, which determines how the compiler stores it.

type exprKind uint8

const (
	eNil exprKind = iota
	eTrue
	eFalse
	eNumber   // number literal, in expr.num
	eString   // string literal, in expr.str
	eDots     // the vararg expression "..."
	eFunction // function literal, in expr.function
	eLocal    // a local variable or upvalue
	eGlobal   // global variable named by expr.str
	eIndex    // left[right]
	eCall     // left(list)
	eMethod   // left:str(list)
	eTable    // constructor with keys and list; a nil key marks a positional item
	eParen    // (left), truncated to one value
	eNegate   // unary and arithmetic operators follow the opcode order
	eNot
	eLength
	eAnd
	eOr
	eConcat
	eAdd
	eSubtract
	eMultiply
	eDivide
	eModulo
	ePower
	eEqual
	eNotEqual
	eLess
	eLessEqual
	eGreater
	eGreaterEqual
)

type expr struct {
	kind        exprKind
	line        int // line reported in errors; may be 0 until parser.setLine
	depth       int // length of the left-nested chain of operators, calls and indexing
	left, right *expr
	list, keys  []*expr
	str         string
	num         float64
	variable    *variable
	function    *function
}

// constant reports whether e is a nil, boolean, number or string literal.
func (e *expr) constant() bool { return e.kind <= eString }

// multiValued reports whether e can yield any number of values.
func (e *expr) multiValued() bool { return e.kind == eCall || e.kind == eMethod || e.kind == eDots }

type variable struct {
	name     string
	owner    *function
	captured bool // referenced by a closure
	assigned bool // reassigned after its declaration
	register int  // set by the compiler
}

// shared reports whether v is boxed in a heap cell shared with closures. Variables that are never
// reassigned are captured by value instead.
func (v *variable) shared() bool { return v.captured && v.assigned }

type function struct {
	name     string // for debugging only
	line     int    // line of the definition; 0 for the main chunk
	endLine  int
	params   int // number of parameters, which are the first locals
	vararg   bool
	dots     bool      // the body uses the vararg expression "..."
	arg      *variable // the legacy "arg" table, filled if a vararg function does not use ...
	locals   []*variable
	upvalues []*variable // captured variables of enclosing functions
	body     []*stmt
}

type stmtKind uint8

const (
	sLocal         stmtKind = iota // variables = right
	sAssign                        // left = right
	sCall                          // the call left[0], as a statement
	sDo                            // do body end
	sWhile                         // while left[0] do body
	sRepeat                        // repeat body until left[0]
	sIf                            // if left[i] then blocks[i] ... else body
	sNumeric                       // for variables[0] = left... do body
	sGeneric                       // for variables in left do body
	sLocalFunction                 // local function: variables[0] = left[0]
	sReturn                        // return left
	sBreak
)

type stmt struct {
	kind        stmtKind
	line        int // line of the first token
	endLine     int // line reported for errors in a loop header or assignment
	variables   []*variable
	left, right []*expr
	body        []*stmt
	blocks      [][]*stmt
}
