package web

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/proxyproto"
)

// limitListener registers accepted connections with a connLimiter. It skips the PROXY protocol header of a
// load balancer, and wraps them in TLS if handshake is set.
type limitListener struct {
	net.Listener
	ctx       context.Context // canceled when the port closes
	limiter   *connLimiter
	handshake HandshakeFunc
	balancers proxyproto.Senders
}

func (d *limitListener) Accept() (net.Conn, error) {
	for {
		conn, err := d.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if d.balancers.Include(conn) {
			conn = balancerConn{withHandshake(d.ctx, conn, skipHeader)}
		}
		if d.handshake != nil {
			conn = withHandshake(d.ctx, conn, d.handshake)
		}
		if g := d.limiter.admit(conn); g != nil {
			return g, nil
		}
		conn.Close()
	}
}

// connLimiter limits a port to maxConnections. At the limit, a new connection evicts the one that has
// been idle longest, so idle clients cannot lock out others, such as health checks.
type connLimiter struct {
	mu   sync.Mutex // guards what follows
	busy ordered.Map[*trackedConn, struct{}]
	idle ordered.Map[*trackedConn, struct{}] // no request in progress; longest idle first
}

// trackedConn is a connection that counts toward the limit until it is closed.
type trackedConn struct {
	net.Conn
	limiter      *connLimiter
	lastActivity atomic.Int64 // time of the last read or write, in Unix ns
}

// stallTimeout is how long a connection may transfer nothing in mid-request before it can be evicted
// too.
const stallTimeout = time.Second

// admit starts tracking conn. It returns nil if the limit is reached and no connection can be evicted.
func (h *connLimiter) admit(conn net.Conn) *trackedConn {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.busy.Len()+h.idle.Len() >= maxConnections {
		victim := h.evictionCandidate(now)
		if victim == nil {
			return nil
		}
		h.remove(victim)
		go victim.Close() // may block while sending the TLS close_notify alert
	}
	g := &trackedConn{Conn: conn, limiter: h}
	g.lastActivity.Store(now.UnixNano())
	h.idle.Set(g, struct{}{})
	return g
}

func (h *connLimiter) remove(g *trackedConn) {
	h.busy.Delete(g)
	h.idle.Delete(g)
}

// evictionCandidate returns the longest-idle connection, or else the longest-stalled one. It returns
// nil if all are making progress.
func (h *connLimiter) evictionCandidate(now time.Time) (victim *trackedConn) {
	for g := range h.idle.All() {
		return g
	}
	since := now.Add(-stallTimeout).UnixNano()
	for g := range h.busy.All() {
		if at := g.lastActivity.Load(); at < since {
			victim, since = g, at
		}
	}
	return victim
}

// onConnState is the http.Server.ConnState hook. It moves conn between the busy and idle sets.
func (h *connLimiter) onConnState(conn net.Conn, state http.ConnState) {
	g, ok := conn.(*trackedConn)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case !ok:
	case state == http.StateActive && h.idle.Delete(g):
		h.busy.Set(g, struct{}{})
	case state == http.StateIdle && h.busy.Delete(g):
		h.idle.Set(g, struct{}{})
	}
}

func (g *trackedConn) Read(b []byte) (int, error) { return g.recordActivity(g.Conn.Read(b)) }

func (g *trackedConn) Write(b []byte) (int, error) { return g.recordActivity(g.Conn.Write(b)) }

func (g *trackedConn) recordActivity(n int, err error) (int, error) {
	if n > 0 {
		g.lastActivity.Store(time.Now().UnixNano())
	}
	return n, err
}

func (g *trackedConn) Close() error {
	g.limiter.mu.Lock()
	g.limiter.remove(g)
	g.limiter.mu.Unlock()
	return g.Conn.Close()
}

// lazyConn defers a handshake to the first Read or Write, so that it does not block the accept
// loop.
type lazyConn struct {
	net.Conn  // the raw connection; its deadlines also apply to the handshake
	handshake func() (net.Conn, error)
	done      atomic.Pointer[net.Conn]
}

func withHandshake(ctx context.Context, conn net.Conn, handshake HandshakeFunc) *lazyConn {
	s := &lazyConn{Conn: conn}
	s.handshake = sync.OnceValues(func() (net.Conn, error) {
		c, err := handshake(ctx, conn)
		if err == nil {
			s.done.Store(&c)
		}
		return c, err
	})
	return s
}

func (s *lazyConn) Read(b []byte) (int, error) {
	c, err := s.handshake()
	if err != nil {
		return 0, err
	}
	return c.Read(b)
}

func (s *lazyConn) Write(b []byte) (int, error) {
	c, err := s.handshake()
	if err != nil {
		return 0, err
	}
	return c.Write(b)
}

func (s *lazyConn) Close() error {
	if c := s.done.Load(); c != nil {
		return (*c).Close()
	}
	return s.Conn.Close()
}

// balancerConn is a load balancer's connection, whose handshake is an optional PROXY protocol header.
type balancerConn struct{ *lazyConn }

// RemoteAddr waits for the header. net/http calls it on the connection's goroutine, before it sets a deadline.
func (b balancerConn) RemoteAddr() net.Addr {
	if c, err := b.handshake(); err == nil {
		return c.RemoteAddr()
	}
	return b.Conn.RemoteAddr()
}

func skipHeader(_ context.Context, conn net.Conn) (net.Conn, error) {
	rest, err := proxyproto.Skip(conn)
	if err != nil {
		conn.Close()
	}
	if errors.Is(err, proxyproto.ErrUnused) {
		return nil, io.EOF // so that it does not count as a failed TLS handshake
	}
	return rest, err
}
