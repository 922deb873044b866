package peerconn

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Connection pool limits.
const (
	maxIdleConns    = 16 // per address
	maxPooledAddrs  = 256
	idleConnTimeout = 30 * time.Second
)

// replyLimits returns the size limits for a peer's reply.
func replyLimits() resp.ReaderLimits {
	return resp.ReaderLimits{BytesMax: failover.MaxCommandBytes, ElemsMax: 64, DepthMax: 2}
}

// connPool sends commands to peers over pooled connections. It is safe for concurrent use.
type connPool struct {
	options func() client.Options

	mu     sync.Mutex // guards the fields below; not held during I/O
	idle   map[string][]idleConn
	closed bool
}

type idleConn struct {
	conn  *client.Conn
	since time.Time
}

// Reply is a reply plus the fingerprint of the key that authenticated its connection.
type Reply struct {
	resp.Value
	Key string
}

// Do sends one command and returns the reply. An error reply is a [*resp.Error]. If a pooled connection
// turns out to be dead, Do retries once on a new one, so the command may execute twice.
func (c *connPool) Do(ctx context.Context, addr string, args ...any) (Reply, error) {
	return c.Request(ctx, addr, false, args...)
}

// Request is like Do, but sends a confidential command only over an authenticated connection.
func (c *connPool) Request(ctx context.Context, addr string, confidential bool, args ...any) (Reply, error) {
	if conn := c.get(addr); conn != nil && confidential && AuthenticatedKey(conn.NetConn()) == "" {
		conn.Close()
	} else if conn != nil {
		v, err := conn.Do(ctx, args...)
		if IsReply(err) {
			c.put(addr, conn)
			return Reply{v, AuthenticatedKey(conn.NetConn())}, err
		}
		conn.Close()
		c.CloseIdleTo(addr)
		if ctx.Err() != nil {
			return Reply{}, err
		}
	}
	opts := c.options()
	opts.Limits = replyLimits()
	conn, err := client.Dial(ctx, "tcp", addr, opts)
	if err != nil {
		return Reply{}, err
	}
	if confidential && AuthenticatedKey(conn.NetConn()) == "" {
		conn.Close()
		return Reply{}, ErrUnauthenticated
	}
	v, err := conn.Do(ctx, args...)
	if IsReply(err) {
		c.put(addr, conn)
	} else {
		conn.Close()
	}
	return Reply{v, AuthenticatedKey(conn.NetConn())}, err
}

// IsReply reports whether err is nil or an error reply, as opposed to a transport failure.
func IsReply(err error) bool {
	var refused *resp.Error
	return err == nil || errors.As(err, &refused)
}

func (c *connPool) get(addr string) *client.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conns := c.idle[addr]; len(conns) > 0; conns = c.idle[addr] {
		last := conns[len(conns)-1]
		c.idle[addr] = conns[:len(conns)-1]
		if time.Since(last.since) < idleConnTimeout {
			return last.conn
		}
		last.conn.Close()
	}
	delete(c.idle, addr)
	return nil
}

func (c *connPool) put(addr string, conn *client.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	full := len(c.idle[addr]) >= maxIdleConns || len(c.idle) >= maxPooledAddrs
	if c.closed || full {
		conn.Close()
		return
	}
	if c.idle == nil {
		c.idle = map[string][]idleConn{}
	}
	c.idle[addr] = append(c.idle[addr], idleConn{conn, time.Now()})
}

// Close closes the idle connections and disables pooling.
func (c *connPool) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.CloseIdle()
}

// CloseIdleTo closes the idle connections to addr, which may be broken.
func (c *connPool) CloseIdleTo(addr string) {
	c.mu.Lock()
	conns := c.idle[addr]
	delete(c.idle, addr)
	c.mu.Unlock()
	for _, i := range conns {
		i.conn.Close()
	}
}

// CloseIdle closes the idle connections, whose authentication is outdated after a key change.
func (c *connPool) CloseIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conns := range c.idle {
		for _, i := range conns {
			i.conn.Close()
		}
	}
	c.idle = nil
}
