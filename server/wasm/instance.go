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

// instance is a module with a memory, which runs commands.
type instance struct {
	api.Module                // nil: there is none
	commands   []api.Function // by their numbers
}

// startTime is how long the code may take that a module runs when it is loaded.
const startTime = time.Minute

// start makes an instance. What a module runs then can do nothing but compute; refusal, which is asked
// from time to time, may end it.
func (p *Program) start(refusal func() error) (in instance, err error) {
	deadline := time.Now().Add(startTime)
	poll := func() error {
		if err := refusal(); err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the module was not ready after %v", startTime)
		}
		return nil
	}
	p.call = call{poll: poll, polled: time.Now(), args: p.opt.Args}
	defer func() {
		if p.call.away == nil { // else the server has stopped in its midst
			if r := recover(); r != nil {
				err = &Crash{Module: p.Name, Cause: fmt.Sprint(r)}
			}
		}
		p.call = call{}
	}()
	out := &lines{p: p}
	conf := wazero.NewModuleConfig().WithName("").WithStartFunctions("_initialize").
		WithRandSource(rand.Reader).WithSysWalltime().WithSysNanotime().WithStdout(out).WithStderr(out)
	m, err := p.runtime.InstantiateModule(withMemory(context.Background()), p.code, conf)
	if p.call.away != nil {
		panic(fmt.Sprintf("%v, while module %s starts\n%s", err, p.Name, p.call.stack))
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

// use has commands run in an instance.
func (p *Program) use(in instance) {
	p.instance, p.taken = in, 0
	if in.Module != nil {
		p.measure()
	}
}

// Memory is how many bytes of memory the module has taken.
func (p *Program) Memory() int { return p.taken }

func (p *Program) measure() {
	if mem := p.instance.Memory(); mem != nil {
		p.taken = int(mem.Size())
	}
}

// renewal is the making of the instance that follows a crash, on another goroutine. Nothing else may
// use the call of the program until it is done.
type renewal struct {
	state atomic.Int32
	done  chan struct{} // closed when next and err are there; nil if none was begun
	next  instance
	err   error
}

// The states of a renewal.
const (
	idle    int32 = iota
	renewed       // it is being made
	closed        // the program is: who makes it gives back what the program has
)

// Crashed reports whether the next call needs a new instance, which nobody makes yet.
func (p *Program) Crashed() bool { return p.instance.Module == nil && p.renewal.done == nil }

// Renewing reports whether the next call would have to wait for its instance.
func (p *Program) Renewing() bool { return p.renewal.state.Load() == renewed }

// Renewal makes a new instance after a crash, until ctx ends: work, which may run on another goroutine.
// Some modules need a tenth of a second for it. Calls that come earlier wait.
func (p *Program) Renewal(ctx context.Context) (work func()) {
	r := &p.renewal
	r.done = make(chan struct{})
	r.state.Store(renewed)
	return func() {
		r.next, r.err = p.start(func() error {
			if r.state.Load() == closed {
				return fmt.Errorf("the module is gone")
			}
			return ctx.Err()
		})
		if !r.state.CompareAndSwap(renewed, idle) {
			p.runtime.Close(context.Background())
		}
		close(r.done)
	}
}

// renew gets the instance that a call needs.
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

// Close gives back what the program has. It does not run any more.
func (p *Program) Close() {
	if p.runtime != nil && p.renewal.state.Swap(closed) != renewed {
		p.runtime.Close(context.Background())
	}
}
