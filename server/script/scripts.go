package script

import (
	"container/list"
	"strings"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Script is a script that EVAL or SCRIPT LOAD brought.
type Script struct {
	SHA   string // its name
	Flags Flags

	source string
	vm     *lua.State // that fn is for
	fn     *lua.Function
	recent *list.Element // in scripts.recent; nil for one that was loaded
}

// Source returns the text of the script.
func (s *Script) Source() string { return s.source }

// scripts are those that EVALSHA knows.
type scripts struct {
	vm       *lua.State
	keys     *lua.Table // KEYS
	argv     *lua.Table // ARGV
	bySHA    map[string]*Script
	bySource map[string]*Script
	latest   *Script   // that FindSHA has found
	recent   list.List // of those that only EVAL brought, the latest first
	bytes    int       // of all sources
	evicted  int       // that only EVAL brought, to make room for others
}

// maxEvaluated is how many scripts are kept that were only evaluated. Some programs write
// arguments into the text of their scripts; those that SCRIPT LOAD brought are for good.
const maxEvaluated = 500

// scriptOverhead is what a script takes besides its source and its code, in bytes.
const scriptOverhead = 256

// Find returns the script with this source; nil if it has not been seen.
func (e *Engine) Find(source []byte) *Script { return e.scripts.bySource[string(source)] }

// FindSHA returns the script with this name, in digits of either case.
func (e *Engine) FindSHA(sha []byte) *Script {
	c := &e.scripts
	if c.latest != nil && c.latest.SHA == string(sha) {
		return c.latest
	}
	if s := c.bySHA[string(sha)]; s != nil {
		c.latest = s
		return s
	}
	return c.bySHA[strings.ToLower(string(sha))]
}

// Compile makes a script known and returns it. With keep it stays until Flush.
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
	if keep && s.recent != nil {
		c.recent.Remove(s.recent)
		s.recent = nil
	}
	e.Used(s)
	return s, nil
}

// Used notes that a script is called.
func (e *Engine) Used(s *Script) {
	if s.recent != nil {
		e.scripts.recent.MoveToFront(s.recent)
	}
}

func (e *Engine) compile(source string) (*Script, error) {
	s := &Script{SHA: SHA([]byte(source)), source: source}
	if err := e.guard(&e.scripts.vm, func() error { return e.translate(s) }); err != nil {
		return nil, err
	}
	return s, nil
}

// translate makes a script's source a function of the interpreter that there is.
func (e *Engine) translate(s *Script) error {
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

// open makes the interpreter of scripts.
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
	c.bytes += len(s.source) + scriptOverhead
	s.recent = c.recent.PushFront(s)
	if c.recent.Len() > maxEvaluated {
		c.evicted++
		c.remove(c.recent.Back().Value.(*Script))
	}
}

func (c *scripts) remove(s *Script) {
	delete(c.bySHA, s.SHA)
	delete(c.bySource, s.source)
	c.bytes -= len(s.source) + scriptOverhead
	c.recent.Remove(s.recent)
	if c.latest == s {
		c.latest = nil
	}
}

// Flush forgets all scripts.
func (e *Engine) Flush() { e.scripts = scripts{evicted: e.scripts.evicted} }
