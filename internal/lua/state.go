package lua

// Limits bound the resources that scripts may use. Zero fields select the defaults.
type Limits struct {
	Memory int // total bytes of reachable values; 1 GB by default
	String int // maximum string length in bytes; 512 MB by default
	Depth  int // nested calls; 16000 by default, about what Lua allows
}

// treeBytes is the approximate AST size per byte of source.
const treeBytes = 64

// A State is a Lua interpreter: globals, libraries and a stack. It can be reused for many scripts, but
// is not safe for concurrent use.
type State struct {
	limits    Limits
	globals   *Table
	strings   *Table    // metatable of all strings
	next      *Function // iterators of pairs and ipairs, which the VM inlines
	nextIndex *Function
	thread    *thread // the running coroutine
	main      *thread
	nested    int // depth of nested Go-to-Lua calls
	random    uint64
	json      jsonModule

	steps        int // steps (calls and loop iterations) left until the hook runs
	hookInterval int
	hook         func() error

	memory
	arrays pool[Value]
	nodes  pool[node]
	recent [64]recentString // cache of interned short strings; see shortString
	hashes [64]longHash
}

// New returns a State with the libraries available to Redis scripts, except the redis table.
func New(limits Limits) *State {
	s := &State{limits: limits}
	if limits.Memory == 0 {
		s.limits.Memory = 1 << 30
	}
	if limits.String == 0 {
		s.limits.String = 512 << 20
	}
	if limits.Depth == 0 {
		s.limits.Depth = 16000
	}
	s.memory = memory{limit: s.limits.Memory, threshold: s.limits.Memory}
	s.main = &thread{s: s, stack: make([]Value, 256), status: running}
	s.thread = s.main
	s.globals = s.NewTable(0, 0)
	s.SetHook(0, nil)
	s.openLibraries()
	return s
}

// Globals returns the global table. Use a metatable to trap access to undefined names, and
// [Table.SetReadOnly] to prevent writes.
func (s *State) Globals() *Table { return s.globals }

// SetGlobal stores v as the global name.
func (s *State) SetGlobal(name string, v Value) { s.globals.SetStr(name, v) }

// Function wraps f as a Lua function. Store it in a table to expose it to scripts.
func (s *State) Function(f GoFunc) *Function { return &Function{native: f, env: s.globals} }

// Load compiles a script. name is the chunk name for error messages; as in luaL_loadbuffer, a leading
// '@' or '=' is dropped. env is the script's global table, or nil for s.Globals(). An error is an
// [*Error] with Lua's message.
func (s *State) Load(script, name string, env *Table) (*Function, error) {
	if env == nil {
		env = s.globals
	}
	// The AST temporarily uses many times the size of the source.
	tree := treeBytes * len(script)
	s.steps -= tree >> 6
	if s.memory.used+tree > s.memory.limit {
		if _, err := s.protect(s.Function(func(c Call) int { c.s.charge(tree); return 0 }).Value(), nil); err != nil {
			return nil, err
		}
	}
	p, err := compile(script, name, s.nested)
	if err != nil {
		return nil, err
	}
	s.memory.used += p.bytes + len(script) // the next allocation checks the limit
	return &Function{proto: p, env: env}, nil
}

// SetHook installs a hook that runs periodically during execution. every is the approximate interval in
// steps (calls and loop iterations); 0 means 10000. The hook runs synchronously and may block, but must
// not use s. If it returns an error, the script is aborted: pcall cannot catch it, and [State.Call]
// returns an [*Error] that wraps it.
func (s *State) SetHook(every int, hook func() error) {
	if every <= 0 {
		every = 10000
	}
	s.hookInterval, s.hook, s.steps = every, hook, every
}

// Seed reseeds math.random, like math.randomseed.
func (s *State) Seed(seed int64) { s.random = uint64(uint32(seed))<<16 | 0x330e }

// ResetSettings restores the cjson defaults, so that one script's settings do not affect the next. All
// other library settings are read-only.
func (s *State) ResetSettings() { s.json.jsonSettings = defaultJSON() }

// Call runs f. The results are valid until the next use of s, including a nested call from a [GoFunc].
// An error is an [*Error].
func (s *State) Call(f *Function, args ...Value) ([]Value, error) {
	if s.nested == 0 {
		s.clearStack()
		s.memory.stale = true
	}
	results, err := s.protect(f.Value(), args)
	if err != nil {
		return nil, err
	}
	return results, nil
}

// clearStack drops the values that the last call left on the main stack.
func (s *State) clearStack() {
	clear(s.main.stack[:min(s.main.high, len(s.main.stack))])
	s.main.high = 0
}

// step counts one step of a long-running Go function, and runs the hook if it is due.
func (s *State) step() {
	if s.steps--; s.steps < 0 {
		s.runHook()
	}
}

// Work converts n bytes processed by a Go function into steps toward the next hook call. See
// [State.SetHook].
func (s *State) Work(n int) { s.steps -= n >> 6 }

// PauseSoon makes the [State.SetHook] hook run at the next call or loop iteration.
func (s *State) PauseSoon() { s.steps = 0 }

// chargeCompare counts a comparison of up to n string bytes as work toward the next call of the
// [State.SetHook] hook.
func (s *State) chargeCompare(n int) { s.steps -= n >> 10 }

// toNumber is like [Value.ToNumber], but counts parsing a long string as work toward the next call of
// the [State.SetHook] hook.
func (s *State) toNumber(v Value) (float64, bool) {
	if v.isString() {
		s.steps -= v.strLen() >> 6
	}
	return v.ToNumber()
}

// same is like [Equal], but counts comparing long strings as work toward the next call of the
// [State.SetHook] hook.
func (s *State) same(v, w Value) bool {
	if v.n == w.n && v.isString() {
		s.chargeCompare(v.strLen())
	}
	return Equal(v, w)
}

// runHook resets the step counter and calls the hook, if any.
func (s *State) runHook() {
	s.steps = s.hookInterval
	if s.hook == nil {
		return
	}
	if err := s.hook(); err != nil {
		panic(s.abortError(err))
	}
}
