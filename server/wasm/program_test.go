package wasm

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
	"github.com/vedette-ha/vedette/server/script"
)

// server is a host with values in a map. GET gives its argument back, everything else an error.
type server struct {
	values map[string]*value
	logs   []string
	polls  int
	most   int // polls until a module is ended; 0: any number
}

var errTooLong = resp.Errorf("ERR it runs for too long")

func (s *server) Call(args [][]byte) ([]byte, bool) {
	if len(args) == 2 && string(args[0]) == "GET" {
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(args[1]), args[1]), false
	}
	return []byte("-ERR unknown command\r\n"), false
}
func (s *server) SetProtocol(int)               {}
func (s *server) Propagate(bool, bool)          {}
func (s *server) Allowed([][]byte) (bool, bool) { return true, true }
func (s *server) Log(_ int, text string)        { s.logs = append(s.logs, text) }
func (s *server) Fault(any, []byte)             {}
func (s *server) Now() int64                    { return 1234567 }
func (s *server) Open(key []byte, t script.Type) (script.Value, error) {
	if string(key) == "list" {
		return nil, resp.ErrWrongType
	}
	v := s.values[string(key)]
	if v == nil {
		v = &value{typ: t, fields: map[string]string{}}
		s.values[string(key)] = v
	}
	return v, nil
}

func (s *server) Poll() error {
	if s.polls++; s.most > 0 && s.polls >= s.most {
		return errTooLong
	}
	return nil
}

type value struct {
	typ    script.Type
	fields map[string]string
}

func (v *value) Version() int { return v.typ.Version }
func (v *value) Len() int     { return len(v.fields) }
func (v *value) Get(field []byte) ([]byte, bool) {
	data, there := v.fields[string(field)]
	return []byte(data), there
}
func (v *value) Put(field, data []byte) error {
	v.fields[string(field)] = string(data)
	return nil
}
func (v *value) Del(field []byte) (bool, error) {
	_, there := v.fields[string(field)]
	delete(v.fields, string(field))
	return there, nil
}
func (v *value) Scan(_ uint64, visit func(field, data []byte)) uint64 {
	for _, f := range slices.Sorted(maps.Keys(v.fields)) {
		visit([]byte(f), []byte(v.fields[f]))
	}
	return 0
}

func compile(t testing.TB, s source) *Program {
	t.Helper()
	p, err := Compile(t.Context(), s.file(), Options{Memory: 4 << 20, Interpreted: !MachineCode()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// run runs a command of a program, and returns what a client would read.
func run(p *Program, s *server, command int, args ...string) string {
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = []byte(a)
	}
	out := resp.Writer{}
	wait, err := p.Run(command, words, s, &out)
	switch {
	case err != nil:
		return "-" + err.Error()
	case wait != Replied:
		return fmt.Sprintf("waits for %d", wait)
	}
	return string(out.Buf)
}

// Each function that a module can call does what docs/modules.md says.
func TestImports(t *testing.T) {
	data := make([]byte, 80)
	for at, text := range map[int]string{0: "key", 8: "field", 16: "some data", 32: "\x03\x00\x00\x00GET\x01\x00\x00\x00x", 46: "list", 64: "hello"} {
		copy(data[at:], text)
	}
	open := invoke("open", 0, 3, 0)
	// answer replies with the bytes at 256, of the length that is on the stack.
	answer := code(0x21, 0, i32('$'), i32(256), opLocalGet, 0, opCall, int(imported("reply")))
	// long replies with the number that is on the stack, number with one of 32 bits.
	long := code(0x21, 1, i32(256), opLocalGet, 1, 0x37, 3, 0, invoke("reply", 'i', 256, 8))
	number := code(0xad, long)
	tests := []struct {
		name string
		body []byte
		want string
	}{
		{"args", code(invoke("args", 256, 100), answer), "$21\r\n\x04\x00\x00\x00t.it\x05\x00\x00\x00again\x00\x00\x00\x00\r\n"},
		{"args without room", code(invoke("args", 256, 20), number), ":21\r\n"},
		{"put", code(open, i32(8), i32(5), i32(16), i32(9), opCall, int(imported("put")), invoke("reply", '+', 8, 5)), "+field\r\n"},
		{"get", code(open, i32(8), i32(5), i32(256), i32(100), opCall, int(imported("get")), answer), "$9\r\nsome data\r\n"},
		{"get without room", code(open, i32(8), i32(5), i32(256), i32(4), opCall, int(imported("get")), number), ":9\r\n"},
		{"get of nothing", code(open, i32(8), i32(4), i32(256), i32(4), opCall, int(imported("get")), 0xac, long), ":-1\r\n"},
		{"size", code(open, opCall, int(imported("size")), number), ":1\r\n"},
		{"version", code(open, opCall, int(imported("version")), number), ":2\r\n"},
		{"scan", code(open, i64(0), i32(256), i32(100), opCall, int(imported("scan")), drop, invoke("reply", '$', 256, 26)),
			"$26\r\n\x16\x00\x00\x00\x05\x00\x00\x00field\x09\x00\x00\x00some data\r\n"},
		{"scan without room", code(open, i64(7), i32(256), i32(25), opCall, int(imported("scan")), long), ":7\r\n"},
		{"del", code(open, i32(8), i32(5), opCall, int(imported("del")), number), ":1\r\n"},
		{"del of nothing", code(open, i32(8), i32(5), opCall, int(imported("del")), number), ":0\r\n"},
		{"open of another type", code(invoke("open", 46, 4, 0), i32(8), i32(5), i32(16), i32(9), opCall, int(imported("put")),
			invoke("reply", '+', 8, 5)), "-" + resp.ErrWrongType.Error()},
		{"call", code(invoke("call", 32, 12, 256, 100), answer), "$7\r\n$1\r\nx\r\n\r\n"},
		{"call without room", code(invoke("call", 32, 12, 256, 1), drop, invoke("call", 0, 0, 256, 100), answer), "$7\r\n$1\r\nx\r\n\r\n"},
		{"call of words that are too long", code(invoke("call", 32, 11, 256, 100), answer),
			"-ERR module test: the words of a call are longer than it says"},
		{"now", code(invoke("now"), long), ":1234567\r\n"},
		{"random", code(invoke("random"), invoke("random"), 0x51, number), ":0\r\n"}, // are they equal?
		{"log", code(invoke("log", 2, 64, 5), invoke("reply", '_', 0, 0)), "$-1\r\n"},
		{"block", invoke("block", 50), "waits for 50"},
		{"block until a time that is past", invoke("block", -5), "waits for 1"},
		{"an array", code(invoke("reply", '*', 0, 2), invoke("reply", '%', 0, 1), invoke("reply", '$', 0, 3),
			invoke("reply", '*', 0, 0), invoke("reply", '-', 8, 5)), "*2\r\n*2\r\n$3\r\nkey\r\n*0\r\n-field\r\n"},
		{"an error", invoke("reply", '-', 8, 5), "-field"},
		{"no reply", nil, "-ERR the command ended without a complete reply"},
		{"half a reply", invoke("reply", '*', 0, 1), "-ERR the command ended without a complete reply"},
		{"two replies", code(invoke("reply", '_', 0, 0), invoke("reply", '_', 0, 0)), "-ERR module test: the command replied twice"},
		{"an unknown reply", invoke("reply", 'x', 0, 0), "-ERR module test: there is no reply of kind 120"},
		{"an unknown value", code(invoke("size", 0), drop), "-ERR module test: it has opened no value 0"},
		{"an unknown type", code(invoke("open", 0, 3, 1), drop), "-ERR module test: it has no type 1"},
		{"an address outside", invoke("log", 2, 65535, 2), "-ERR module test: 2 bytes at address 0xffff are outside of its memory"},
		{"an address at the end of all", invoke("log", 2, -1, 2), "-ERR module test: 2 bytes at address 0xffffffff are outside of its memory"},
	}
	src := source{data: string(data)}
	var names []string
	for i, test := range tests {
		names = append(names, fmt.Sprintf("t.c%d", i))
		src.functions = append(src.functions, sourceFunction{export: names[i], locals: "il", body: test.body})
	}
	src.description = describeCommands("test", names...)
	p, host := compile(t, src), &server{values: map[string]*value{}}
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := run(p, host, i, "t.it", "again", ""); got != test.want {
				t.Errorf("answer %q, want %q", got, test.want)
			}
		})
	}
	if want := []string{"module test: hello"}; !slices.Equal(host.logs, want) {
		t.Errorf("the log has %q, want %q", host.logs, want)
	}
}

// Whatever a module does wrong, the call fails and the next one is answered.
func TestCrashes(t *testing.T) {
	const blockVoid = 0x40
	tests := []struct {
		name, cause string
		body        []byte
	}{
		{"unreachable", "unreachable", code(unreachable)},
		{"a bad address", "out of bounds memory access", code(i32(-4), 0x28, 2, 0, drop)},
		{"division by zero", "integer divide by zero", code(i32(1), i32(0), 0x6d, drop)},
		{"endless recursion", "stack overflow", code(opCall, int(own(3)))},
		{"an endless loop", "it runs for too long", code(opLoop, blockVoid, opBr, 0, opEnd)},
		{"a flood of data", "it runs for too long", code(invoke("reply", '*', 0, 1<<20), opLoop, blockVoid, invoke("reply", '$', 0, pageSize), opBr, 0, opEnd)},
		{"no care for refusals", resp.ErrWrongType.Error(), code(opLoop, blockVoid, invoke("open", 0, 4, 0), drop, opBr, 0, opEnd)},
		{"a flood of memory", "unreachable", code(opLoop, blockVoid, i32(1), opMemoryGrow, 0, i32(-1), 0x47, opBrIf, 0, opEnd, unreachable)},
		{"a flood of replies", "a reply has too many arrays within arrays", code(opLoop, blockVoid, invoke("reply", '*', 0, 1), opBr, 0, opEnd)},
	}
	src := source{data: "list", functions: []sourceFunction{{export: "t.good", body: invoke("reply", '+', 0, 0)}}}
	names := []string{"t.good"}
	for i, test := range tests {
		names = append(names, fmt.Sprintf("t.c%d", i))
		body := test.body
		if test.name == "endless recursion" {
			body = code(opCall, int(own(i+1)))
		}
		src.functions = append(src.functions, sourceFunction{export: names[i+1], body: body})
	}
	src.description = describeCommands("bad", names...)
	p := compile(t, src)
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			host := &server{}
			if test.cause == errTooLong.Error()[len("ERR "):] {
				host.most = 3
			}
			if got, want := run(p, host, i+1), "-ERR module bad: "+test.cause; got != want {
				t.Errorf("answer %q, want %q", got, want)
			}
			if p.Crashes != uint64(i+1) {
				t.Errorf("%d crashes, want %d", p.Crashes, i+1)
			}
			if got := run(p, host, 0); got != "+\r\n" {
				t.Errorf("the next call answered %q", got)
			}
			if p.Memory() != pageSize {
				t.Errorf("the new instance has %d bytes of memory, want %d", p.Memory(), pageSize)
			}
		})
	}
}

// The instance after a crash can be made on another goroutine: a call that comes earlier waits, and a
// program that is closed meanwhile gives back what it has.
func TestRenewal(t *testing.T) {
	src := source{description: describeCommands("test", "t.bad", "t.good"), functions: []sourceFunction{
		{export: "t.bad", body: code(unreachable)}, {export: "t.good", body: invoke("reply", '+', 0, 0)}}}
	p := compile(t, src)
	for range 20 {
		if got := run(p, &server{}, 0); got != "-ERR module test: unreachable" {
			t.Fatalf("answer %q", got)
		}
		if !p.Crashed() {
			t.Fatal("there is an instance after a crash")
		}
		work := p.Renewal(t.Context())
		if !p.Renewing() || p.Crashed() {
			t.Error("nobody makes a new instance")
		}
		go work()
		if got := run(p, &server{}, 1); got != "+\r\n" || p.Renewing() {
			t.Fatalf("the next call answered %q", got)
		}
	}
	run(p, &server{}, 0)
	work := p.Renewal(t.Context())
	p.Close()
	work()
	if got := run(p, &server{}, 1); !strings.HasPrefix(got, "-ERR module test: ") {
		t.Errorf("a closed program answered %q", got)
	}
}

// A panic of the server in a call of a module is no crash of the module: it goes on.
func TestPanicOfTheServerGoesOn(t *testing.T) {
	p := compile(t, source{description: describeCommands("test", "t.open"),
		functions: []sourceFunction{{export: "t.open", body: code(invoke("open", 0, 0, 0), drop)}}})
	defer func() {
		if r := fmt.Sprint(recover()); !strings.Contains(r, "in a call of module test") || !strings.Contains(r, "program_test.go") {
			t.Errorf("panic %s", r)
		}
	}()
	run(p, &server{}, 0) // it has no map
	t.Error("no panic")
}

// What cannot be a module is refused with a word about what is wrong.
func TestCompileRefuses(t *testing.T) {
	good := source{description: describeCommands("test", "t.it"), functions: []sourceFunction{{export: "t.it", body: code(unreachable)}}}
	changed := func(change func(*source)) []byte {
		s := good
		change(&s)
		return s.file()
	}
	tests := []struct {
		name, want string
		file       []byte
	}{
		{"nothing", "this is no WebAssembly module, at byte 0", nil},
		{"another version", "this is no WebAssembly module of version 1, at byte 4", []byte("\x00asm\x02\x00\x00\x00")},
		{"half a file", "the file ends too early", good.file()[:100]},
		{"no description", `the section "vedette" is missing, which describes the module's commands: see vedette module pack`, []byte(preamble)},
		{"no command", "the description has no command", changed(func(s *source) { s.description = describeCommands("test") })},
		{"a bad line", "line 3 of the description: invalid character 'x' looking for beginning of value",
			changed(func(s *source) { s.description = describeCommands("test") + "x" })},
		{"a bad type", "line 1 of the description: a type's name has 9 letters, digits, '-' and '_'",
			changed(func(s *source) { s.description = `{"type":"short"}` })},
		{"a command without a function", `the module exports no function "t.other" for the command t.other`,
			changed(func(s *source) { s.description = describeCommands("test", "t.other") })},
		{"a function with a result", `the function "t.it" must have no parameters and no result`,
			changed(func(s *source) { s.functions = []sourceFunction{{export: "t.it", result: "i", body: i32(1)}} })},
		{"four billion variables", "there are too many local variables", changed(func(s *source) {
			s.functions = []sourceFunction{{export: "t.it", groups: "\x01\xff\xff\xff\xff\x0f\x7f"}}
		})},
		{"data of four gigabytes", "more is announced than the file has", appendSection(good.file(), dataSection, []byte("\x01\x01\xff\xff\xff\xff\x0f"))},
		{"too much memory", "the module wants more memory than module-max-memory", changed(func(s *source) { s.pages = 65 })},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := Compile(t.Context(), test.file, Options{Memory: 4 << 20, Interpreted: true})
			if err == nil {
				p.Close()
				t.Fatal("it was compiled")
			}
			if !strings.HasPrefix(err.Error(), test.want) {
				t.Errorf("error %q, want %q", err, test.want)
			}
		})
	}
}

// A module with another description is the same otherwise, and has one description.
func TestPack(t *testing.T) {
	s := source{description: describeCommands("old", "t.it"), functions: []sourceFunction{{export: "t.it", body: invoke("reply", '_', 0, 0)}}}
	file, err := Pack(s.file(), []byte(describeCommands("new", "t.it")))
	if err != nil {
		t.Fatal(err)
	}
	m, err := Read(file)
	if err != nil || m.Name != "new" || len(m.Commands) != 1 || m.Version != 3 {
		t.Errorf("read %+v, %v", m, err)
	}
	s.description = describeCommands("new", "t.it")
	if string(file) != string(s.file()) {
		t.Error("more than the description has changed")
	}
	if _, err := Pack(file, []byte("{}")); err == nil {
		t.Error("a description without a module was accepted")
	}
}

// A module for Redis is refused with what the server has instead.
func TestNativeModules(t *testing.T) {
	elf := []byte("\x7fELF...json.set\x00JSON.GETJSON.GETX\x00 in /usr/lib.so.6 \x00BF.NOTHING")
	err := Native(elf, []string{"GET", "JSON.SET", "JSON.GET", "JSON.DEL", "BF.ADD"})
	if err == nil || !strings.HasSuffix(err.Error(), "has commands of this module itself: JSON.* (2)") {
		t.Errorf("error %v", err)
	}
	if err := Native([]byte(preamble), nil); err != nil {
		t.Errorf("a WebAssembly module is taken for another: %v", err)
	}
}

// What it costs to call a module, and what it costs a module to call the server: the time of both is
// that of a hundred calls in one command, divided.
func BenchmarkCalls(b *testing.B) {
	const times = 100
	null := invoke("reply", '_', 0, 0)
	open := code(invoke("open", 0, 1, 0), 0x21, 0)
	for _, bc := range []struct {
		name string
		body []byte
	}{
		{"command", null},
		{"now", code(slices.Repeat(code(invoke("now"), drop), times), null)},
		{"get", code(open, slices.Repeat(code(opLocalGet, 0, i32(0), i32(1), i32(64), i32(8), opCall, int(imported("get")), drop), times), null)},
		{"call", code(slices.Repeat(code(invoke("call", 8, 12, 64, 64), drop), times), null)},
	} {
		b.Run(bc.name, func(b *testing.B) {
			p := compile(b, source{description: describeCommands("test", "t.it"), data: "field   \x03\x00\x00\x00GET\x01\x00\x00\x00x",
				functions: []sourceFunction{{export: "t.it", locals: "i", body: bc.body}}})
			host, args, out := &server{values: map[string]*value{"f": {fields: map[string]string{"f": "data"}}}}, [][]byte{[]byte("t.it")}, resp.Writer{}
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			b.ReportAllocs()
			before := growth.ThreadTime()
			for b.Loop() {
				out.Buf = out.Buf[:0]
				if _, err := p.Run(0, args, host, &out); err != nil {
					b.Fatal(err)
				}
			}
			took := float64(growth.ThreadTime()-before) / float64(b.N)
			b.ReportMetric(took, "cpu-ns/op")
			if bc.name != "command" {
				b.ReportMetric(took/times, "cpu-ns/call")
			}
		})
	}
}

// Filling and copying count by their length: the server is called in the middle, though there is no loop.
func TestBulkWorkIsCounted(t *testing.T) {
	const memoryCopy, memoryFill, pages = 10, 11, 16
	for name, op := range map[string][]byte{"fill": {opMore, memoryFill, 0}, "copy": {opMore, memoryCopy, 0, 0}} {
		once := code(i32(1), i32(0), i32(pages*pageSize-1), op)
		p := compile(t, source{description: describeCommands("bulk", "t.bulk"), pages: pages,
			functions: []sourceFunction{{export: "t.bulk", body: slices.Repeat(once, 5000)}}})
		if got, want := run(p, &server{most: 3}, 0), "-ERR module bulk: it runs for too long"; got != want {
			t.Errorf("%s: answer %q, want %q", name, got, want)
		}
	}
}
