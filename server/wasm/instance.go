package wasm

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
)

// instance is an instantiated module, with its own linear memory.
type instance struct {
	api.Module                // nil if there is no instance
	commands   []api.Function // indexed like Module.Commands
}

// startTimeout limits the run time of a module's initialization code.
const startTimeout = time.Minute

// start creates an instance. Initialization code cannot access data. check is polled periodically, and
// an error from it aborts initialization.
func (p *Program) start(check func() error) (in instance, err error) {
	deadline := time.Now().Add(startTimeout)
	poll := func() error {
		if err := check(); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the module was not ready after %v", startTimeout)
		}
		return nil
	}
	p.call = call{poll: poll, polled: time.Now(), args: p.opt.Args}
	defer func() {
		if p.call.inHost == nil { // do not recover a panic in the server
			if r := recover(); r != nil {
				err = &Crash{Module: p.Name, Cause: fmt.Sprint(r)}
			}
		}
		p.call = call{}
	}()
	out := &logWriter{p: p}
	conf := wazero.NewModuleConfig().WithName("").WithStartFunctions("_initialize").
		WithRandSource(rand.Reader).WithSysWalltime().WithSysNanotime().WithStdout(out).WithStderr(out)
	m, err := p.runtime.InstantiateModule(withMemory(context.Background()), p.code, conf)
	if p.call.inHost != nil {
		panic(fmt.Sprintf("%v, while starting module %s\n%s", err, p.Name, p.call.stack))
	}
	if err != nil {
		return instance{}, p.failure(err)
	}
	in.Module = m
	for _, c := range p.Commands {
		in.commands = append(in.commands, m.ExportedFunction(strings.ToLower(c.Name)))
	}
	return in, nil
}

// use installs the given instance as the current one.
func (p *Program) use(in instance) {
	p.instance, p.memoryBytes = in, 0
	if in.Module != nil {
		p.measure()
	}
}

// Memory returns the size of the module's linear memory in bytes.
func (p *Program) Memory() int { return p.memoryBytes }

func (p *Program) measure() {
	if mem := p.instance.Memory(); mem != nil {
		p.memoryBytes = int(mem.Size())
	}
}

// renewal tracks the background creation of a new instance after a crash. It has exclusive use of
// Program.call until it is done.
type renewal struct {
	state atomic.Int32
	done  chan struct{} // closed once next and err are set; nil if not started
	next  instance
	err   error
}

// States of the background replacement of a crashed instance.
const (
	idle     int32 = iota
	renewing       // an instance is being created
	closed         // the program is closed; a renewal in progress closes the runtime
)

// Crashed reports whether the program has no instance and no replacement has been started.
func (p *Program) Crashed() bool { return p.instance.Module == nil && p.renewal.done == nil }

// Renewing reports whether a replacement instance is still being created.
func (p *Program) Renewing() bool { return p.renewal.state.Load() == renewing }

// Renewal returns a function that creates a new instance after a crash, unless ctx is canceled. It may
// run on another goroutine, since some modules take 100 ms to initialize. Calls to Run block until it
// finishes.
func (p *Program) Renewal(ctx context.Context) (work func()) {
	r := &p.renewal
	r.done = make(chan struct{})
	r.state.Store(renewing)
	return func() {
		r.next, r.err = p.start(func() error {
			if r.state.Load() == closed {
				return fmt.Errorf("the module was unloaded")
			}
			return ctx.Err()
		})
		if !r.state.CompareAndSwap(renewing, idle) {
			p.runtime.Close(context.Background())
		}
		close(r.done)
	}
}

// renew installs a new instance, waiting for the background renewal if there is one.
func (p *Program) renew(poll func() error) error {
	r := &p.renewal
	if r.done == nil {
		in, err := p.start(poll)
		p.use(in)
		return err
	}
	<-r.done
	in, err := r.next, r.err
	r.done, r.next, r.err = nil, instance{}, nil
	p.use(in)
	return err
}

// Close releases the program's resources. The program cannot run afterwards.
func (p *Program) Close() {
	if p.runtime != nil && p.renewal.state.Swap(closed) != renewing {
		p.runtime.Close(context.Background())
	}
}
