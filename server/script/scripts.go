package script

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Script is a script cached by EVAL or SCRIPT LOAD.
type Script struct {
	SHA   string // hexadecimal SHA-1 of the source
	Flags Flags
	Owner any // identifies the client that first sent it, or nil; set by the server

	usedAt  uint64 // value of scripts.uses at its latest use
	source  string
	vm      *lua.State // interpreter that fn was compiled for
	fn      *lua.Function
	lruElem *list.Element // element of scripts.lru; nil if pinned by SCRIPT LOAD
}

// Source returns the text of the script.
func (s *Script) Source() string { return s.source }

// Size returns the bytes that the script counts in [Engine.ScriptBytes].
func (s *Script) Size() int { return len(s.source) + scriptOverhead }

// scripts is the script cache.
type scripts struct {
	vm        *lua.State
	keys      *lua.Table // KEYS
	argv      *lua.Table // ARGV
	bySHA     map[string]*Script
	bySource  map[string]*Script
	lastFound *Script   // most recent FindSHA hit
	lru       list.List // scripts cached only by EVAL, most recently used first
	bytes     int       // total size of the sources, with overhead
	uses      uint64    // number of calls of Used
	evicted   int       // number of LRU evictions
}

// maxEvalScripts limits the scripts cached by EVAL, because some applications embed arguments in the
// script text. Only [Engine.Evict] evicts scripts from SCRIPT LOAD.
const maxEvalScripts = 500

// scriptOverhead is a script's memory cost beyond its source and bytecode, in bytes.
const scriptOverhead = 256

// Find returns the cached script with the given source, or nil.
func (e *Engine) Find(source []byte) *Script { return e.scripts.bySource[string(source)] }

// FindSHA returns the cached script with the given digest, in either letter case, or nil.
func (e *Engine) FindSHA(sha []byte) *Script {
	c := &e.scripts
	if c.lastFound != nil && c.lastFound.SHA == string(sha) {
		return c.lastFound
	}
	if s := c.bySHA[string(sha)]; s != nil {
		c.lastFound = s
		return s
	}
	return c.bySHA[strings.ToLower(string(sha))]
}

// Compile compiles and caches a script. If keep is set, the script is pinned until Flush.
func (e *Engine) Compile(source []byte, keep bool) (*Script, error) {
	c := &e.scripts
	s := c.bySource[string(source)]
	if s == nil {
		var err error
		if s, err = e.compile(string(source)); err != nil {
			return nil, err
		}
		c.add(s)
	}
	if keep && s.lruElem != nil {
		c.lru.Remove(s.lruElem)
		s.lruElem = nil
	}
	e.Used(s)
	return s, nil
}

// Used marks s as most recently used.
func (e *Engine) Used(s *Script) {
	e.scripts.uses++
	s.usedAt = e.scripts.uses
	if s.lruElem != nil {
		e.scripts.lru.MoveToFront(s.lruElem)
	}
}

func (e *Engine) compile(source string) (*Script, error) {
	s := &Script{SHA: SHA([]byte(source)), source: source}
	if err := e.guard(&e.scripts.vm, func() error { return e.loadIntoVM(s) }); err != nil {
		return nil, err
	}
	return s, nil
}

// loadIntoVM compiles s for the current interpreter.
func (e *Engine) loadIntoVM(s *Script) error {
	flags, code, err := ParseHeader(s.source)
	if err != nil {
		return err
	}
	c := &e.scripts
	if c.vm == nil {
		c.open(e)
	}
	fn, err := c.vm.Load(code, "@user_script", nil)
	if err != nil {
		return resp.NewError("ERR Error compiling script (new function): " + strings.TrimPrefix(message(err), "ERR "))
	}
	s.Flags, s.vm, s.fn = flags, c.vm, fn
	return nil
}

// open creates the interpreter shared by all EVAL scripts.
func (c *scripts) open(e *Engine) {
	c.vm = e.newVM()
	c.keys, c.argv = c.vm.NewTable(0, 0), c.vm.NewTable(0, 0)
	c.vm.SetGlobal("KEYS", c.keys.Value())
	c.vm.SetGlobal("ARGV", c.argv.Value())
	redis := e.api(c.vm)
	evalAPI(c.vm, redis)
	redis.SetReadOnly(true)
	c.vm.SetGlobal("redis", redis.Value())
	c.vm.SetGlobal("server", redis.Value())
	protect(c.vm, c.vm.Globals())
	vm := c.vm
	vm.SetRoots(func(yield func(*lua.Function) bool) {
		for _, s := range c.bySHA {
			if s.vm == vm && !yield(s.fn) {
				return
			}
		}
	})
}

func (c *scripts) add(s *Script) {
	if c.bySHA == nil {
		c.bySHA, c.bySource = make(map[string]*Script), make(map[string]*Script)
	}
	c.bySHA[s.SHA], c.bySource[s.source] = s, s
	c.bytes += s.Size()
	s.lruElem = c.lru.PushFront(s)
	if c.lru.Len() > maxEvalScripts {
		c.evicted++
		c.remove(c.lru.Back().Value.(*Script))
	}
}

func (c *scripts) remove(s *Script) {
	delete(c.bySHA, s.SHA)
	delete(c.bySource, s.source)
	c.bytes -= s.Size()
	if s.lruElem != nil {
		c.lru.Remove(s.lruElem)
	}
	if c.lastFound == s {
		c.lastFound = nil
	}
}

// Flush empties the script cache.
func (e *Engine) Flush() { e.scripts = scripts{evicted: e.scripts.evicted} }

// ScriptBytes returns the size of the cached scripts, without their bytecode.
func (e *Engine) ScriptBytes() int { return e.scripts.bytes }

// ScriptsByAge returns the cached scripts, the least recently used first.
func (e *Engine) ScriptsByAge() []*Script {
	return slices.SortedFunc(maps.Values(e.scripts.bySHA), func(a, b *Script) int { return cmp.Compare(a.usedAt, b.usedAt) })
}

// Evict removes cached scripts. No script may be running.
func (e *Engine) Evict(all ...*Script) {
	c := &e.scripts
	for _, s := range all {
		c.remove(s)
	}
	c.evicted += len(all)
	if c.vm != nil {
		c.vm.Count()
	}
}
