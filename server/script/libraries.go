package script

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Library is a library loaded by FUNCTION LOAD, with the functions it registered.
type Library struct {
	Name, Code string
	Functions  []*Function // sorted by name

	vm *lua.State // interpreter that the functions were compiled for
}

// Function is a library function, callable with FCALL.
type Function struct {
	Name        string
	Description *string // nil if not given
	Flags       Flags
	Command     *Command // nil unless the function registers a command

	library *Library
	fn      *lua.Function
}

// libraries holds a server's libraries. Function names are case-insensitive; library names are
// case-sensitive.
type libraries struct {
	vm        *lua.State
	byName    map[string]*Library
	functions map[string]*Function // by lower-case name
	commands  map[string]*Function // by lower-case command name
	bytes     int                  // sum of Library.memory
	changed   bool                 // libraries were added or removed since memory was last measured
}

// loadTimeout limits how long a client's library may run to register its functions.
const loadTimeout = 500 * time.Millisecond

var (
	errLoadTimeout = errors.New("FUNCTION LOAD timeout")
	errNoLibrary   = resp.Errorf("ERR Library not found")
)

// LoadTime returns a poll function for Load that fails once loadTimeout has elapsed.
func LoadTime() (poll func() error) {
	began := time.Now()
	return func() error {
		if time.Since(began) > loadTimeout {
			return errLoadTimeout
		}
		return nil
	}
}

// Function returns the function with this name, nil if there is none.
func (e *Engine) Function(name []byte) *Function {
	if f := e.libraries.functions[string(name)]; f != nil {
		return f
	}
	return e.libraries.functions[strings.ToLower(string(name))]
}

// Libraries lists all libraries, sorted by name.
func (e *Engine) Libraries() []*Library {
	return slices.SortedFunc(maps.Values(e.libraries.byName), func(a, b *Library) int { return strings.Compare(a.Name, b.Name) })
}

// Load runs a library's code and adds the library, replacing one of the same name if replace is set.
// poll is called about once per millisecond, and an error from it aborts the load. On error, nothing is
// changed.
func (e *Engine) Load(code []byte, replace bool, poll func() error) (*Library, error) {
	name, body, err := parseLibraryHeader(string(code))
	if err != nil {
		return nil, err
	}
	old := e.libraries.byName[name]
	if old != nil && !replace {
		return nil, resp.Errorf("ERR Library '%s' already exists", name)
	}
	lib := &Library{Name: name, Code: string(code)}
	if err := e.guard(&e.libraries.vm, func() error { return e.register(lib, body, poll) }); err != nil {
		return nil, err
	}
	if old != nil {
		e.libraries.remove(old)
	}
	if err := e.libraries.add(lib); err != nil {
		if old != nil {
			_ = e.libraries.add(old) // cannot conflict: it was just removed
		}
		return nil, err
	}
	e.libraries.changed = true
	return lib, nil
}

// LibraryBytesWith returns the size of all libraries, and an estimate of it after code has been loaded.
func (e *Engine) LibraryBytesWith(code []byte) (before, after int) {
	before = e.libraries.bytes
	name, _, _ := parseLibraryHeader(string(code)) // Load reports the error
	if old := e.libraries.byName[name]; old != nil {
		return before, before + len(code) - len(old.Code)
	}
	return before, before + len(code) + scriptOverhead
}

// reload reruns a library's code after its interpreter was discarded.
func (e *Engine) reload(lib *Library) error {
	_, body, err := parseLibraryHeader(lib.Code)
	if err != nil {
		return err
	}
	reloaded := &Library{Name: lib.Name, Code: lib.Code}
	if err := e.register(reloaded, body, e.poll); err != nil {
		return err
	}
	for _, f := range lib.Functions {
		i := slices.IndexFunc(reloaded.Functions, func(g *Function) bool { return g.Name == f.Name })
		if i < 0 {
			return resp.Errorf("ERR Function not found")
		}
		f.fn = reloaded.Functions[i].fn
	}
	lib.vm = reloaded.vm
	return nil
}

// open creates the interpreter shared by all libraries.
func (l *libraries) open(e *Engine) {
	l.vm = e.newVM()
	redis := e.api(l.vm)
	redis.SetReadOnly(true)
	l.vm.SetGlobal("redis", redis.Value())
	l.vm.SetGlobal("server", redis.Value())
	l.vm.SetGlobal("vedette", e.vedetteAPI(l.vm))
	protect(l.vm, l.vm.Globals())
	vm := l.vm
	vm.SetRoots(func(yield func(*lua.Function) bool) {
		for _, f := range l.functions {
			if f.library.vm == vm && !yield(f.fn) {
				return
			}
		}
	})
}

// register runs a library's top-level code in an environment restricted to the registration API.
func (e *Engine) register(lib *Library, body string, poll func() error) error {
	l := &e.libraries
	if l.vm == nil {
		l.open(e)
	}
	lib.vm = l.vm
	vm := l.vm
	// Use the caller's poll, because e.poll works only while a function is running.
	vm.SetHook(0, func() error { return e.callHost(poll) })
	defer vm.SetHook(0, e.poll)
	redis, env := l.vm.NewTable(0, 8), l.vm.NewTable(0, 40)
	e.addCommonAPI(l.vm, redis)
	redis.SetStr("register_function", l.vm.Function(e.registerFunction).Value())
	protect(l.vm, redis)
	env.SetStr("redis", redis.Value())
	env.SetStr("server", redis.Value())
	protect(l.vm, env)
	fn, err := l.vm.Load(body, "@user_function", env)
	if err != nil {
		return resp.NewError("ERR Error compiling function: " + strings.TrimPrefix(message(err), "ERR "))
	}
	e.loading = lib
	_, err = l.vm.Call(fn)
	e.loading = nil
	if err != nil {
		return resp.NewError("ERR Error registering functions: " + message(err))
	}
	if len(lib.Functions) == 0 {
		return resp.Errorf("ERR No functions registered")
	}
	slices.SortFunc(lib.Functions, func(a, b *Function) int { return strings.Compare(a.Name, b.Name) })
	// Loading is over, so give the library's functions access to all globals.
	each(l.vm.Globals(), func(name, v lua.Value) { env.Set(name, v) })
	return nil
}

func (l *libraries) add(lib *Library) error {
	for _, f := range lib.Functions {
		if l.functions[strings.ToLower(f.Name)] != nil {
			return resp.Errorf("ERR Function %s already exists", f.Name)
		}
		if l.commands[f.commandKey()] != nil {
			return errCommandTaken(f)
		}
	}
	if l.byName == nil {
		l.byName, l.functions, l.commands = make(map[string]*Library), make(map[string]*Function), make(map[string]*Function)
	}
	l.byName[lib.Name] = lib
	for _, f := range lib.Functions {
		l.functions[strings.ToLower(f.Name)] = f
		if f.Command != nil {
			l.commands[f.commandKey()] = f
		}
	}
	l.bytes += lib.memory()
	return nil
}

// memory estimates the library's size in bytes, excluding compiled code.
func (lib *Library) memory() int {
	return len(lib.Code) + scriptOverhead*(1+len(lib.Functions))
}

func (l *libraries) remove(lib *Library) {
	delete(l.byName, lib.Name)
	for _, f := range lib.Functions {
		delete(l.functions, strings.ToLower(f.Name))
		delete(l.commands, f.commandKey())
	}
	l.bytes -= lib.memory()
}

// Delete removes a library.
func (e *Engine) Delete(name []byte) error {
	lib := e.libraries.byName[string(name)]
	if lib == nil {
		return errNoLibrary
	}
	e.libraries.remove(lib)
	e.libraries.changed = true
	return nil
}

// DeleteAll removes all libraries.
func (e *Engine) DeleteAll() { e.libraries = libraries{} }

// Codes returns the source code of all libraries, for snapshots.
func (e *Engine) Codes() (codes [][]byte) {
	for _, lib := range e.Libraries() {
		codes = append(codes, []byte(lib.Code))
	}
	return codes
}

// Policy selects how Restore treats existing libraries.
type Policy int

// The policies of FUNCTION RESTORE.
const (
	Append  Policy = iota // keep existing libraries; a name conflict is an error
	Replace               // overwrite on a name conflict
	Clear                 // delete all existing libraries first
)

// Restore loads several libraries atomically. poll is as for Load.
func (e *Engine) Restore(codes [][]byte, policy Policy, poll func() error) error {
	before := e.libraries
	if policy == Clear {
		e.libraries = libraries{}
	} else {
		e.libraries.byName = maps.Clone(before.byName)
		e.libraries.functions, e.libraries.commands = maps.Clone(before.functions), maps.Clone(before.commands)
	}
	for _, code := range codes {
		name, _, err := parseLibraryHeader(string(code))
		if err == nil && policy != Replace && e.libraries.byName[name] != nil {
			err = resp.Errorf("ERR Library %s already exists", name)
		}
		if err == nil {
			_, err = e.Load(code, policy == Replace, poll)
		}
		if err != nil {
			if policy != Clear {
				before.vm = e.libraries.vm // a panic may have discarded the old interpreter
			}
			e.libraries = before
			return err
		}
	}
	return nil
}

// redis.register_function(name, callback), or with a table of named arguments
func (e *Engine) registerFunction(c lua.Call) int {
	if e.loading == nil {
		return fail(c, "redis.register_function can only be called on FUNCTION LOAD command")
	}
	if c.Len() < 1 || c.Len() > 2 {
		return fail(c, "wrong number of arguments to redis.register_function")
	}
	f := &Function{library: e.loading}
	var errMsg string
	if c.Len() == 1 {
		errMsg = f.fromTable(c.Arg(1).Table())
	} else {
		errMsg = f.fromPair(c.Arg(1), c.Arg(2))
	}
	if errMsg != "" {
		return fail(c, errMsg)
	}
	if !validName(f.Name) {
		return c.Throw(errorTable(c.State(), errName.Error()))
	}
	for _, other := range e.loading.Functions {
		if strings.EqualFold(other.Name, f.Name) {
			return fail(c, "Function already exists in the library")
		}
		if f.Command != nil && other.commandKey() == f.commandKey() {
			return raise(c, errCommandTaken(f))
		}
	}
	if err := e.admit(f); err != nil {
		return raise(c, err)
	}
	e.loading.Functions = append(e.loading.Functions, f)
	return 0
}

func (f *Function) fromPair(name, callback lua.Value) (errMsg string) {
	var ok bool
	if f.Name, ok = name.ToString(); !ok {
		return "first argument to redis.register_function must be a string"
	}
	if f.fn = callback.Function(); f.fn == nil {
		return "second argument to redis.register_function must be a function"
	}
	return ""
}

func (f *Function) fromTable(t *lua.Table) (errMsg string) {
	if t == nil {
		return "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
	}
	named := false
	each(t, func(k, v lua.Value) {
		if errMsg != "" {
			return
		}
		ok := true
		switch key, _ := k.Str(); key {
		case "function_name":
			if f.Name, ok = v.ToString(); !ok {
				errMsg = "function_name argument given to redis.register_function must be a string"
			}
			named = true
		case "description":
			text, ok := v.ToString()
			if !ok {
				errMsg = "description argument given to redis.register_function must be a string"
			}
			f.Description = &text
		case "callback":
			if f.fn = v.Function(); f.fn == nil {
				errMsg = "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			errMsg = f.setFlags(v.Table())
		case "command":
			errMsg = f.setCommand(v.Table())
		default:
			errMsg = "unknown argument given to redis.register_function"
		}
	})
	switch {
	case errMsg != "":
	case !named:
		errMsg = "redis.register_function must get a function name argument"
	case f.fn == nil:
		errMsg = "redis.register_function must get a callback argument"
	}
	return errMsg
}

func (f *Function) setFlags(t *lua.Table) (errMsg string) {
	if t == nil {
		return "flags argument to redis.register_function must be a table representing function flags"
	}
	for i := 1; !t.GetInt(i).IsNil(); i++ {
		word, _ := t.GetInt(i).Str()
		flag, ok := parseFlag(word)
		if !ok {
			return "unknown flag given"
		}
		f.Flags |= flag
	}
	return ""
}

// Check returns an error if a library's code cannot be loaded. It is safe to call from any goroutine.
// poll is as for Load.
func Check(code []byte, poll func() error) error {
	e := Engine{Host: noopHost{}}
	_, err := e.Load(code, false, poll)
	return err
}
