package vedettetest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// Node is a [Server], a [Sentinel], or the clients of a [Set].
type Node interface{ base() *node }

// node is a restartable server or sentinel on its own simulated host.
type node struct {
	t     testing.TB
	net   *network
	kind  string // "server", "sentinel" or "proxy", for messages
	host  *memnet.Host
	addr  string // public address, used by clients and advertised to other nodes
	inner string // address on the in-memory network
	port  *port  // real TCP port; nil in a synctest bubble
	// build creates a new instance from the node's persisted state.
	build      func(*process) (run func(context.Context) error, err error)
	afterStart func() error // runs once the node accepts commands
	crash      func()       // simulates a crash's effect on the disk
	erase      func() error // wipes the disk

	lifecycle chan struct{} // channel-based mutex that serializes start and stop

	mu   sync.Mutex // guards proc; not held while waiting
	proc *process   // nil before the first start
}

// process is one run of a node, from start to exit.
type process struct {
	*memnet.Life
	gate     gate
	ready    chan struct{} // closed once the node accepts commands
	done     chan struct{} // closed once all its goroutines have exited
	err      error         // exit error; valid after done is closed
	cancel   context.CancelCauseFunc
	listener net.Listener // real TCP listener; nil in a synctest bubble
}

var errExitedEarly = errors.New("exited during startup")

// start starts the node and waits until it accepts commands. It does nothing if the node is running.
func (n *node) start() error {
	<-n.lifecycle
	defer func() { n.lifecycle <- struct{}{} }()
	if n.lastProcess().running() {
		return nil
	}
	l := &process{Life: memnet.NewLife(n.host), ready: make(chan struct{}), done: make(chan struct{})}
	run, err := n.build(l)
	if err != nil {
		return fmt.Errorf("%s %s: %w", n.kind, n.addr, err)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	l.cancel = cancel
	go func() {
		defer close(l.done)
		l.err = run(ctx)
		cancel(nil)
	}()
	select {
	case <-l.ready:
	case <-l.done:
		return fmt.Errorf("%s %s: %w", n.kind, n.addr, errors.Join(errExitedEarly, l.err))
	}
	n.mu.Lock()
	n.proc = l
	n.mu.Unlock()
	if n.port != nil {
		if l.listener, err = n.listen(ctx); err != nil {
			return err
		}
	}
	return n.afterStart()
}

// lastProcess returns the current or most recent process, or nil if the node was never started.
func (n *node) lastProcess() *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.proc
}

// running reports whether l is non-nil and has not exited.
func (l *process) running() bool {
	if l == nil {
		return false
	}
	select {
	case <-l.done:
		return false
	default:
		return true
	}
}

// responsive reports whether the node is running and not frozen.
func (n *node) responsive() bool {
	l := n.lastProcess()
	return l.running() && !l.gate.isShut()
}

func (n *node) reaches(other *node) bool { return n.net.memory.Reaches(n.host.IP(), other.host.IP()) }

// listen proxies connections from the node's real TCP port until ctx is canceled.
func (n *node) listen(ctx context.Context) (net.Listener, error) {
	ln, err := n.port.listen()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { ln.Close() })
	n.net.relays.Go(func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			n.net.relays.Go(func() { n.net.proxyClient(ctx, client, n.inner) })
		}
	})
	return ln, nil
}

// stop terminates the node with cause as the simulated signal. With crash, its connections are severed
// first, so that other nodes see no graceful shutdown.
func (n *node) stop(cause error, crash bool) {
	<-n.lifecycle
	defer func() { n.lifecycle <- struct{}{} }()
	l := n.lastProcess()
	if l == nil || l.Ended() {
		return
	}
	if l.listener != nil {
		l.listener.Close()
	}
	killed := crash && l.running() // a killed process may return an error
	if crash {
		l.End()
		n.crash()
	}
	n.host.Thaw()
	l.gate.open()
	l.cancel(cause)
	<-l.done
	l.End()
	if l.err != nil && !killed {
		n.t.Errorf("vedettetest: %s %s: %v", n.kind, n.addr, l.err)
	}
}

func (n *node) base() *node { return n }

// Addr returns the address for clients, "127.0.0.1:port".
func (n *node) Addr() string { return n.addr }

// Port is the port of Addr.
func (n *node) Port() string {
	_, port, _ := net.SplitHostPort(n.addr)
	return port
}

// Kill simulates kill -9: the node's connections close and new ones are refused.
func (n *node) Kill() { n.stop(signal{syscall.SIGINT}, true) }

// Stop shuts the node down gracefully, like SIGTERM.
func (n *node) Stop() { n.stop(signal{syscall.SIGTERM}, false) }

// Restart starts the node on the same address, with the data it had when it was stopped or killed. A
// running node is killed first.
func (n *node) Restart() {
	n.t.Helper()
	n.Kill()
	if err := n.start(); err != nil {
		n.t.Fatalf("vedettetest: %v", err)
	}
}

// RestartEmpty is like Restart, but wipes the node's disk.
func (n *node) RestartEmpty() {
	n.t.Helper()
	n.Kill()
	if err := n.erase(); err != nil {
		n.t.Fatalf("vedettetest: %v", err)
	}
	n.Restart()
}

// Freeze suspends the node like SIGSTOP. Clients can connect and send commands, but get no replies
// until Thaw.
func (n *node) Freeze() {
	if l := n.lastProcess(); l.running() {
		l.gate.shut()
		n.host.Freeze()
	}
}

// Thaw resumes a frozen node, which then processes the commands it received meanwhile.
func (n *node) Thaw() {
	if l := n.lastProcess(); l.running() {
		n.host.Thaw()
		l.gate.open()
	}
}

// signal is a context cancellation cause that servers and sentinels treat as an OS signal.
type signal struct{ syscall.Signal }

func (s signal) Error() string            { return s.String() }
func (s signal) Received() syscall.Signal { return s.Signal }

// gate blocks a node's event loop while the node is frozen.
type gate struct {
	mu     sync.Mutex    // guards closed; not held while waiting
	closed chan struct{} // non-nil while frozen
}

func (g *gate) wait() {
	g.mu.Lock()
	closed := g.closed
	g.mu.Unlock()
	if closed != nil {
		<-closed
	}
}

func (g *gate) shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed == nil {
		g.closed = make(chan struct{})
	}
}

func (g *gate) isShut() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed != nil
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed != nil {
		close(g.closed)
		g.closed = nil
	}
}
