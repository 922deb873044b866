package lua

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// An entry is a named library function.
type entry struct {
	name string
	f    GoFunc
}

func (s *State) library(entries []entry) *Table {
	t := s.NewTable(0, len(entries))
	for _, e := range entries {
		t.SetStr(e.name, s.Function(e.f).Value())
	}
	return t
}

// open registers a library as a read-only global table.
func (s *State) open(name string, t *Table) {
	t.SetReadOnly(true)
	s.SetGlobal(name, t.Value())
}

func (s *State) openLibraries() {
	s.strings = s.NewTable(0, 1)
	s.next = s.Function(baseNext)
	s.nextIndex = s.Function(baseNextIndex)
	for _, e := range baseLibrary() {
		s.SetGlobal(e.name, s.Function(e.f).Value())
	}
	s.SetGlobal("_G", s.globals.Value())
	s.SetGlobal("_VERSION", String("Lua 5.1"))
	s.SetGlobal("next", s.next.Value())
	s.open("coroutine", s.library(coroutineLibrary()))
	texts := s.library(stringLibrary())
	s.open("string", texts)
	s.strings.SetStr("__index", texts.Value())
	s.strings.SetReadOnly(true)
	s.open("table", s.library(tableLibrary()))
	numbers := s.library(mathLibrary())
	numbers.SetStr("pi", number(math.Pi))
	numbers.SetStr("huge", number(math.Inf(1)))
	s.open("math", numbers)
	s.open("cjson", s.newJSON(&s.json))
	s.open("cmsgpack", s.newMsgpack())
	s.open("struct", s.library(structLibrary()))
	s.open("bit", s.library(bitLibrary()))
	began := time.Now()
	s.open("os", s.library([]entry{ // Redis has an os library since 7.4
		{"clock", func(c Call) int { return c.Return(number(time.Since(began).Seconds())) }},
	}))
}

func baseLibrary() []entry {
	return []entry{
		{"assert", baseAssert},
		{"collectgarbage", baseCollect},
		{"error", baseError},
		{"gcinfo", func(c Call) int { return c.Return(Int(c.s.memory.used / 1024)) }},
		{"getmetatable", baseGetMetatable},
		{"load", baseLoad},
		{"loadstring", baseLoadString},
		{"rawequal", func(c Call) int { return c.Return(Bool(c.s.same(c.any(1), c.any(2)))) }},
		{"rawget", func(c Call) int { return c.Return(c.table(1).Get(c.any(2))) }},
		{"rawset", baseRawSet},
		{"select", baseSelect},
		{"setmetatable", baseSetMetatable},
		{"tonumber", baseToNumber},
		{"tostring", func(c Call) int { return c.Return(c.s.toString(c.any(1))) }},
		{"type", func(c Call) int { return c.Return(String(c.any(1).Type().String())) }},
		{"unpack", baseUnpack},
		{"ipairs", func(c Call) int { return c.Return(c.s.nextIndex.Value(), c.table(1).Value(), Int(0)) }},
		{"pairs", func(c Call) int { return c.Return(c.s.next.Value(), c.table(1).Value(), Nil) }},
		{"pcall", basePcall},
		{"xpcall", baseXpcall},
	}
}

func baseAssert(c Call) int {
	if !c.any(1).Truthy() {
		return c.Errorf("%s", c.optString(2, "assertion failed!"))
	}
	return c.Return(c.Args()...)
}

// baseCollect implements collectgarbage. It returns the values Lua would, but leaves collection to the
// Go runtime.
func baseCollect(c Call) int {
	switch what := c.optString(1, "collect"); what {
	case "count":
		return c.Return(Number(float64(c.s.memory.used) / 1024))
	case "collect", "stop", "restart":
		return c.Return(Int(0))
	case "step":
		return c.Return(Bool(true))
	case "setpause", "setstepmul":
		return c.Return(Int(200))
	default:
		return c.ArgError(1, fmt.Sprintf("invalid option '%s'", what))
	}
}

func baseError(c Call) int {
	level := c.optInt(2, 1)
	v := c.Arg(1)
	if (v.isString() || v.isNumber()) && level > 0 {
		text, _ := v.ToString()
		v = c.s.Text(c.s.position(level) + text)
	}
	return c.Throw(v)
}

func baseGetMetatable(c Call) int {
	meta := c.s.metatable(c.any(1))
	if guard := meta.method(eventMetatable); !guard.IsNil() {
		return c.Return(guard)
	}
	return c.Return(meta.Value())
}

func baseSetMetatable(c Call) int {
	t, meta := c.table(1), c.Arg(2)
	if c.Len() < 2 || !meta.IsNil() && !meta.isTable() {
		return c.ArgError(2, "nil or table expected")
	}
	if !t.meta.method(eventMetatable).IsNil() {
		return c.Errorf("cannot change a protected metatable")
	}
	if t.readOnly {
		return c.Throw(String("Attempt to modify a readonly table"))
	}
	t.meta = meta.Table()
	return c.Return(t.Value())
}

func baseRawSet(c Call) int {
	t := c.table(1)
	c.any(2)
	c.any(3)
	c.set(t, c.Arg(2), c.Arg(3))
	return c.Return(t.Value())
}

// nextEntry implements Lua's next(t, key).
func (s *State) nextEntry(t *Table, key Value) (k, v Value) {
	i, found := t.indexOf(key)
	if !found {
		panic(s.newError(String("invalid key to 'next'")))
	}
	k, v, _ = t.after(i)
	return k, v
}

func baseNext(c Call) int {
	k, v := c.s.nextEntry(c.table(1), c.Arg(2))
	if k.IsNil() {
		return c.Return(Nil)
	}
	return c.Return(k, v)
}

func baseNextIndex(c Call) int {
	i := c.int32(2) + 1
	v := c.table(1).GetInt(i)
	if v.IsNil() {
		return 0
	}
	return c.Return(Int(i), v)
}

func baseSelect(c Call) int {
	if s, ok := c.Arg(1).Str(); ok && strings.HasPrefix(s, "#") {
		return c.Return(Int(c.Len() - 1))
	}
	i := c.int32(1)
	if i < 0 {
		i += c.Len()
	}
	if i < 1 {
		return c.ArgError(1, "index out of range")
	}
	return c.Return(c.Args()[min(i, c.Len()):]...)
}

func baseToNumber(c Call) int {
	base := c.optInt32(2, 10)
	if base == 10 {
		if f, ok := c.s.toNumber(c.any(1)); ok {
			return c.Return(number(f))
		}
		return c.Return(Nil)
	}
	s := c.string(1)
	c.s.Work(len(s))
	if base < 2 || base > 36 {
		return c.ArgError(2, "base out of range")
	}
	if f, ok := parseInBase(s, base); ok {
		return c.Return(number(f))
	}
	return c.Return(Nil)
}

// parseInBase parses s like C's strtoul, allowing only white space after the number.
func parseInBase(s string, base int) (float64, bool) {
	s = strings.Trim(s, " \t\n\v\f\r")
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		s = s[2:]
	}
	n, full := uint64(0), false
	for _, c := range []byte(s) {
		d := digit(c)
		if d >= base {
			return 0, false
		}
		if next := n*uint64(base) + uint64(d); n > (1<<64-1-uint64(d))/uint64(base) {
			full = true
		} else {
			n = next
		}
	}
	if full {
		n = 1<<64 - 1
	} else if negative {
		n = -n
	}
	return float64(n), s != ""
}

// digit returns the value of c as a base-36 digit, or 99 if it is not one.
func digit(c byte) int {
	switch {
	case isDigit(int(c)):
		return int(c - '0')
	case isAlpha(int(c)) && c != '_':
		return int(c|0x20-'a') + 10
	}
	return 99
}

// toString implements Lua's tostring.
func (s *State) toString(v Value) Value {
	if m := s.metamethod(v, eventToString); !m.IsNil() {
		if r := s.callFromGo(m, v); len(r) > 0 {
			return r[0]
		}
		return Nil
	}
	switch t := v.Type(); t {
	case TypeString:
		return v
	case TypeNumber:
		return s.Text(formatNumber(v.float()))
	case TypeNil:
		return String("nil")
	case TypeBool:
		if v.Truthy() {
			return String("true")
		}
		return String("false")
	case TypeLightUserdata:
		return String("userdata: (nil)")
	default:
		return s.Text(fmt.Sprintf("%s: %p", t, v.p))
	}
}

// maxResults limits the number of results of a Go function, like Lua's C stack limit.
const maxResults = 8000

func baseUnpack(c Call) int {
	t := c.table(1)
	first := c.optInt32(2, 1)
	last := c.optInt32(3, t.Len())
	if first > last {
		return 0
	}
	n := last - first + 1
	if n+c.Len() > maxResults {
		return c.Errorf("too many results to unpack")
	}
	th := c.s.thread
	th.ensure(int(c.base) + n)
	for i := range n {
		th.stack[int(c.base)-1+i] = t.GetInt(first + i)
	}
	return n
}

// basePcall implements Redis's pcall. If the error is a table, it returns the table's err field if that
// is a string, and otherwise both the table and the field.
func basePcall(c Call) int {
	f, args := Bool(true), c.Args()
	if len(args) > 0 {
		f, args = args[0], args[1:]
	}
	results, err := c.s.protect(f, args)
	if err == nil {
		return c.returnAll(Bool(true), results)
	}
	v := c.s.caught(err)
	if !v.isTable() {
		return c.Return(Bool(false), v)
	}
	message := c.s.index(nil, v, String("err"))
	if message.isString() || message.isNumber() {
		return c.Return(Bool(false), message)
	}
	return c.Return(Bool(false), v, message)
}

func baseXpcall(c Call) int {
	handler := c.any(2)
	results, err := c.s.protect(c.Arg(1), nil)
	if err == nil {
		return c.returnAll(Bool(true), results)
	}
	// An error in the handler calls the handler again, as many times as Lua 5.1's stack limit allows.
	const tries = 221
	for range tries {
		thrown := c.s.caught(err)
		if !handler.isFunction() {
			break
		}
		if results, err = c.s.protect(handler, []Value{thrown}); err == nil {
			return c.Return(Bool(false), append(results, Nil)[0])
		}
	}
	return c.Return(Bool(false), String("error in error handling"))
}

// caught returns the Lua value of err. It re-panics if scripts may not catch the error.
func (s *State) caught(err *Error) Value {
	if err.cause != nil {
		panic(err)
	}
	return err.Value
}

func (c Call) load(text, name string) int {
	f, err := c.s.Load(text, name, nil)
	if err != nil {
		return c.Return(Nil, err.(*Error).Value)
	}
	return c.Return(f.Value())
}

func baseLoadString(c Call) int {
	text := c.string(1)
	return c.load(text, c.optString(2, text))
}

func baseLoad(c Call) int {
	name := c.optString(2, "=(load)")
	reader := c.function(1)
	var text []byte
	for {
		r, err := c.s.protect(reader, nil)
		if err != nil {
			return c.Return(Nil, c.s.caught(err))
		}
		piece := append(r, Nil)[0]
		s, ok := piece.ToString()
		if !ok && !piece.IsNil() {
			return c.Return(Nil, c.s.errorAt(1, "reader function must return a string").Value)
		}
		if s == "" {
			return c.load(string(text), name)
		}
		c.s.charge(len(s))
		text = append(text, s...)
	}
}
