package script

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

// fakeHost returns canned replies: GET echoes its argument, and unknown commands fail.
type fakeHost struct {
	OwnHost
	resp3, noPropagation bool
	calls, logs          []string
	stop                 time.Time // deadline for scripts; zero means none
}

func (s *fakeHost) Call(args [][]byte) ([]byte, bool) {
	var words []string
	for _, a := range args {
		words = append(words, string(a))
	}
	s.calls = append(s.calls, strings.Join(words, " "))
	w := resp.Writer{RESP3: s.resp3}
	switch words[0] {
	case "GET":
		w.Bulk(args[1])
	case "MAP":
		w.Map(1)
		w.BulkString("k")
		w.Double(1.5)
	case "NONE":
		w.Null()
	case "ATTR":
		w.Buf = append(w.Buf, "|1\r\n+about\r\n:1\r\n*2\r\n#t\r\n(123\r\n"...)
	default:
		w.Error("ERR failed")
	}
	return w.Buf, false
}

func (s *fakeHost) SetProtocol(version int)                { s.resp3 = version == 3 }
func (s *fakeHost) Propagate(file, replicas bool)          { s.noPropagation = !file && !replicas }
func (s *fakeHost) Allowed([][]byte) (allowed, known bool) { return true, true }
func (s *fakeHost) Log(_ int, text string)                 { s.logs = append(s.logs, text) }

func (s *fakeHost) Fault(cause any, _ []byte) { s.logs = append(s.logs, fmt.Sprint(cause)) }

var errEnd = resp.NewError("ERR ended")

func (s *fakeHost) Poll() error {
	if !s.stop.IsZero() && time.Now().After(s.stop) {
		return errEnd
	}
	return nil
}

func (e *Engine) eval(t testing.TB, source string, args ...string) string {
	t.Helper()
	sc, err := e.Compile([]byte(source), false)
	if err != nil {
		return "-" + err.Error()
	}
	var words [][]byte
	for _, a := range args {
		words = append(words, []byte(a))
	}
	var w resp.Writer
	if failed := e.Eval(sc, nil, words, &w); failed != nil {
		return "-" + failed.Text
	}
	return strings.ReplaceAll(strings.TrimSuffix(string(w.Buf), "\r\n"), "\r\n", " ")
}

func TestEval(t *testing.T) {
	e := &Engine{Host: new(fakeHost), Version: "7.2.4"}
	for _, c := range [][2]string{
		{"return 1", ":1"},
		{"return redis.call('GET', 1.5)", "$3 1.5"},
		{"return {1, 2.9, 'a', true, false, nil, 3}", "*5 :1 :2 $1 a :1 $-1"},
		{"redis.setresp(3) return redis.call('MAP').map.k.double * 2", ":3"},
		{"redis.setresp(3) return type(redis.call('NONE'))", "$3 nil"},
		{"return type(redis.call('NONE'))", "$7 boolean"},
		{"redis.setresp(3) local r = redis.call('ATTR') return {r[1], r[2]}", "*2 :1 $3 123"},
		{"return redis.pcall('FAIL')", "-ERR failed"},
		{"return redis.REDIS_VERSION_NUM", ":459268"},
		{"\nreturn nosuch", "-ERR user_script:2: Script attempted to access nonexistent global variable 'nosuch' script: " +
			SHA([]byte("\nreturn nosuch")) + ", on @user_script:2."},
		{"#!lua flags=nosuch\nreturn 1", "-ERR Unexpected flag in script shebang: nosuch"},
		{"#!lua flags=\"no-writes,allow-oom\" 'flags='\nreturn 1", ":1"},
		{"#!lua flags=\"no-writes\nreturn 1", "-ERR Invalid engine in script shebang"},
	} {
		if got := e.eval(t, c[0]); got != c[1] {
			t.Errorf("%s\n got %s\nwant %s", c[0], got, c[1])
		}
	}
}

// A script cannot leave state behind for the next one.
func TestScriptsAreIsolated(t *testing.T) {
	e := &Engine{Host: new(fakeHost)}
	for _, attempt := range []string{
		"x = 1", "_G.x = 1", "rawset(_G, 'x', 1)", "string.x = 1", "redis.x = 1", "getmetatable('').x = 1",
		"getmetatable(_G).__index = function() return 1 end", "setmetatable(_G, nil)", "setmetatable(string, {})",
		"setmetatable(redis, {__index = function() return 1 end})", "table.insert(cjson, 1)", "KEYS.x = 1 error('no harm')",
		"cjson.encode_keep_buffer(false) error('no harm')", "coroutine.wrap(function() x = 1 end)()",
		"cjson.encode_max_depth(1) error('no harm')", "loadstring('x = 1')()", "pcall(function() string.format = nil end) error('no harm')",
	} {
		if got := e.eval(t, attempt); !strings.HasPrefix(got, "-") {
			t.Errorf("%s returned %s, want an error", attempt, got)
		}
	}
	if got := e.eval(t, "return cjson.encode_max_depth()"); got != ":1000" {
		t.Errorf("cjson.encode_max_depth() is %s", got)
	}
	if got := e.eval(t, "return {rawget(_G, 'x') or 0, string.x or 0, redis.x or 0, KEYS.x or 0, string.format('%d', 1), ('').x or 0}"); got != "*6 :0 :0 :0 :0 $1 1 :0" {
		t.Errorf("state leaked: %s", got)
	}
}

// Scripts cached by EVAL are evicted; those from SCRIPT LOAD are not.
func TestCacheIsBounded(t *testing.T) {
	e := &Engine{Host: new(fakeHost)}
	kept, err := e.Compile([]byte("return 'kept'"), true)
	if err != nil {
		t.Fatal(err)
	}
	first := e.Find([]byte("return 0"))
	for i := range maxEvalScripts + 10 {
		e.eval(t, "return "+strings.Repeat(" ", i)+"0")
		if i == 0 {
			first = e.Find([]byte("return 0"))
		}
	}
	if e.FindSHA([]byte(kept.SHA)) != kept || first == nil || e.FindSHA([]byte(first.SHA)) != nil {
		t.Error("the wrong scripts were evicted")
	}
	if n := e.Memory().Scripts; n != maxEvalScripts+1 {
		t.Errorf("%d scripts are cached", n)
	}
	e.Flush()
	if m := e.Memory(); m.Scripts != 0 || m.ScriptBytes != 0 || e.FindSHA([]byte(kept.SHA)) != nil {
		t.Errorf("after Flush: %+v", m)
	}
}

func library(name string, functions ...string) []byte {
	code := "#!lua name=" + name + "\nlocal n = 0\n"
	for _, f := range functions {
		code += "redis.register_function('" + f + "', function() n = n + 1 return n end)\n"
	}
	return []byte(code)
}

// A failed load or restore leaves all libraries unchanged, including their functions' state.
func TestLibraries(t *testing.T) {
	e := &Engine{Host: new(fakeHost)}
	load := func(code []byte, replace bool, want string) {
		t.Helper()
		_, err := e.Load(code, replace, LoadTime())
		if got := ""; err != nil && err.Error() != want || err == nil && want != got {
			t.Errorf("Load: %v, want %q", err, want)
		}
	}
	count := func(want string) {
		t.Helper()
		var w resp.Writer
		if failed := e.Call(e.Function([]byte("F")), nil, nil, &w); failed != nil || string(w.Buf) != want {
			t.Errorf("f returns %q, %v; want %q", w.Buf, failed, want)
		}
	}
	load(library("a", "f", "g"), false, "")
	count(":1\r\n")
	load(library("a", "f"), false, "ERR Library 'a' already exists")
	load(library("b", "f"), false, "ERR Function f already exists")
	load(library("b", "h"), false, "")
	load(library("a", "f", "h"), true, "ERR Function h already exists")
	count(":2\r\n")
	for policy, want := range map[Policy]string{Append: "ERR Library a already exists", Replace: "ERR Function h already exists"} {
		if err := e.Restore([][]byte{library("c", "i"), library("a", "h")}, policy, LoadTime()); err == nil || err.Error() != want {
			t.Errorf("Restore with policy %d: %v, want %q", policy, err, want)
		}
	}
	count(":3\r\n")
	codes := e.Codes()
	if err := e.Restore(codes, Clear, LoadTime()); err != nil {
		t.Fatal(err)
	}
	count(":1\r\n")
	if !slices.EqualFunc(codes, e.Codes(), slices.Equal) {
		t.Error("restored libraries differ from the dump")
	}
	if err := errors.Join(e.Delete([]byte("a")), e.Delete([]byte("b"))); err != nil || e.Memory().LibraryBytes != 0 {
		t.Errorf("after Delete: %v, %+v", err, e.Memory())
	}
	if err := Check([]byte("#!lua name=x\nwhile true do end"), LoadTime()); err == nil || !strings.HasSuffix(err.Error(), "ERR FUNCTION LOAD timeout") {
		t.Errorf("library with an infinite loop: %v", err)
	}
}

// dumpGlobals dumps all state reachable by the next script, identifying functions by address.
func (e *Engine) dumpGlobals(t testing.TB) string {
	t.Helper()
	e.eval(t, "return 1")
	vm := e.scripts.vm
	fn, err := vm.Load("return getmetatable('')", "@test", nil)
	if err != nil {
		t.Fatal(err)
	}
	stringMeta, err := vm.Call(fn)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	seen := map[*lua.Table]bool{}
	var visit func(name string, v lua.Value)
	visit = func(name string, v lua.Value) {
		text, _ := v.ToString()
		fmt.Fprintf(&b, "%s: %s %s %p\n", name, v.Type(), text, v.Function())
		table := v.Table()
		if table == nil || seen[table] {
			return
		}
		seen[table] = true
		visit(name+"'s metatable", table.Metatable().Value())
		each(table, func(k, v lua.Value) {
			key, _ := k.ToString()
			visit(name+"."+key, v)
		})
	}
	visit("_G", vm.Globals().Value())
	visit("string metatable", stringMeta[0])
	return b.String()
}

// Every script terminates or is aborted, and leaves the global state unchanged.
func FuzzEval(f *testing.F) {
	for _, s := range []string{"return 1", "while true do end", "local t = {} t[1] = t return t", "return string.rep('x', 1e9)",
		"local function f() return f() end f()", "local function f() f() end f()", "return cjson.decode('[[[1]]]')",
		"local t = {} for i = 1, 1e9 do t[i] = {} end", "return redis.call('GET', ('x'):rep(100))", "error({err='a'})",
		"pcall(function() while true do end end)", "return coroutine.wrap(function() coroutine.yield(1) end)()",
		"local a = {} for i = 1, 25 do a = {a, a} end return a", "setmetatable(KEYS, {__index = string}) ARGV.x = {}",
		"local g = getfenv(0) setfenv(1, {}) g.x = 1", "setfenv(string.format, {})", "setfenv(0, {})", "math.randomseed(1)",
		"cjson.encode_max_depth(1)", "getmetatable(KEYS)", "local s = string s.x = 1", "table.sort(ARGV, function() KEYS[1] = 1 end)",
		"return ('a'):rep(30):match(('a*'):rep(30) .. 'b')"} {
		f.Add(s)
	}
	host := new(fakeHost)
	e := &Engine{Host: host}
	before := e.dumpGlobals(f)
	f.Fuzz(func(t *testing.T, source string) {
		host.calls, host.logs, host.stop = nil, nil, time.Now().Add(50*time.Millisecond)
		began := growth.ProcessTime()
		e.eval(t, source, "a")
		if took := growth.ProcessTime() - began; took > 5*time.Second {
			t.Errorf("took %v", took)
		}
		host.stop = time.Time{}
		if got := e.eval(t, "return {#KEYS, #ARGV, ARGV[1], ARGV[2]}", "b", "c"); got != "*4 :0 :2 $1 b $1 c" {
			t.Errorf("the next script is given %s", got)
		}
		if after := e.dumpGlobals(t); after != before {
			t.Errorf("the next script finds\n%s\nthe first one found\n%s", after, before)
		}
	})
}

// An interpreter panic is reported and fails only the current call; scripts and functions remain
// usable. A panic in the server propagates.
func TestInterpreterPanicFailsOneCall(t *testing.T) {
	s := &panickingHost{}
	e := &Engine{Host: s}
	if _, err := e.Load(library("l", "f"), false, LoadTime()); err != nil {
		t.Fatal(err)
	}
	fault := "-" + errFault.Error()
	for range 3 {
		if got := e.eval(t, "pcall(coroutine.wrap(function() redis.log(3, 'x') end))"); got != fault {
			t.Errorf("got %s", got)
		}
		if got := e.eval(t, "return ARGV[1]", "x"); got != "$1 x" {
			t.Errorf("afterwards: %s", got)
		}
	}
	if _, err := e.Load([]byte("#!lua name=m\nredis.log(3, 'x')"), false, LoadTime()); err != errFault {
		t.Errorf("a library: %v", err)
	}
	if err := e.Restore([][]byte{library("n", "g"), []byte("#!lua name=m\nredis.log(3, 'x')")}, Append, LoadTime()); err != errFault {
		t.Errorf("a library that is restored: %v", err)
	}
	var w resp.Writer
	if failed := e.Call(e.Function([]byte("f")), nil, nil, &w); failed != nil || string(w.Buf) != ":1\r\n" {
		t.Errorf("the function answers %q, %v", w.Buf, failed)
	}
	if s.faults != 5 {
		t.Errorf("%d panics were reported, want 5", s.faults)
	}
	defer func() {
		if recover() == nil {
			t.Error("a server panic was swallowed")
		}
	}()
	e.eval(t, "return pcall(redis.call, 'PANIC')")
}

// panickingHost panics in Log, to simulate an interpreter bug.
type panickingHost struct {
	fakeHost
	faults int
}

func (*panickingHost) Log(int, string)     { panic("a mistake") }
func (s *panickingHost) Fault(any, []byte) { s.faults++ }
func (s *panickingHost) Call(args [][]byte) ([]byte, bool) {
	if string(args[0]) == "PANIC" {
		panic("panic in a command")
	}
	return s.fakeHost.Call(args)
}

// Functions cannot modify shared state: their globals are read-only, as for EVAL.
func TestFunctionsAreIsolated(t *testing.T) {
	e := &Engine{Host: new(fakeHost)}
	for i, attempt := range []string{
		"x = 1", "tostring = nil", "_G.x = 1", "rawset(_G, 'tostring', 1)", "loadstring('tostring = 1')()",
		"assert(load(function() x = nil end))", "loadstring('rawset(_G, \"x\", 1)')()", "loadstring('return _G')().x = 1",
		"setmetatable(_G, nil)", "setmetatable(loadstring('return _G')(), {})", "getmetatable(_G).__index = nil", "string.format = nil",
		"getmetatable('').__index = {}", "cjson.encode_max_depth(1) error('no harm')", "redis.call = nil", "table.insert(math, 1)",
		"own.register_function('g', function() end)", "own.register_function()",
	} {
		code := "#!lua name=l\nlocal own = redis redis.register_function('f', function() " + attempt + " end)"
		if _, err := e.Load([]byte(code), i > 0, LoadTime()); err != nil {
			t.Fatal(err)
		}
		if failed := e.Call(e.Function([]byte("f")), nil, nil, new(resp.Writer)); failed == nil {
			t.Errorf("%s is allowed", attempt)
		}
	}
	code := "#!lua name=l\nredis.register_function('f', function() return {tostring(1), cjson.encode_max_depth(), rawget(_G, 'x') == nil} end)"
	if _, err := e.Load([]byte(code), true, LoadTime()); err != nil {
		t.Fatal(err)
	}
	var w resp.Writer
	if failed := e.Call(e.Function([]byte("f")), nil, nil, &w); failed != nil || string(w.Buf) != "*3\r\n$1\r\n1\r\n:1000\r\n:1\r\n" {
		t.Errorf("state leaked: %q, %v", w.Buf, failed)
	}
}

// Check allows a library to log while loading, and imposes no timeout of its own.
func TestLibrariesAreChecked(t *testing.T) {
	code := []byte("#!lua name=l\nredis.log(redis.LOG_NOTICE, 'here') for i = 1, 1e7 do end redis.register_function('f', function() end)")
	if err := Check(code, func() error { return nil }); err != nil {
		t.Error(err)
	}
}

// Memory retained by functions is accounted for until it is released.
func TestLibraryMemoryAccounting(t *testing.T) {
	e := &Engine{Host: new(fakeHost)}
	code := `#!lua name=l
local kept = {}
redis.register_function('keep', function() for i = 1, 10000 do kept[#kept + 1] = ('x'):rep(1000) .. i end end)
redis.register_function('forget', function() kept = {} end)`
	if _, err := e.Load([]byte(code), false, LoadTime()); err != nil {
		t.Fatal(err)
	}
	call := func(name string) *Failure {
		return e.Call(e.Function([]byte(name)), nil, [][]byte{[]byte("x")}, new(resp.Writer))
	}
	for i := 1; i <= 3; i++ {
		call("keep")
		if got := e.Memory().FunctionVM; got < i*8e6 || got > i*13e6 || e.Kept() < int64(i*8e6) {
			t.Errorf("%d x 10 MB is accounted as %d bytes", i, got)
		}
	}
	if failed := call("forget"); failed != nil {
		t.Error(failed)
	}
	if err := e.Delete([]byte("l")); err != nil {
		t.Error(err)
	}
	if e.Settle(); e.Kept() != 0 {
		t.Errorf("%d bytes are left", e.Kept())
	}
}
