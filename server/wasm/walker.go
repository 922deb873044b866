package wasm

import "fmt"

// walker copies instructions, remapping function indexes and injecting fuel checks.
//
// https://webassembly.github.io/spec/core/binary/instructions.html
type walker struct {
	*instrumenter
	r     *reader
	head  []byte // local declarations, plus the prologue of a non-leaf function
	out   []byte
	calls bool // the function contains a call
}

// Opcodes that have immediates or need special handling.
const (
	opBlock        = 0x02
	opLoop         = 0x03
	opIf           = 0x04
	opEnd          = 0x0b
	opReturn       = 0x0f
	opBr           = 0x0c
	opBrIf         = 0x0d
	opBrTable      = 0x0e
	opCall         = 0x10
	opCallIndirect = 0x11
	opSelectTyped  = 0x1c
	opLocalGet     = 0x20
	opLocalTee     = 0x22
	opGlobalGet    = 0x23
	opGlobalSet    = 0x24
	opTableGet     = 0x25
	opTableSet     = 0x26
	opFirstMemory  = 0x28 // loads and stores
	opLastMemory   = 0x3e
	opMemorySize   = 0x3f
	opMemoryGrow   = 0x40
	opI32Const     = 0x41
	opI64Const     = 0x42
	opF32Const     = 0x43
	opF64Const     = 0x44
	opLastPlain    = 0xc4
	opRefNull      = 0xd0
	opRefIsNull    = 0xd1
	opRefFunc      = 0xd2
	opMisc         = 0xfc // prefix, followed by a sub-opcode
	opVector       = 0xfd // SIMD prefix, followed by a sub-opcode
)

// function rewrites a function body into head and out. block is the block type for its results.
func (w *walker) function(block []byte) {
	w.head, w.out, w.calls = w.head[:0], w.out[:0], false
	groups, before := w.r.count(), w.locals
	for range groups {
		w.locals += uint64(w.r.u32())
		w.r.byte()
		if w.locals-before > maxLocals || w.locals > maxTotalLocals {
			w.r.fail("there are too many local variables")
			return
		}
	}
	w.head = append(w.head, w.r.data[:w.r.pos]...)
	w.expression()
	if w.r.err == nil && w.r.left() > 0 {
		w.r.fail("trailing bytes after a function body")
	}
	// A function without calls cannot recurse, so it needs no fuel check or depth tracking on entry.
	if w.calls {
		w.head = append(append(append(w.head, w.fuelCheck...), w.enter...), block...)
		w.out = append(w.out, w.leave...)
	}
}

// expression copies instructions through the matching end opcode.
func (w *walker) expression() {
	for depth := 1; depth > 0 && w.r.err == nil; {
		at := w.r.pos
		op := w.r.byte()
		switch op {
		case opBlock, opLoop, opIf:
			depth++
		case opEnd:
			depth--
		}
		w.operands(op)
		switch op {
		case opCall, opRefFunc: // already emitted by operands
		case opReturn:
			w.out = appendU32(append(w.out, opBr), uint32(depth-1))
		default:
			w.out = append(w.out, w.r.data[at:w.r.pos]...)
		}
		if op == opLoop {
			w.out = append(w.out, w.fuelCheck...)
		}
	}
}

// operands skips an instruction's immediates. It emits call and ref.func itself, with remapped indexes.
func (w *walker) operands(op byte) {
	r := w.r
	switch {
	case op == opBlock, op == opLoop, op == opIf:
		r.skipSigned(5)
	case op == opCall, op == opRefFunc:
		w.calls = w.calls || op == opCall
		w.out = appendU32(append(w.out, op), w.remapFunc(r.u32()))
	case op == opCallIndirect:
		w.calls = true
		r.u32()
		r.u32()
	case op == opGlobalGet, op == opGlobalSet:
		if r.u32() >= w.globals {
			r.fail("an unknown global variable is used")
		}
	case op == opBr, op == opBrIf, opLocalGet <= op && op <= opLocalTee, op == opTableGet, op == opTableSet:
		r.u32()
	case op == opBrTable:
		for range r.count() + 1 {
			r.u32()
		}
	case op == opSelectTyped:
		r.bytes(r.count())
	case opFirstMemory <= op && op <= opLastMemory:
		r.u32()
		r.u32()
	case op == opMemorySize, op == opMemoryGrow, op == opRefNull:
		r.byte()
	case op == opI32Const:
		r.skipSigned(5)
	case op == opI64Const:
		r.skipSigned(10)
	case op == opF32Const:
		r.bytes(4)
	case op == opF64Const:
		r.bytes(8)
	case op == opMisc:
		w.misc()
	case op == opVector:
		w.vector()
	case op <= 0x01, op == 0x05, op == opEnd, op == opReturn, op == 0x1a, op == 0x1b, opMemoryGrow < op && op <= opLastPlain, op == opRefIsNull:
	default:
		w.unknown(uint32(op))
	}
}

func (w *walker) unknown(op uint32) {
	if w.r.err == nil {
		w.r.fail(fmt.Sprintf("unknown instruction %#x: only WebAssembly 2.0 is supported", op))
	}
}

// misc skips the immediates of a 0xfc instruction (conversions, bulk memory and table operations), and
// emits a fuel check for bulk operations.
func (w *walker) misc() {
	const (
		lastConversion = 7
		memoryInit     = 8
		dataDrop       = 9
		memoryCopy     = 10
		memoryFill     = 11
		tableInit      = 12
		elemDrop       = 13
		tableCopy      = 14
		tableFill      = 17
	)
	switch op := w.r.u32(); {
	case op <= lastConversion:
	case op == memoryInit, op == memoryCopy, op == tableInit, op == tableCopy:
		w.r.u32()
		w.r.u32()
		w.out = append(w.out, w.bulkFuelCheck...)
	case op == memoryFill, op == tableFill:
		w.r.u32()
		w.out = append(w.out, w.bulkFuelCheck...)
	case op == dataDrop, op == elemDrop, tableCopy < op && op < tableFill:
		w.r.u32()
	default:
		w.unknown(op)
	}
}

// vector skips the immediates of a SIMD instruction.
func (w *walker) vector() {
	const (
		lastMemory = 11
		constant   = 12
		shuffle    = 13
		firstLane  = 21
		lastLane   = 34
		firstLoad  = 84 // single-lane loads and stores
		lastLoad   = 91
		loadZero32 = 92
		loadZero64 = 93
		lastOp     = 255
	)
	memory := func() { w.r.u32(); w.r.u32() }
	switch op := w.r.u32(); {
	case op <= lastMemory, op == loadZero32, op == loadZero64:
		memory()
	case op == constant, op == shuffle:
		w.r.bytes(16)
	case firstLane <= op && op <= lastLane:
		w.r.byte()
	case firstLoad <= op && op <= lastLoad:
		memory()
		w.r.byte()
	case op > lastOp:
		w.unknown(op)
	}
}

// number copies an unsigned LEB128 integer.
func (w *walker) number() { w.out = appendU32(w.out, w.r.u32()) }

// copy copies n bytes.
func (w *walker) copy(n int) { w.out = append(w.out, w.r.bytes(n)...) }
