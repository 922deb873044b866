package wasm

import (
	"fmt"
	"slices"
	"strings"
)

// A minimal WebAssembly assembler, so that tests can build modules without a compiler.

// source describes a test module. It imports all host functions, in order.
type source struct {
	description string
	functions   []sourceFunction
	pages       uint32 // initial memory size; 0 means one page
	table       []uint32
	data        string // initial memory contents at address 0
}

type sourceFunction struct {
	export string // export name, or ""
	params string // one letter each: i for i32, l for i64
	result string
	locals string
	groups string // if set, raw local declarations that override locals
	body   []byte // without the final end opcode
}

// imported returns the index of a host function. localFunc returns the index of the module's nth
// function.
func imported(name string) uint32 {
	return uint32(slices.IndexFunc(hostFuncs(), func(f hostFunc) bool { return f.name == name }))
}

func localFunc(n int) uint32 { return uint32(len(hostFuncs())-1) + uint32(n) } // all imports but $poll

func (s source) file() []byte {
	var types, imports, funcs, exports, code []byte
	hostFns := hostFuncs()
	hostFns = hostFns[:len(hostFns)-1]
	signature := func(params, result string) {
		types = append(types, 0x60)
		for _, words := range []string{params, result} {
			types = append(types, byte(len(words)))
			types = append(types, valueTypes(words)...)
		}
	}
	for i, f := range hostFns {
		signature(f.params, f.results)
		imports = appendName(appendName(imports, hostModule), f.name)
		imports = appendU32(append(imports, kindFunction), uint32(i))
	}
	exports = append(appendName(exports, "memory"), kindMemory, 0)
	exported := 1
	for i, f := range s.functions {
		signature(f.params, f.result)
		funcs = appendU32(funcs, uint32(len(hostFns)+i))
		if f.export != "" {
			exports = appendU32(append(appendName(exports, f.export), kindFunction), localFunc(i))
			exported++
		}
		body := []byte{byte(len(f.locals))}
		for _, t := range valueTypes(f.locals) {
			body = append(body, 1, t)
		}
		if f.groups != "" {
			body = []byte(f.groups)
		}
		body = append(append(body, f.body...), opEnd)
		code = append(appendU32(code, uint32(len(body))), body...)
	}
	vector := func(n int, items []byte) []byte { return append(appendU32(nil, uint32(n)), items...) }
	out := []byte(preamble)
	out = appendSection(out, typeSection, vector(len(hostFns)+len(s.functions), types))
	out = appendSection(out, importSection, vector(len(hostFns), imports))
	out = appendSection(out, functionSection, vector(len(s.functions), funcs))
	if s.table != nil {
		out = appendSection(out, tableSection, appendU32([]byte{1, 0x70, 0}, uint32(len(s.table))))
	}
	out = appendSection(out, memorySection, appendU32([]byte{1, 0}, max(s.pages, 1)))
	out = appendSection(out, globalSection, []byte{1, 0x7e, 1, opI64Const, 0, opEnd}) // one i64 global
	out = appendSection(out, exportSection, vector(exported, exports))
	if s.table != nil {
		elements := appendU32([]byte{1, 0, opI32Const, 0, opEnd}, uint32(len(s.table)))
		for _, f := range s.table {
			elements = appendU32(elements, f)
		}
		out = appendSection(out, elementSection, elements)
	}
	out = appendSection(out, codeSection, vector(len(s.functions), code))
	if s.data != "" {
		out = appendSection(out, dataSection, appendName([]byte{1, 0, opI32Const, 0, opEnd}, s.data))
	}
	return appendSection(out, customSection, append(appendName(nil, descriptionSection), s.description...))
}

// code concatenates opcodes (ints) and encoded instructions (byte slices).
func code(parts ...any) (b []byte) {
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			b = append(b, byte(p))
		case []byte:
			b = append(b, p...)
		default:
			panic(fmt.Sprintf("unsupported code part %T", p))
		}
	}
	return b
}

// i32 and i64 encode an instruction that pushes a constant.
func i32(v int) []byte { return appendSigned([]byte{opI32Const}, int64(v)) }
func i64(v int) []byte { return appendSigned([]byte{opI64Const}, int64(v)) }

func appendSigned(b []byte, v int64) []byte {
	for ; v < -64 || v > 63; v >>= 7 {
		b = append(b, byte(v)|0x80)
	}
	return append(b, byte(v)&0x7f)
}

func invoke(name string, args ...int) (b []byte) {
	i := imported(name)
	for at, a := range args {
		if hostFuncs()[i].params[at] == 'l' {
			b = append(b, i64(a)...)
		} else {
			b = append(b, i32(a)...)
		}
	}
	return appendU32(append(b, opCall), i)
}

const drop, unreachable = 0x1a, 0x00

// describeCommands returns a module description with one type and the given write commands.
func describeCommands(module string, commands ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "{\"module\":%q,\"version\":3}\n{\"type\":\"testvalue\",\"version\":2}\n", module)
	for _, c := range commands {
		fmt.Fprintf(&b, "{\"name\":%q,\"arity\":-1,\"flags\":[\"WRITE\"]}\n", c)
	}
	return b.String()
}
