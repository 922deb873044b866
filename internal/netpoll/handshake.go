package netpoll

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/rawsock"
)

// HandshakeLimiter limits how many TLS handshakes use the CPU concurrently, so that a connection storm
// leaves a CPU for the event loop. A handshake that is waiting for its client does not count.
type HandshakeLimiter struct {
	sem, preferredSem chan struct{}

	mu        sync.Mutex // guards preferred
	preferred map[netip.Addr]bool
}

// maxPreferredHosts is far more than a deployment has. It only bounds the addresses of former members.
const maxPreferredHosts = 1024

// NewHandshakeLimiter returns a limiter that allows GOMAXPROCS-1 handshakes, and at least one.
func NewHandshakeLimiter() *HandshakeLimiter {
	limit := max(runtime.GOMAXPROCS(0)-1, 1)
	return &HandshakeLimiter{sem: make(chan struct{}, limit), preferredSem: make(chan struct{}, limit), preferred: map[netip.Addr]bool{}}
}

// Prefer moves the handshakes of a host to a second queue, which has a limit of the same size.
func (g *HandshakeLimiter) Prefer(host netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.preferred) >= maxPreferredHosts {
		clear(g.preferred)
	}
	g.preferred[host] = true
}

func (g *HandshakeLimiter) semaphoreFor(nc net.Conn) chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if from, isTCP := nc.RemoteAddr().(*net.TCPAddr); isTCP && g.preferred[from.AddrPort().Addr().Unmap()] {
		return g.preferredSem
	}
	return g.sem
}

// ErrClosedBeforeHandshake means that the client disconnected without sending data, as a TCP health
// check does.
var ErrClosedBeforeHandshake = errors.New("the client disconnected without sending data")

// longQueueTime is the wait for a handshake after which its client may have timed out.
const longQueueTime = 100 * time.Millisecond

var errAbandoned = errors.New("the client disconnected while it waited for the handshake")

// Handshake wraps nc in a [TLSTransport] and passes it to handshake, which must return the established
// TLS connection. On Linux, a [Poller] can serve the result without extra goroutines.
func (g *HandshakeLimiter) Handshake(nc net.Conn, handshake func(net.Conn) (net.Conn, error)) (net.Conn, error) {
	w := &TLSTransport{Conn: rawsock.Wrap(nc), sem: g.semaphoreFor(nc), acceptedAt: time.Now()}
	w.sem <- struct{}{}
	secured, err := handshake(w)
	<-w.sem
	w.sem = nil
	if !w.gotData && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		return nil, ErrClosedBeforeHandshake
	}
	return secured, err
}

// TLSTransport is the transport under a TLS connection. It is a blocking [net.Conn] during the
// handshake, and becomes non-blocking if a Poller takes it over.
type TLSTransport struct {
	net.Conn
	// Anonymous is set by a client that is certain to present no certificate.
	Anonymous bool

	sem        chan struct{} // the limiter's semaphore; nil after the handshake
	acceptedAt time.Time
	gotData    bool          // the client sent data during the handshake
	loop       io.ReadWriter // non-blocking I/O; nil until a Poller takes over
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// TLSTransportDialer wraps the connections of dial in a [TLSTransport].
func TLSTransportDialer(dial dialFunc, anonymous bool) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &TLSTransport{Conn: rawsock.Wrap(nc), Anonymous: anonymous}, nil
	}
}

// Read implements [net.Conn]. During the handshake it releases the semaphore while blocked.
func (w *TLSTransport) Read(p []byte) (int, error) {
	switch {
	case w.loop != nil:
		return w.loop.Read(p)
	case w.sem == nil:
		return w.Conn.Read(p)
	}
	<-w.sem
	n, err := w.Conn.Read(p)
	isHello := !w.gotData && n > 0
	w.gotData = w.gotData || n > 0
	// A queue of clients that have given up would never drain, because they return at its end.
	if w.sem <- struct{}{}; isHello && time.Since(w.acceptedAt) >= longQueueTime && connClosed(w.Conn) {
		return 0, errAbandoned
	}
	return n, err
}

func (w *TLSTransport) Write(p []byte) (int, error) {
	if w.loop != nil {
		return w.loop.Write(p)
	}
	return w.Conn.Write(p)
}

// Close is a no-op once a Poller owns the socket.
func (w *TLSTransport) Close() error {
	if w.loop != nil {
		return nil
	}
	return w.Conn.Close()
}

// SetWriteDeadline is a no-op once a Poller owns the socket. crypto/tls calls it before sending
// close_notify.
func (w *TLSTransport) SetWriteDeadline(t time.Time) error {
	if w.loop != nil {
		return nil
	}
	return w.Conn.SetWriteDeadline(t)
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (w *TLSTransport) NetConn() net.Conn { return w.Conn }
