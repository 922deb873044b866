package script

import (
	"errors"
	"fmt"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
)

// Host is the interface that scripts need from the server. Its methods are called only while a script
// is running, on the script's goroutine.
type Host interface {
	// Call executes a command and returns its reply or error in the RESP version last set by
	// SetProtocol. args and reply are valid only until the next call. pollDue requests an immediate
	// Poll, since the interpreter does not account for time spent in commands.
	Call(args [][]byte) (reply []byte, pollDue bool)
	// SetProtocol sets the RESP version, 2 or 3, for subsequent replies. Each script starts with 2.
	SetProtocol(version int)
	// Propagate sets whether subsequent writes go to the AOF and to replicas. Each script starts with
	// both enabled.
	Propagate(file, replicas bool)
	// Allowed reports whether the ACL permits the script's user to run a command, and whether the
	// command exists.
	Allowed(args [][]byte) (allowed, known bool)
	// Log writes a line; level is one of redis.LOG_DEBUG (0) to redis.LOG_WARNING (3).
	Log(level int, text string)
	// Poll is called about once per millisecond. An error aborts the script.
	Poll() error
	// Fault reports a recovered interpreter panic, which failed the current call.
	Fault(cause any, stack []byte)
}

// A memoryLimiter is a [Host] that limits the live data of a script, in bytes. Zero leaves the default.
type memoryLimiter interface{ ScriptMemoryLimit() int }

// Engine runs a server's scripts and functions. It is ready for use once Host is set; interpreters are
// created lazily.
type Engine struct {
	Host    OwnHost
	Version string // Redis version reported to scripts
	// Admit, if not nil, validates the command that a function registers while its library loads.
	Admit func(*Function) error

	scripts   scripts
	libraries libraries

	loading *Library // library being loaded, or nil
	inHost  bool     // a call into Host is in progress; see guard
	resp3   bool     // the running script called redis.setresp(3)

	// Arguments of the current redis.call, and their backing buffer.
	args [][]byte
	buf  []byte

	handles valueHandles
	argBufs [3][]byte // reusable buffers for bytesArg, one per argument
}

// limits returns the resource limits that keep scripts from exhausting the host.
func limits() lua.Limits { return lua.Limits{} }

// Failure is the error reply of a failed script.
type Failure struct {
	Text    string
	Counted bool // the failed command already added this error to the error stats
}

func (f *Failure) Error() string { return f.Text }

// Eval runs a script and writes its result to out.
func (e *Engine) Eval(s *Script, keys, args [][]byte, out *resp.Writer) *Failure {
	c := &e.scripts
	err := e.guard(&c.vm, func() error {
		if s.vm != c.vm {
			if err := e.loadIntoVM(s); err != nil {
				return err
			}
		}
		// A script cannot retain KEYS or ARGV, so all scripts reuse the same two tables.
		fill(c.keys, keys)
		if fill(c.argv, args) > maxRetainedBuf {
			defer c.argv.Reset(0)
		}
		return e.run(c.vm, s.fn, out)
	})
	return failure(err, s.SHA)
}

// Call runs a library function and writes its result to out.
func (e *Engine) Call(f *Function, keys, args [][]byte, out *resp.Writer) *Failure {
	l := &e.libraries
	err := e.guard(&l.vm, func() error {
		if f.library.vm != l.vm {
			if err := e.reload(f.library); err != nil {
				return err
			}
		}
		return e.run(l.vm, f.fn, out, stringTable(l.vm, keys), stringTable(l.vm, args))
	})
	return failure(err, f.Name)
}

// run calls fn and writes its result to out.
func (e *Engine) run(vm *lua.State, fn *lua.Function, out *resp.Writer, args ...lua.Value) error {
	if host, ok := e.Host.(memoryLimiter); ok {
		vm.SetMemoryLimit(host.ScriptMemoryLimit())
		defer vm.SetMemoryLimit(0) // the compiler needs the default
	}
	err := e.callAndReply(vm, fn, out, args)
	e.handles.reset()
	clear(e.args[:cap(e.args)]) // they may point into a large buffer
	vm.Settle()
	return err
}

func (e *Engine) callAndReply(vm *lua.State, fn *lua.Function, out *resp.Writer, args []lua.Value) error {
	vm.ResetSettings()
	if e.resp3 {
		e.resp3 = false
		e.Host.SetProtocol(2)
	}
	results, err := vm.Call(fn, args...)
	if err != nil {
		return err
	}
	var result lua.Value
	if len(results) > 0 {
		result = results[0]
	}
	if t := result.Table(); t != nil {
		if text, ok := t.GetStr("err").Str(); ok {
			return &Failure{Text: cutAtNUL(text), Counted: t.GetStr(countedField).Truthy()}
		}
	}
	w := writer{out: out, from: len(out.Buf), resp3: e.resp3, poll: e.poll}
	w.value(result)
	if w.err != nil {
		out.Buf = out.Buf[:w.from]
		return w.err
	}
	return nil
}

// stringTable returns a Lua array of the given strings.
func stringTable(vm *lua.State, all [][]byte) lua.Value {
	t := vm.NewTable(0, 0)
	fill(t, all)
	return t.Value()
}

// fill replaces t's contents with copies of the given strings, and returns their total size.
func fill(t *lua.Table, all [][]byte) (size int) {
	for _, w := range all {
		size += len(w)
	}
	t.Reset(len(all))
	mem := make([]byte, 0, size)
	for i, w := range all {
		mem = rope.Append(mem, w)
		t.SetInt(i+1, lua.Bytes(mem[len(mem)-len(w):len(mem):len(mem)]))
	}
	return size
}

// countedField marks an error table that is already counted in the error stats. As in Redis, scripts
// can see the field.
const countedField = "ignore_error_stats_update"

// failure converts a script error to a Failure that includes its source location. It returns nil if err
// is nil.
func failure(err error, name string) *Failure {
	if err == nil {
		return nil
	}
	if f, ok := err.(*Failure); ok {
		return f
	}
	f := &Failure{Text: cutAtNUL(message(err))}
	var at *lua.Error
	if !errors.As(err, &at) {
		return f
	}
	if t := at.Value.Table(); t != nil {
		f.Counted = t.GetStr(countedField).Truthy()
	}
	if at.Source != "" {
		f.Text = fmt.Sprintf("%s script: %s, on %s:%d.", f.Text, name, at.Source, at.Line)
	}
	return f
}

// message returns the text of a script error, including the error prefix.
func message(err error) string {
	var at *lua.Error
	if !errors.As(err, &at) {
		return hostError(err)
	}
	if cause := at.Unwrap(); cause != nil {
		return hostError(cause)
	}
	if t := at.Value.Table(); t != nil {
		if text, ok := t.GetStr("err").ToString(); ok {
			return text
		}
		return "ERR unknown error"
	}
	if text, ok := at.Value.ToString(); ok {
		return "ERR " + text
	}
	return "ERR " + at.Error()
}

// hostError formats an error from the server as a RESP error message.
func hostError(err error) string {
	if respErr, ok := errors.AsType[*resp.Error](err); ok {
		return respErr.Error()
	}
	return "ERR " + err.Error()
}
