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

// Host is the server as a module sees it, while one of its commands runs.
type Host = script.OwnHost

// Options are what a server lets modules do.
type Options struct {
	Memory      int      // bytes that a module may have, in pages of 64 KiB
	Interpreted bool     // machine code cannot be made: see MachineCode
	Args        [][]byte // what args gives the module while it starts
	// Log writes what a module says while no command of it runs.
	Log func(level int, text string)
}

// Program is a module that is ready to run. Its methods are for one goroutine at a time.
type Program struct {
	*Module
	Calls   uint64
	Crashes uint64

	opt      Options
	runtime  wazero.Runtime
	code     wazero.CompiledModule
	instance instance // empty after a crash
	taken    int      // bytes of its memory, as last seen
	renewal  renewal

	call call
}

// Compile makes a program of a module's file. It takes up to seconds for a large one, until ctx ends,
// and can run beside everything else.
func Compile(ctx context.Context, file []byte, opt Options) (p *Program, err error) {
	defer func() {
		if r := recover(); r != nil { // of the compiler: see docs/decisions/0018-a-fault-costs-one-call.md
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
	counted, err := addCounter(file, all, opt.Memory)
	if err != nil {
		return nil, err
	}
	p = &Program{Module: m, opt: opt}
	if err := p.compile(ctx, counted); err != nil {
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
	if err := p.offer(ctx); err != nil {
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

// Replied is what [Program.Run] returns for a command that does not wait.
const Replied = -1

// Run runs the command of that number and writes its reply. If it returns a time in milliseconds
// instead of Replied, the command waits for its keys so long, and runs again from its start when one
// of them has changed; 0 is for ever. The error is for the client: a *Crash, or what the module or
// the server said.
func (p *Program) Run(command int, args [][]byte, host Host, out *resp.Writer) (wait int64, err error) {
	if p.instance.Module == nil {
		if err := p.renew(host.Poll); err != nil {
			p.Calls++
			return Replied, p.crashed(err)
		}
	}
	if p.call.host != nil {
		return Replied, resp.Errorf("ERR module %s: a command of it is running already", p.Name)
	}
	p.Calls++
	c := &p.call
	c.begin(args, host, out)
	err = p.instance.commands[command].CallWithStack(context.Background(), nil)
	if c.away != nil {
		panic(fmt.Sprintf("%v, in a call of module %s\n%s", err, p.Name, c.stack))
	}
	crashed := err != nil
	if crashed {
		err = p.failure(err)
	} else {
		err = c.verdict()
	}
	if wait = c.wait; wait != Replied {
		out.Buf = out.Buf[:c.answer.from] // it begins anew
	}
	c.end()
	if crashed {
		return Replied, p.crashed(err)
	}
	p.measure()
	return wait, err
}

// Crash is the end of a call that the module did not get through.
type Crash struct {
	Module string
	Cause  string
	Trace  string // the functions that ran
}

func (c *Crash) Error() string { return "ERR module " + c.Module + ": " + c.Cause }

// crashed throws the instance away: nobody knows in what state it is.
func (p *Program) crashed(err error) error {
	p.Crashes++
	if p.instance.Module != nil {
		p.instance.Close(context.Background())
	}
	p.use(instance{})
	return err
}

// failure makes the engine's word for the end of a call ours.
func (p *Program) failure(err error) error {
	cause, trace, _ := strings.Cut(err.Error(), "\n")
	var ended *ended
	if errors.As(err, &ended) {
		cause = strings.TrimPrefix(ended.cause.Error(), "ERR ")
	}
	cause = strings.TrimSuffix(strings.TrimPrefix(cause, "wasm error: "), " (recovered by wazero)")
	return &Crash{Module: p.Name, Cause: cause, Trace: trace}
}

// ended is the panic that ends a module's run.
type ended struct{ cause error }

func (e *ended) Error() string { return e.cause.Error() }

// lines takes what a module writes to its standard output, and to that for errors: into the log.
type lines struct {
	p    *Program
	rest []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		line, rest, whole := strings.Cut(string(l.rest), "\n")
		if !whole && len(l.rest) < textMost {
			return len(b), nil
		}
		l.p.log(levelNotice, line)
		l.rest = append(l.rest[:0], rest...)
	}
}
