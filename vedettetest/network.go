package vedettetest

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// nodesMost is how many replicas and sentinels a set may have: each has an address of its own.
const nodesMost = 250

// network is where the nodes of a test meet. Between them everything is in memory, where
// faults are easy to have; clients come in through ports of the machine.
type network struct {
	memory  *memnet.Network
	clients *memnet.Host // where everything comes from that is no node
	// observer is where the helpers ask from: no fault concerns it.
	observer *memnet.Host
	// apart: the test runs in a bubble of testing/synctest, so nothing can have a port of the
	// machine, whose time is another.
	apart bool
	over  context.Context // ends with the test
	end   context.CancelFunc
	// relays are the goroutines between the machine and the memory.
	relays sync.WaitGroup

	mu    sync.Mutex       // guards nodes
	nodes map[string]*node // by address
}

// newNetwork makes one that the end of the test ends, with all its nodes.
func newNetwork(t testing.TB) *network {
	w := &network{memory: memnet.New(1), apart: inBubble(t), nodes: map[string]*node{}}
	w.observer, w.clients = w.memory.Host("127.0.0.1"), w.memory.Host("127.0.0.2")
	w.over, w.end = context.WithCancel(context.Background())
	t.Cleanup(func() { w.close(t) })
	return w
}

// inBubble reports whether a test runs in a bubble of testing/synctest: Deadline panics there.
func inBubble(t testing.TB) (yes bool) {
	defer func() { yes = recover() != nil }()
	if t, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		t.Deadline()
	}
	return false
}

func (w *network) close(t testing.TB) {
	var ends sync.WaitGroup
	for _, n := range w.nodes {
		ends.Go(func() { n.stop(nil, true) })
	}
	ends.Wait()
	w.clients.Kill()
	w.observer.Kill()
	w.end()
	w.relays.Wait()
	for _, n := range w.nodes {
		if n.port != nil {
			n.port.free()
		}
	}
}

// add makes a node, with a host and an address.
func (w *network) add(t testing.TB, what string, port int) (*node, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := &node{
		t: t, net: w, what: what, turn: make(chan struct{}, 1),
		host: w.memory.Host(fmt.Sprintf("127.0.0.%d", len(w.nodes)+3)),
	}
	n.turn <- struct{}{}
	ip := n.host.IP()
	if !w.apart {
		var err error
		if n.port, err = reserve(); err != nil {
			return nil, err
		}
		ip, port = "127.0.0.1", n.port.number
	}
	n.addr, n.inner = fmt.Sprintf("%s:%d", ip, port), fmt.Sprintf("%s:%d", n.host.IP(), port)
	w.nodes[n.addr] = n
	return n, nil
}

func (w *network) node(addr string) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[addr]
}

// dialFunc is how programs and clients connect.
type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// dial connects to a node by its address, given the dialler of a host.
func (w *network) dial(from dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if n := w.node(addr); n != nil {
			return from(ctx, network, n.inner)
		}
		if w.apart {
			return from(ctx, network, addr)
		}
		return w.leave(ctx, network, addr, from)
	}
}

// leave connects a host to what is no node of ours, by way of the clients' host: so faults
// count there, too.
func (w *network) leave(ctx context.Context, network, addr string, from dialFunc) (net.Conn, error) {
	other, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	gate, err := w.clients.Listen(":0")
	if err != nil {
		other.Close()
		return nil, err
	}
	w.relays.Go(func() {
		inner, err := gate.Accept()
		gate.Close()
		if err != nil {
			other.Close()
			return
		}
		w.relay(other, inner)
	})
	conn, err := from(ctx, network, gate.Addr().String())
	if err != nil {
		gate.Close()
	}
	return conn, err
}

// admit connects a client from the machine to a node.
func (w *network) admit(ctx context.Context, client net.Conn, inner string) {
	server, err := w.clients.Dial(ctx, "tcp", inner)
	if err != nil {
		client.Close()
		return
	}
	w.relay(client, server)
}

// relay passes on what both say until the inner one has ended; the outer one may say before
// that he has nothing more to say.
func (w *network) relay(outer, inner net.Conn) {
	defer context.AfterFunc(w.over, func() { outer.Close() })()
	var said sync.WaitGroup
	said.Go(func() {
		_, _ = io.Copy(inner, outer)
		_ = inner.(interface{ CloseWrite() error }).CloseWrite()
	})
	_, _ = io.Copy(outer, inner)
	outer.Close()
	inner.Close()
	said.Wait()
}
