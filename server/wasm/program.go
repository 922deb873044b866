package wasm

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/script"
)

// Host is the server interface available to a running module command.
type Host = script.OwnHost

// Options configures a Program.
type Options struct {
	Memory      int      // memory limit in bytes, rounded down to 64 KiB pages
	Interpreted bool     // use the interpreter; see MachineCode
	Args        [][]byte // returned by the args import during initialization
	// Log receives the module's log output outside of commands.
	Log func(level int, text string)
}

// Program is a compiled module. It is not safe for concurrent use.
type Program struct {
	*Module
	Calls   uint64
	Crashes uint64

	opt         Options
	runtime     wazero.Runtime
	code        wazero.CompiledModule
	instance    instance // empty after a crash
	memoryBytes int      // linear memory size when last measured
	renewal     renewal

	call call
}

// Compile compiles and instantiates a module binary. This can take seconds for a large module; it may
// run on any goroutine and is canceled by ctx.
func Compile(ctx context.Context, file []byte, opt Options) (p *Program, err error) {
	defer func() {
		if r := recover(); r != nil { // compiler panic; see docs/internals/decisions/0018-panic-containment.md
			p, err = nil, fmt.Errorf("the module cannot be compiled: %v", r)
		}
	}()
	all, err := sections(file)
	if err != nil {
		return nil, err
	}
	m, err := describe(all)
	if err != nil {
		return nil, err
	}
	instrumented, err := instrument(file, all, opt.Memory)
	if err != nil {
		return nil, err
	}
	p = &Program{Module: m, opt: opt}
	if err := p.compile(ctx, instrumented); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (p *Program) compile(ctx context.Context, file []byte) error {
	conf := wazero.NewRuntimeConfigInterpreter()
	if !p.opt.Interpreted {
		conf = wazero.NewRuntimeConfigCompiler()
	}
	p.runtime = wazero.NewRuntimeWithConfig(ctx, conf.WithCoreFeatures(api.CoreFeaturesV2).WithDebugInfoEnabled(false))
	if _, err := wasi_snapshot_preview1.Instantiate(ctx, p.runtime); err != nil {
		return err
	}
	if err := p.registerHostFuncs(ctx); err != nil {
		return err
	}
	var err error
	if p.code, err = p.runtime.CompileModule(ctx, file); err != nil {
		return err
	}
	functions := p.code.ExportedFunctions()
	for _, c := range p.Commands {
		f := functions[strings.ToLower(c.Name)]
		switch {
		case f == nil:
			return fmt.Errorf("the module exports no function %q for the command %s", strings.ToLower(c.Name), c.Name)
		case len(f.ParamTypes()) > 0 || len(f.ResultTypes()) > 0:
			return fmt.Errorf("the function %q must have no parameters and no result", strings.ToLower(c.Name))
		}
	}
	in, err := p.start(ctx.Err)
	p.use(in)
	return err
}

// Replied is returned by [Program.Run] for a command that does not block.
const Replied = -1

// Run executes the command with the given index and writes its reply. If wait is not Replied, the
// command must block on its keys for up to wait milliseconds (0 means forever) and be re-executed when
// one changes. err is suitable as a client reply: a *Crash, or an error from the module or the server.
func (p *Program) Run(command int, args [][]byte, host Host, out *resp.Writer) (wait int64, err error) {
	if p.instance.Module == nil {
		if err := p.renew(host.Poll); err != nil {
			p.Calls++
			return Replied, p.crashed(err)
		}
	}
	if p.call.host != nil {
		return Replied, resp.Errorf("ERR module %s: one of its commands is already running", p.Name)
	}
	p.Calls++
	c := &p.call
	c.begin(args, host, out)
	err = p.instance.commands[command].CallWithStack(context.Background(), nil)
	if c.inHost != nil {
		panic(fmt.Sprintf("%v, in a call of module %s\n%s", err, p.Name, c.stack))
	}
	crashed := err != nil
	if crashed {
		err = p.failure(err)
	} else {
		err = c.result()
	}
	if wait = c.wait; wait != Replied {
		out.Buf = out.Buf[:c.output.from] // discard the output; the command will be re-executed
	}
	c.end()
	if crashed {
		return Replied, p.crashed(err)
	}
	p.measure()
	return wait, err
}

// Crash is the error for a call that trapped or was aborted.
type Crash struct {
	Module string
	Cause  string
	Trace  string // WebAssembly stack trace
}

func (c *Crash) Error() string { return "ERR module " + c.Module + ": " + c.Cause }

// crashed discards the instance, whose state is unknown after a trap.
func (p *Program) crashed(err error) error {
	p.Crashes++
	if p.instance.Module != nil {
		p.instance.Close(context.Background())
	}
	p.use(instance{})
	return err
}

// failure converts a wazero error to a *Crash.
func (p *Program) failure(err error) error {
	cause, trace, _ := strings.Cut(err.Error(), "\n")
	if trapErr, ok := errors.AsType[*trapError](err); ok {
		cause = strings.TrimPrefix(trapErr.cause.Error(), "ERR ")
	}
	cause = strings.TrimSuffix(strings.TrimPrefix(cause, "wasm error: "), " (recovered by wazero)")
	return &Crash{Module: p.Name, Cause: cause, Trace: trace}
}

// trapError is the panic value with which trap aborts a module.
type trapError struct{ cause error }

func (e *trapError) Error() string { return e.cause.Error() }

// logWriter forwards a module's stdout and stderr to the log, line by line.
type logWriter struct {
	p    *Program
	rest []byte
}

func (l *logWriter) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		line, rest, whole := strings.Cut(string(l.rest), "\n")
		if !whole && len(l.rest) < maxLogLen {
			return len(b), nil
		}
		l.p.log(levelNotice, line)
		l.rest = append(l.rest[:0], rest...)
	}
}
