package lua

// An instr is a VM instruction: the opcode in the low byte, an 8-bit operand d, and the 16-bit operands
// a, b and c. Registers and constants are encoded as byte offsets, so they can be added directly to a
// pointer. Some opcodes read b and c as one 32-bit operand, "wide". A conditional instruction is
// followed by a word with the jump distance.
type instr uint64

func (i instr) op() opcode { return opcode(i) }
func (i instr) d() int     { return int(uint8(i >> 8)) }
func (i instr) a() uintptr { return uintptr(uint16(i >> 16)) }
func (i instr) b() uintptr { return uintptr(uint16(i >> 32)) }
func (i instr) c() uintptr { return uintptr(i >> 48) }
func (i instr) wide() int  { return int(int32(i >> 32)) }

type opcode uint8

// R is a register, K a constant, U an upvalue. "multRet" means all values up to thread.top.
const (
	opMove          opcode = iota // R[a] = R[b]
	opConstant                    // R[a] = K[wide]
	opSimple                      // R[a] = K[wide], where the constant is nil, a boolean or a number
	opNils                        // d+1 registers from a = nil
	opGetGlobal                   // R[a] = globals[K[wide]]
	opSetGlobal                   // globals[K[wide]] = R[a]
	opGetField                    // R[a] = R[b][K[c]], where K[c] is a string
	opSetField                    // R[a][K[b]] = R[c], where K[b] is a string
	opGetIndex                    // R[a] = R[b][R[c]]
	opSetIndex                    // R[a][R[b]] = R[c]
	opMethod                      // R[a], R[a+1] = R[b][K[c]], R[b]
	opAdd                         // R[a] = R[b] + R[c]
	opSubtract                    //
	opMultiply                    //
	opDivide                      //
	opModulo                      //
	opPower                       //
	opAddK                        // R[a] = R[b] + K[c], where K[c] is a number
	opSubtractK                   //
	opMultiplyK                   //
	opDivideK                     //
	opModuloK                     //
	opPowerK                      //
	opNegate                      // R[a] = -R[b]
	opNot                         // R[a] = not R[b]
	opLength                      // R[a] = #R[b]
	opConcat                      // R[a] = R[b] .. up to R[c]
	opJump                        // pc += wide
	opLoop                        // pc += wide, backward; counts a step for the hook
	opTest                        // if truth of R[a] is d, jump
	opEqual                       // if (R[a] == R[b]) is d, jump
	opEqualK                      // if (R[a] == K[b]) is d, jump
	opLess                        // if (R[a] < R[b]) is d, jump
	opLessEqual                   // if (R[a] <= R[b]) is d, jump
	opLessK                       // if (R[a] < K[b]) is d, jump; K is a number
	opLessEqualK                  //
	opGreaterK                    //
	opGreaterEqualK               //
	opCall                        // R[a]... = R[a](b values); d-1 results, multRet if d is 0
	opTailCall                    // return R[a](b values)
	opReturn                      // return b values from R[a]
	opForPrepare                  // loop over R[a], R[a+1], R[a+2]: jump to its opForLoop
	opForLoop                     // step; unless done, R[a+3] = R[a] and jump back
	opTForLoop                    // R[a+3]... = R[a](R[a+1], R[a+2]), d values; unless nil, jump back
	opTable                       // R[a] = {}, with array size b and hash size c
	opAppend                      // R[a][wide]... = d values from R[a+1], multRet if d is 0
	opClosure                     // R[a] = a closure of the nested function with index wide
	opVararg                      // R[a]... = d-1 varargs, multRet if d is 0
	opArg                         // R[a] = {..., n = vararg count}
	opGetUpvalue                  // R[a] = U[b]
	opGetShared                   // R[a] = cell U[b]
	opSetShared                   // cell U[b] = R[a]
	opNewCell                     // R[a] = a cell with R[a] in it
	opGetCell                     // R[a] = cell R[b]
	opSetCell                     // cell R[a] = R[b]
)

const instrBytes = 8

// multRet, as operand b of opCall, opTailCall or opReturn, means all values up to thread.top, like
// LUA_MULTRET.
const multRet = 0xffff

// A proto is a function prototype: the compiled code that its closures share.
type proto struct {
	name      string // chunk name passed to Load
	line      int    // line of the definition; 0 for the main chunk
	code      []instr
	lines     []int32 // source line of each instruction
	constants []Value
	hashes    []uint32 // precomputed hashes of string constants
	protos    []*proto
	upvalues  []upvalue
	operands  []operand
	params    int
	registers int
	vararg    bool
	bytes     int // approximate memory size, including nested protos
	mark      uint32
}

// An upvalue describes where a new closure finds a captured variable.
type upvalue struct {
	register bool // index is a register of the enclosing function, not one of its upvalues
	self     bool // a local function's reference to itself
	index    int
}

// An operand is debug information that names a value in error messages, such as "global 'x'".
type operand struct {
	at   int32 // index of the instruction
	nth  int8  // 0 for the indexed, called or left operand; 1 for the right
	kind string
	name string
}
