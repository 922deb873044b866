package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// conn is a connection to a sentinel that forwards it to a data server.
type conn struct {
	net.Conn
	in     io.Reader // may hold bytes that arrived together with the sentinel's reply
	forget func()    // if set, called on Close
	closed atomic.Bool
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.Read(p)
	return n, c.explain(err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

// explain turns any error after Close into [net.ErrClosed]. An EOF would mean that the server has disconnected
// the client on purpose.
func (c *conn) explain(err error) error {
	if err != nil && c.closed.Load() {
		return net.ErrClosed
	}
	return err
}

func (c *conn) Close() error {
	c.closed.Store(true)
	if c.forget != nil {
		c.forget()
	}
	return c.Conn.Close()
}

// NetConn gives access to the socket's options.
func (c *conn) NetConn() net.Conn { return c.Conn }

// routeError is a failure to connect through a sentinel. It hides its cause from errors.Is, because a caller
// would attribute a refused connection or a rejected password to the data server.
type routeError struct {
	reason string
	// lasting means that the sentinel will refuse until it is upgraded or reconfigured.
	lasting bool
}

func (e *routeError) Error() string { return e.reason }

// connect opens a connection to addr on a route.
func (d *Dialer) connect(ctx context.Context, route, addr string) (net.Conn, error) {
	if route == direct {
		return d.opts.Direct(ctx, "tcp", addr)
	}
	nc, err := d.connectThrough(ctx, route, addr)
	if err == nil {
		return nc, nil
	}
	var reply *resp.Error
	lasting := errors.As(err, &reply) && reply.Prefix() != "TRYAGAIN"
	return nil, &routeError{"sentinel " + route + ": " + client.Reason(err), lasting}
}

func (d *Dialer) connectThrough(ctx context.Context, sentinel, addr string) (net.Conn, error) {
	c, err := client.Dial(ctx, "tcp", sentinel, d.opts.Sentinel)
	if err != nil {
		return nil, err
	}
	if _, err = c.Do(ctx, "SENTINEL", "RELAY", *d.master.Load(), addr); err == nil {
		err = c.NetConn().SetDeadline(time.Time{})
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return &conn{Conn: c.NetConn(), in: c.Reader()}, nil
}
