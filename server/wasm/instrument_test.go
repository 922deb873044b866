package wasm

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Random modules produce the same results with and without instrumentation.
func TestInstrumentationPreservesResults(t *testing.T) {
	for seed := range uint64(100) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		file := g.module()
		instrumented := mustInstrument(t, file)
		for _, param := range []uint64{0, 1, 1 << 31} {
			want, wantMemory := execute(t, file, param)
			got, gotMemory := execute(t, instrumented, param)
			if got != want || !bytes.Equal(gotMemory, wantMemory) {
				t.Errorf("seed %d, f(%d): result %d with instrumentation, %d without; equal memory: %v",
					seed, param, got, want, bytes.Equal(gotMemory, wantMemory))
			}
		}
	}
}

func mustInstrument(t testing.TB, file []byte) []byte {
	t.Helper()
	all, err := sections(file)
	if err != nil {
		t.Fatal(err)
	}
	instrumented, err := instrument(file, all, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return instrumented
}

// execute calls the function f of a module, and returns its result and the memory.
func execute(t *testing.T, file []byte, param uint64) (uint64, []byte) {
	t.Helper()
	p := &Program{Module: &Module{}, runtime: interpreter(t)}
	defer p.Close()
	p.call.poll = func() error { return nil }
	if err := p.registerHostFuncs(t.Context()); err != nil {
		t.Fatal(err)
	}
	m, err := p.runtime.Instantiate(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	results, err := m.ExportedFunction("f").Call(t.Context(), param)
	if err != nil {
		t.Fatal(err)
	}
	memory, _ := m.Memory().Read(0, m.Memory().Size())
	return results[0], bytes.Clone(memory)
}

func interpreter(t testing.TB) wazero.Runtime {
	return wazero.NewRuntimeWithConfig(t.Context(), wazero.NewRuntimeConfigInterpreter())
}

// generator generates random functions that always terminate.
type generator struct {
	*rand.Rand
	function int // index of the function being generated
}

// Each generated function has one parameter, two scratch locals, and one counter local per loop nesting
// level.
const (
	generated = 4
	loops     = 3
	firstLoop = 3
)

func (g *generator) module() []byte {
	s := source{description: "{}", table: []uint32{localFunc(generated - 1), localFunc(generated - 2)}}
	for g.function = range generated {
		s.functions = append(s.functions, sourceFunction{params: "i", result: "l", locals: "il" + "iii",
			body: code(g.statements(0, 4), g.long(2))})
	}
	s.functions[0].export = "f"
	s.functions = append(s.functions, sourceFunction{params: "i", result: "li", // multi-value, with a conditional return
		body: code(opLocalGet, 0, opCall, int(localFunc(generated-1)), opLocalGet, 0, opLocalGet, 0, opIf, 0x40, i64(1), i32(2), opReturn, opEnd)})
	return s.file()
}

func (g *generator) statements(depth, n int) (b []byte) {
	for range 1 + g.IntN(n) {
		b = append(b, g.statement(depth)...)
	}
	return b
}

func (g *generator) statement(depth int) []byte {
	const (
		blockVoid = 0x40
		opElse    = 0x05
		localSet  = 0x21
		store64   = 0x37
	)
	if depth == loops {
		return code(g.long(2), localSet, 2)
	}
	switch g.IntN(9) {
	case 0:
		return code(g.int(2), localSet, 1)
	case 7:
		return code(g.int(1), opIf, blockVoid, g.long(1), opReturn, opEnd)
	case 1:
		return code(g.long(2), opGlobalSet, 0)
	case 2:
		return code(g.int(2), i32(0xfff8), 0x71, g.long(2), store64, 0, 0)
	case 3:
		return code(g.int(1), opIf, blockVoid, g.statements(depth+1, 3), opElse, g.statements(depth+1, 3), opEnd)
	case 4: // early exit through br_table
		return code(opBlock, blockVoid, opBlock, blockVoid, g.int(1), opBrTable, 1, 0, 1, opEnd, g.statements(depth+1, 2), opEnd)
	case 5:
		counter := firstLoop + depth
		return code(i32(1+g.IntN(6)), localSet, counter, opLoop, blockVoid, g.statements(depth+1, 3),
			opLocalGet, counter, i32(1), 0x6b, opLocalTee, counter, opBrIf, 0, opEnd)
	case 6:
		return code(i32(64), i32(g.IntN(200)), i32(g.IntN(50)), opMisc, 11, 0) // memory.fill
	}
	return code(g.long(3), localSet, 2)
}

// int generates an i32 expression.
func (g *generator) int(depth int) []byte {
	if depth > 0 {
		switch g.IntN(4) {
		case 0:
			return code(g.int(depth-1), g.int(depth-1), 0x6a+g.IntN(3)) // +, -, *
		case 1:
			return code(g.long(depth-1), g.long(depth-1), 0x51+g.IntN(9)) // comparisons
		case 2:
			return code(g.long(depth-1), 0xa7)
		}
	}
	if g.IntN(2) == 0 {
		return i32(int(int32(g.Uint32())))
	}
	return code(opLocalGet, g.IntN(2))
}

// long generates an i64 expression.
func (g *generator) long(depth int) []byte {
	if depth > 0 {
		switch g.IntN(7) {
		case 0:
			return code(g.long(depth-1), g.long(depth-1), 0x7c+g.IntN(3))
		case 1:
			return code(g.int(depth-1), 0xac+g.IntN(2))
		case 2:
			return code(g.int(depth-1), i32(0xfff8), 0x71, 0x29, 0, 0) // i64.load
		case 3:
			if g.function+1 < generated {
				next := g.function + 1 + g.IntN(generated-g.function-1)
				return code(g.int(depth-1), opCall, int(localFunc(next)))
			}
		case 5:
			if g.function < generated-1 {
				return code(g.int(depth-1), opCall, int(localFunc(generated)), drop)
			}
		case 4:
			if g.function < generated-2 { // indirect call; the table's functions cannot recurse
				return code(g.int(depth-1), i32(g.IntN(2)), opCallIndirect, len(hostFuncs())-1, 0)
			}
		}
	}
	if g.IntN(2) == 0 {
		return code(opGlobalGet, 0)
	}
	return code(opLocalGet, 2)
}

// Any module that wazero accepts is still valid after instrumentation.
func FuzzModule(f *testing.F) {
	for seed := range uint64(5) {
		f.Add((&generator{Rand: rand.New(rand.NewPCG(seed, 1))}).module())
	}
	f.Add(source{description: describeCommands("test", "t.it"), functions: []sourceFunction{{export: "t.it"}}}.file())
	valid := func(t *testing.T, file []byte) error {
		r := interpreter(t)
		defer r.Close(context.Background())
		_, err := r.CompileModule(context.Background(), file)
		return err
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		_, _ = Read(file)
		all, err := sections(file)
		if err != nil {
			return
		}
		instrumented, err := instrument(file, all, 1<<20)
		if err != nil || valid(t, file) != nil {
			return
		}
		if err := valid(t, instrumented); err != nil {
			t.Errorf("the instrumented module is invalid: %v", err)
		}
	})
}

// Arbitrary host function arguments never crash the server or break the next call.
func FuzzImports(f *testing.F) {
	src := source{functions: []sourceFunction{{export: "t.good", body: invoke("reply", '+', 0, 0)}}}
	names := []string{"t.good"}
	hostFns := hostFuncs()
	for _, fn := range hostFns[:len(hostFns)-1] {
		// The parameters come from the command's second argument, 8 bytes each.
		body := code(invoke("args", 0, pageSize), drop)
		for at, l := range fn.params {
			load := 0x28
			if l == 'l' {
				load = 0x29
			}
			body = append(body, code(i32(0), load, 0, 12+8*at)...)
		}
		body = append(body, code(opCall, int(imported(fn.name)))...)
		for range fn.results {
			body = append(body, drop)
		}
		names = append(names, "t."+fn.name)
		src.functions = append(src.functions, sourceFunction{export: "t." + fn.name, body: body})
	}
	src.description = describeCommands("fuzzed", names...)
	p := compile(f, src)
	f.Add(uint8(1), []byte("123456781234567812345678123456781234567812345678"))
	for i := range hostFns {
		f.Add(uint8(i), make([]byte, 48))
		f.Add(uint8(i), bytes.Repeat([]byte{8, 0, 0, 0, 0, 0, 0, 0}, 6))
		f.Add(uint8(i), bytes.Repeat([]byte{255}, 48))
	}
	f.Fuzz(func(t *testing.T, command uint8, params []byte) {
		host := &fakeHost{values: map[string]*value{}}
		out := resp.Writer{}
		_, _ = p.Run(int(command)%len(names), [][]byte{[]byte("t.fuzz"), params}, host, &out)
		if got := run(p, host, 0); got != "+\r\n" {
			t.Errorf("the next call replied %q", got)
		}
	})
}
