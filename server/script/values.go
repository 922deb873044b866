package script

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// This file implements the `vedette` Lua table, a Vedette extension that gives functions access to
// custom-type values.

// valueHandles holds the values opened by the running function. Lua refers to them by handle number.
// Numbers are never reused, because a function may retain a stale handle.
type valueHandles struct {
	values []Value
	first  int // handle of values[0]
}

// reset invalidates all handles.
func (o *valueHandles) reset() {
	o.first += len(o.values)
	clear(o.values)
	o.values = o.values[:0]
}

// vedetteAPI builds the `vedette` table.
func (e *Engine) vedetteAPI(vm *lua.State) lua.Value {
	methods, meta, t := vm.NewTable(0, 8), vm.NewTable(0, 2), vm.NewTable(0, 2)
	for name, method := range map[string]func(lua.Call, Value) int{
		"get": e.valueGet, "put": e.valuePut, "del": e.valueDel, "scan": e.valueScan, "len": e.valueLen, "version": e.valueVersion,
	} {
		methods.SetStr(name, vm.Function(func(c lua.Call) int { return method(c, e.valueOf(c)) }).Value())
	}
	methods.SetReadOnly(true)
	meta.SetStr("__index", methods.Value())
	meta.SetReadOnly(true)
	t.SetStr("open", vm.Function(func(c lua.Call) int { return e.open(c, meta) }).Value())
	t.SetStr("now", vm.Function(e.now).Value())
	t.SetReadOnly(true)
	return t.Value()
}

// vedette.now(): Unix time in ms
func (e *Engine) now(c lua.Call) int {
	e.inHost = true
	now := e.Host.Now()
	e.inHost = false
	return c.Return(lua.Number(float64(now)))
}

// vedette.open(key, type [, version])
func (e *Engine) open(c lua.Call, meta *lua.Table) int {
	key := e.bytesArg(c, 1)
	name, ok := c.Arg(2).Str()
	version, isNumber := c.Arg(3).Float()
	if !ok || !isNumber && !c.Arg(3).IsNil() || version != float64(int(version)) {
		return fail(c, "vedette.open requires a key, a type name and an optional layout version")
	}
	e.inHost = true
	v, err := e.Host.Open(key, Type{name, int(version)})
	e.inHost = false
	if err != nil {
		return raise(c, err)
	}
	o := &e.handles
	o.values = append(o.values, v)
	t := c.State().NewTable(1, 0)
	t.SetInt(1, lua.Int(o.first+len(o.values)-1))
	t.SetMetatable(meta)
	t.SetReadOnly(true)
	return c.Return(t.Value())
}

// raise throws a server error as a Lua error.
func raise(c lua.Call, err error) int { return c.Throw(errorTable(c.State(), hostError(err))) }

// valueOf returns the Value for the receiver of a method call.
func (e *Engine) valueOf(c lua.Call) Value {
	o := &e.handles
	if t := c.Arg(1).Table(); t != nil {
		n, ok := t.GetInt(1).Float()
		if i := int(n) - o.first; ok && i >= 0 && i < len(o.values) {
			return o.values[i]
		}
	}
	fail(c, "invalid value handle: it must come from vedette.open in the current call")
	return nil
}

// bytesArg returns argument i as bytes. The result is valid until the next call with the same i.
func (e *Engine) bytesArg(c lua.Call, i int) []byte {
	buf := e.argBufs[i-1][:0]
	if s, ok := c.Arg(i).Str(); ok {
		buf = append(buf, s...)
	} else if f, ok := c.Arg(i).Float(); ok {
		buf = resp.AppendDouble(buf, f)
	} else {
		fail(c, "keys, fields and data must be strings or numbers")
	}
	if e.argBufs[i-1] = nil; cap(buf) <= maxRetainedBuf {
		e.argBufs[i-1] = buf
	}
	return buf
}

// value:get(field) returns the field's data, or nil.
func (e *Engine) valueGet(c lua.Call, v Value) int {
	field := e.bytesArg(c, 2)
	e.inHost = true
	data, ok := v.Get(field)
	e.inHost = false
	if !ok {
		return c.Return(lua.Nil)
	}
	c.State().Work(len(data))
	return c.Return(c.State().NewString(data))
}

// value:put(field, data)
func (e *Engine) valuePut(c lua.Call, v Value) int {
	field, data := e.bytesArg(c, 2), e.bytesArg(c, 3)
	e.inHost = true
	err := v.Put(field, data)
	e.inHost = false
	if err != nil {
		return raise(c, err)
	}
	c.State().Work(len(data))
	return 0
}

// value:del(field) returns whether the field existed.
func (e *Engine) valueDel(c lua.Call, v Value) int {
	field := e.bytesArg(c, 2)
	e.inHost = true
	ok, err := v.Del(field)
	e.inHost = false
	if err != nil {
		return raise(c, err)
	}
	return c.Return(lua.Bool(ok))
}

// value:len()
func (e *Engine) valueLen(c lua.Call, v Value) int {
	e.inHost = true
	n := v.Len()
	e.inHost = false
	return c.Return(lua.Int(n))
}

// value:version()
func (e *Engine) valueVersion(c lua.Call, v Value) int {
	e.inHost = true
	n := v.Version()
	e.inHost = false
	return c.Return(lua.Int(n))
}

// value:scan(cursor) returns the next cursor as a string, and a flat list of field, data pairs.
func (e *Engine) valueScan(c lua.Call, v Value) int {
	text, _ := c.Arg(2).ToString()
	cursor, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return fail(c, "invalid cursor")
	}
	var found [][]byte
	e.inHost = true
	next := v.Scan(cursor, func(field, data []byte) { found = append(found, field, data) })
	e.inHost = false
	vm := c.State()
	list := vm.Build(func() lua.Value {
		t := vm.NewTable(len(found), 0)
		for i, word := range found {
			vm.Work(len(word))
			t.SetInt(i+1, vm.NewString(word))
		}
		return t.Value()
	})
	return c.Return(vm.Text(strconv.FormatUint(next, 10)), list)
}
