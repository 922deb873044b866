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

// maxNodes limits a set's replicas plus sentinels, since each needs its own 127.0.0.x address.
const maxNodes = 250

// network connects a test's nodes in memory, which makes fault injection easy. Clients connect through
// real TCP ports that are proxied into it.
type network struct {
	memory  *memnet.Network
	clients *memnet.Host // source host of all external connections
	// observer is the host that the helpers connect from. Injected partitions never affect it.
	observer *memnet.Host
	// virtual is true inside a testing/synctest bubble, where real sockets cannot be used because they
	// do not follow virtual time.
	virtual bool
	ctx     context.Context // canceled when the test ends
	cancel  context.CancelFunc
	// relays tracks the goroutines that proxy between real and in-memory connections.
	relays sync.WaitGroup

	mu    sync.Mutex       // guards nodes
	nodes map[string]*node // by address
}

// newNetwork creates a network that is shut down, with all its nodes, when the test ends.
func newNetwork(t testing.TB) *network {
	w := &network{memory: memnet.New(1), virtual: inBubble(t), nodes: map[string]*node{}}
	w.observer, w.clients = w.memory.Host("127.0.0.1"), w.memory.Host("127.0.0.2")
	w.ctx, w.cancel = context.WithCancel(context.Background())
	t.Cleanup(func() { w.close(t) })
	return w
}

// inBubble reports whether t runs in a testing/synctest bubble. It relies on t.Deadline panicking
// there.
func inBubble(t testing.TB) (yes bool) {
	defer func() { yes = recover() != nil }()
	if t, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		t.Deadline()
	}
	return false
}

func (w *network) close(t testing.TB) {
	var wg sync.WaitGroup
	for _, n := range w.nodes {
		wg.Go(func() { n.stop(nil, true) })
	}
	wg.Wait()
	w.clients.Kill()
	w.observer.Kill()
	w.cancel()
	w.relays.Wait()
	for _, n := range w.nodes {
		if n.port != nil {
			n.port.free()
		}
	}
}

// add creates a node with its own simulated host and address, before any node has started.
func (w *network) add(t testing.TB, kind string, port int) (*node, error) {
	return w.addOn(t, kind, w.memory.Host(fmt.Sprintf("127.0.0.%d", len(w.nodes)+3)), port)
}

// addOn creates a node on an existing host.
func (w *network) addOn(t testing.TB, kind string, host *memnet.Host, port int) (*node, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := &node{t: t, net: w, kind: kind, lifecycle: make(chan struct{}, 1), host: host}
	n.lifecycle <- struct{}{}
	ip := n.host.IP()
	if !w.virtual {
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

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// dial wraps a simulated host's dialer to translate nodes' public addresses to in-memory ones.
func (w *network) dial(from dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if n := w.node(addr); n != nil {
			return from(ctx, network, n.inner)
		}
		if w.virtual {
			return from(ctx, network, addr)
		}
		return w.dialExternal(ctx, network, addr, from)
	}
}

// dialExternal connects a simulated host to a real address. It proxies through the simulated host
// w.clients, so that injected faults still apply.
func (w *network) dialExternal(ctx context.Context, network, addr string, from dialFunc) (net.Conn, error) {
	other, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	ln, err := w.clients.Listen(":0")
	if err != nil {
		other.Close()
		return nil, err
	}
	w.relays.Go(func() {
		inner, err := ln.Accept()
		ln.Close()
		if err != nil {
			other.Close()
			return
		}
		w.relay(other, inner)
	})
	conn, err := from(ctx, network, ln.Addr().String())
	if err != nil {
		ln.Close()
	}
	return conn, err
}

// proxyClient proxies a real TCP connection to a node's in-memory address.
func (w *network) proxyClient(ctx context.Context, client net.Conn, inner string) {
	server, err := w.clients.Dial(ctx, "tcp", inner)
	if err != nil {
		client.Close()
		return
	}
	w.relay(client, server)
}

// relay copies data in both directions until inner closes. EOF from outer is forwarded as a half-close.
func (w *network) relay(outer, inner net.Conn) {
	defer context.AfterFunc(w.ctx, func() { outer.Close() })()
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(inner, outer)
		_ = inner.(interface{ CloseWrite() error }).CloseWrite()
	})
	_, _ = io.Copy(outer, inner)
	outer.Close()
	inner.Close()
	wg.Wait()
}
