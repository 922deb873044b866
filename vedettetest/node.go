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
type Node interface{ itself() *node }

// node is a program on a host of its own. It can die and come back.
type node struct {
	t     testing.TB
	net   *network
	what  string // "server" or "sentinel", for messages
	host  *memnet.Host
	addr  string // for clients, and as the nodes know each other
	inner string // the same on host
	port  *port  // of the machine; nil in a bubble
	// program makes it anew, from what its disk holds.
	program func(*life) (run func(context.Context) error, err error)
	settle  func() error // what is left to do when it takes commands
	crash   func()       // what a sudden end means for its disk
	erase   func() error // makes the disk a new one

	turn chan struct{} // holds a token unless a life begins or ends

	mu   sync.Mutex // guards life; not held while waiting
	life *life      // nil before the first
}

// life is a program from its start to its end.
type life struct {
	*memnet.Life
	gate  gate
	ready chan struct{} // closed when it takes commands
	done  chan struct{} // closed when everything it started has ended
	err   error         // of its end, to be read when done
	end   context.CancelCauseFunc
	door  net.Listener // where clients come in; nil in a bubble
}

// errDied is the end of a program that did not start.
var errDied = errors.New("it has ended at once")

// start begins a life and returns when it takes commands. One that goes on is left alone.
func (n *node) start() error {
	<-n.turn
	defer func() { n.turn <- struct{}{} }()
	if n.last().runs() {
		return nil
	}
	l := &life{Life: memnet.NewLife(n.host), ready: make(chan struct{}), done: make(chan struct{})}
	run, err := n.program(l)
	if err != nil {
		return fmt.Errorf("%s %s: %w", n.what, n.addr, err)
	}
	ctx, end := context.WithCancelCause(context.Background())
	l.end = end
	go func() {
		defer close(l.done)
		l.err = run(ctx)
		end(nil)
	}()
	select {
	case <-l.ready:
	case <-l.done:
		return fmt.Errorf("%s %s: %w", n.what, n.addr, errors.Join(errDied, l.err))
	}
	n.mu.Lock()
	n.life = l
	n.mu.Unlock()
	if n.port != nil {
		if l.door, err = n.open(ctx); err != nil {
			return err
		}
	}
	return n.settle()
}

// last is the life that goes on, or the last one; nil: there was none.
func (n *node) last() *life {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.life
}

// runs reports whether it goes on.
func (l *life) runs() bool {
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

// works reports that it lives and is not frozen.
func (n *node) works() bool {
	l := n.last()
	return l.runs() && !l.gate.isShut()
}

func (n *node) reaches(other *node) bool { return n.net.memory.Reaches(n.host.IP(), other.host.IP()) }

// open lets clients in from the machine until ctx ends.
func (n *node) open(ctx context.Context) (net.Listener, error) {
	door, err := n.port.listen()
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { door.Close() })
	n.net.relays.Go(func() {
		for {
			client, err := door.Accept()
			if err != nil {
				return
			}
			n.net.relays.Go(func() { n.net.admit(ctx, client, n.inner) })
		}
	})
	return door, nil
}

// stop ends a life because of a signal. A sudden end is one that nobody hears a word of.
func (n *node) stop(cause error, sudden bool) {
	<-n.turn
	defer func() { n.turn <- struct{}{} }()
	l := n.last()
	if l == nil || l.Ended() {
		return
	}
	if l.door != nil {
		l.door.Close()
	}
	killed := sudden && l.runs() // so it may complain
	if sudden {
		l.End()
		n.crash()
	}
	n.host.Thaw()
	l.gate.open()
	l.end(cause)
	<-l.done
	l.End()
	if l.err != nil && !killed {
		n.t.Errorf("vedettetest: %s %s: %v", n.what, n.addr, l.err)
	}
}

func (n *node) itself() *node { return n }

// Addr is where clients connect: "127.0.0.1:port".
func (n *node) Addr() string { return n.addr }

// Port is the port of Addr.
func (n *node) Port() string {
	_, port, _ := net.SplitHostPort(n.addr)
	return port
}

// Kill ends it as kill -9 does: its connections close, and connecting to it is refused.
func (n *node) Kill() { n.stop(signal{syscall.SIGINT}, true) }

// Stop ends it politely, as SIGTERM does.
func (n *node) Stop() { n.stop(signal{syscall.SIGTERM}, false) }

// Restart starts it on the same address with what its disk holds: the data it had when it was
// stopped or killed. If it runs, it is killed first.
func (n *node) Restart() {
	n.t.Helper()
	n.Kill()
	if err := n.start(); err != nil {
		n.t.Fatalf("vedettetest: %v", err)
	}
}

// RestartEmpty is [Restart] with a new disk.
func (n *node) RestartEmpty() {
	n.t.Helper()
	n.Kill()
	if err := n.erase(); err != nil {
		n.t.Fatalf("vedettetest: %v", err)
	}
	n.Restart()
}

// Freeze stops it as SIGSTOP does: clients can connect and send, and nothing answers until Thaw.
func (n *node) Freeze() {
	if l := n.last(); l.runs() {
		l.gate.shut()
		n.host.Freeze()
	}
}

// Thaw lets it go on when it is frozen. It answers what has come meanwhile.
func (n *node) Thaw() {
	if l := n.last(); l.runs() {
		n.host.Thaw()
		l.gate.open()
	}
}

// signal is the reason for an end, as the programs read it from their context.
type signal struct{ syscall.Signal }

func (s signal) Error() string            { return s.String() }
func (s signal) Received() syscall.Signal { return s.Signal }

// gate is where the loop of a program waits while it is frozen.
type gate struct {
	mu     sync.Mutex    // guards closed; not held while waiting
	closed chan struct{} // nil: it is open
}

func (g *gate) turn() {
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
