package wasm

import "fmt"

// walker copies instructions, with the new numbers of functions, and adds the counter.
//
// https://webassembly.github.io/spec/core/binary/instructions.html
type walker struct {
	*counter
	r     *reader
	head  []byte // the size of a function's locals, and the counter if it calls others
	out   []byte
	calls bool // an instruction calls a function
}

// The instructions that need a look.
const (
	opBlock       = 0x02
	opLoop        = 0x03
	opIf          = 0x04
	opEnd         = 0x0b
	opReturn      = 0x0f
	opBr          = 0x0c
	opBrIf        = 0x0d
	opBrTable     = 0x0e
	opCall        = 0x10
	opCallTable   = 0x11
	opSelectTyped = 0x1c
	opLocalGet    = 0x20
	opLocalTee    = 0x22
	opGlobalGet   = 0x23
	opGlobalSet   = 0x24
	opTableGet    = 0x25
	opTableSet    = 0x26
	opFirstMemory = 0x28 // loads and stores
	opLastMemory  = 0x3e
	opMemorySize  = 0x3f
	opMemoryGrow  = 0x40
	opI32Const    = 0x41
	opI64Const    = 0x42
	opF32Const    = 0x43
	opF64Const    = 0x44
	opLastPlain   = 0xc4
	opRefNull     = 0xd0
	opRefIsNull   = 0xd1
	opRefFunc     = 0xd2
	opMore        = 0xfc // a second number says which
	opVector      = 0xfd // likewise
)

// function copies the body of a function into head and out. block is the type of one with its results.
func (w *walker) function(block []byte) {
	w.head, w.out, w.calls = w.head[:0], w.out[:0], false
	groups, before := w.r.count(), w.locals
	for range groups {
		w.locals += uint64(w.r.u32())
		w.r.byte()
		if w.locals-before > localsMost || w.locals > allLocalsMost {
			w.r.fail("there are too many local variables")
			return
		}
	}
	w.head = append(w.head, w.r.data[:w.r.at]...)
	w.expression()
	if w.r.err == nil && w.r.left() > 0 {
		w.r.fail("a function goes on behind its end")
	}
	if w.calls { // a recursion has to be counted; whatever else is called comes back
		w.head = append(append(append(w.head, w.sequence...), w.enter...), block...)
		w.out = append(w.out, w.leave...)
	}
}

// expression copies instructions up to the end that belongs to them.
func (w *walker) expression() {
	for depth := 1; depth > 0 && w.r.err == nil; {
		at := w.r.at
		op := w.r.byte()
		switch op {
		case opBlock, opLoop, opIf:
			depth++
		case opEnd:
			depth--
		}
		w.operands(op)
		switch op {
		case opCall, opRefFunc: // written already
		case opReturn:
			w.out = appendU32(append(w.out, opBr), uint32(depth-1))
		default:
			w.out = append(w.out, w.r.data[at:w.r.at]...)
		}
		if op == opLoop {
			w.out = append(w.out, w.sequence...)
		}
	}
}

// operands passes over what follows an instruction. Those of functions it writes itself.
func (w *walker) operands(op byte) {
	r := w.r
	switch {
	case op == opBlock, op == opLoop, op == opIf:
		r.signed(5)
	case op == opCall, op == opRefFunc:
		w.calls = w.calls || op == opCall
		w.out = appendU32(append(w.out, op), w.shifted(r.u32()))
	case op == opCallTable:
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
		r.signed(5)
	case op == opI64Const:
		r.signed(10)
	case op == opF32Const:
		r.bytes(4)
	case op == opF64Const:
		r.bytes(8)
	case op == opMore:
		w.more()
	case op == opVector:
		w.vector()
	case op <= 0x01, op == 0x05, op == opEnd, op == opReturn, op == 0x1a, op == 0x1b, opMemoryGrow < op && op <= opLastPlain, op == opRefIsNull:
	default:
		w.unknown(uint32(op))
	}
}

func (w *walker) unknown(op uint32) {
	if w.r.err == nil {
		w.r.fail(fmt.Sprintf("unknown instruction %#x: version 2 of WebAssembly is understood", op))
	}
}

// more passes over the operands of conversions, and of work on tables and on parts of the memory. Such
// work is counted.
func (w *walker) more() {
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
		w.out = append(w.out, w.bulk...)
	case op == memoryFill, op == tableFill:
		w.r.u32()
		w.out = append(w.out, w.bulk...)
	case op == dataDrop, op == elemDrop, tableCopy < op && op < tableFill:
		w.r.u32()
	default:
		w.unknown(op)
	}
}

// vector passes over the operands of instructions on 128 bits.
func (w *walker) vector() {
	const (
		lastMemory  = 11
		constant    = 12
		shuffle     = 13
		firstLane   = 21
		lastLane    = 34
		firstLoad   = 84 // of one lane, or a store
		lastLoad    = 91
		loadZero32  = 92
		loadZero64  = 93
		lastOfThese = 255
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
	case op > lastOfThese:
		w.unknown(op)
	}
}

// number copies a number.
func (w *walker) number() { w.out = appendU32(w.out, w.r.u32()) }

// copy copies n bytes.
func (w *walker) copy(n int) { w.out = append(w.out, w.r.bytes(n)...) }
