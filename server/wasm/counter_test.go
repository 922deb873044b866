package wasm

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Random modules give the same results with and without the counter.
func TestCounterChangesNoResult(t *testing.T) {
	for seed := range uint64(100) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		file := g.module()
		counted := count(t, file)
		for _, param := range []uint64{0, 1, 1 << 31} {
			want, wantMemory := execute(t, file, param)
			got, gotMemory := execute(t, counted, param)
			if got != want || !bytes.Equal(gotMemory, wantMemory) {
				t.Errorf("seed %d, f(%d): result %d with the counter, %d without; equal memory: %v",
					seed, param, got, want, bytes.Equal(gotMemory, wantMemory))
			}
		}
	}
}

func count(t testing.TB, file []byte) []byte {
	t.Helper()
	all, err := sections(file)
	if err != nil {
		t.Fatal(err)
	}
	counted, err := addCounter(file, all, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return counted
}

// execute calls the function f of a module, and returns its result and the memory.
func execute(t *testing.T, file []byte, param uint64) (uint64, []byte) {
	t.Helper()
	p := &Program{Module: &Module{}, runtime: interpreter(t)}
	defer p.Close()
	p.call.poll = func() error { return nil }
	if err := p.offer(t.Context()); err != nil {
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

// generator writes random functions that end.
type generator struct {
	*rand.Rand
	function int // that is written
}

// Functions have a parameter, and locals: two for numbers, and one for each loop around the place.
const (
	generated = 4
	loops     = 3
	firstLoop = 3
)

func (g *generator) module() []byte {
	s := source{description: "{}", table: []uint32{own(generated - 1), own(generated - 2)}}
	for g.function = range generated {
		s.functions = append(s.functions, sourceFunction{params: "i", result: "l", locals: "il" + "iii",
			body: code(g.statements(0, 4), g.long(2))})
	}
	s.functions[0].export = "f"
	s.functions = append(s.functions, sourceFunction{params: "i", result: "li", // returns early, or not
		body: code(opLocalGet, 0, opCall, int(own(generated-1)), opLocalGet, 0, opLocalGet, 0, opIf, 0x40, i64(1), i32(2), opReturn, opEnd)})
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
	case 4: // leaves the block early, by a table
		return code(opBlock, blockVoid, opBlock, blockVoid, g.int(1), opBrTable, 1, 0, 1, opEnd, g.statements(depth+1, 2), opEnd)
	case 5:
		counter := firstLoop + depth
		return code(i32(1+g.IntN(6)), localSet, counter, opLoop, blockVoid, g.statements(depth+1, 3),
			opLocalGet, counter, i32(1), 0x6b, opLocalTee, counter, opBrIf, 0, opEnd)
	case 6:
		return code(i32(64), i32(g.IntN(200)), i32(g.IntN(50)), opMore, 11, 0) // memory.fill
	}
	return code(g.long(3), localSet, 2)
}

// int leaves a number of 32 bits on the stack.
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

// long leaves a number of 64 bits on the stack.
func (g *generator) long(depth int) []byte {
	if depth > 0 {
		switch g.IntN(7) {
		case 0:
			return code(g.long(depth-1), g.long(depth-1), 0x7c+g.IntN(3))
		case 1:
			return code(g.int(depth-1), 0xac+g.IntN(2))
		case 2:
			return code(g.int(depth-1), i32(0xfff8), 0x71, 0x29, 0, 0) // from memory
		case 3:
			if g.function+1 < generated {
				next := g.function + 1 + g.IntN(generated-g.function-1)
				return code(g.int(depth-1), opCall, int(own(next)))
			}
		case 5:
			if g.function < generated-1 {
				return code(g.int(depth-1), opCall, int(own(generated)), drop)
			}
		case 4:
			if g.function < generated-2 { // by the table, whose functions call nothing that calls them
				return code(g.int(depth-1), i32(g.IntN(2)), opCallTable, len(functions())-1, 0)
			}
		}
	}
	if g.IntN(2) == 0 {
		return code(opGlobalGet, 0)
	}
	return code(opLocalGet, 2)
}

// What wazero takes, it takes with the counter, too.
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
		counted, err := addCounter(file, all, 1<<20)
		if err != nil || valid(t, file) != nil {
			return
		}
		if err := valid(t, counted); err != nil {
			t.Errorf("with a counter the module is not valid: %v", err)
		}
	})
}

// Whatever a module passes to the server, the call is answered, and so is the next one.
func FuzzImports(f *testing.F) {
	src := source{functions: []sourceFunction{{export: "t.good", body: invoke("reply", '+', 0, 0)}}}
	names := []string{"t.good"}
	offered := functions()
	for _, fn := range offered[:len(offered)-1] {
		// The parameters are in the second word of the command, eight bytes each.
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
	for i := range offered {
		f.Add(uint8(i), make([]byte, 48))
		f.Add(uint8(i), bytes.Repeat([]byte{8, 0, 0, 0, 0, 0, 0, 0}, 6))
		f.Add(uint8(i), bytes.Repeat([]byte{255}, 48))
	}
	f.Fuzz(func(t *testing.T, command uint8, params []byte) {
		host := &server{values: map[string]*value{}}
		out := resp.Writer{}
		_, _ = p.Run(int(command)%len(names), [][]byte{[]byte("t.fuzz"), params}, host, &out)
		if got := run(p, host, 0); got != "+\r\n" {
			t.Errorf("the next call answered %q", got)
		}
	})
}
