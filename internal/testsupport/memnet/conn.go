package memnet

import (
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// conn implements net.Conn for one end of a link.
type conn struct{ end *end }

func (c *conn) Read(b []byte) (n int, err error) {
	e := c.end
	err = e.await(&e.readDeadline, func(time.Time) (bool, error) {
		if len(b) == 0 {
			return true, nil
		}
		n, err = e.read(b)
		return n > 0, err
	})
	if err == io.EOF {
		return 0, err
	}
	return n, c.opError("read", err)
}

func (c *conn) Write(b []byte) (n int, err error) {
	e := c.end
	err = e.await(&e.writeDeadline, func(now time.Time) (bool, error) {
		for { // retry, because a partial write may already have triggered a reset
			k, err := e.write(b[n:], now)
			n += k
			if n == len(b) || err != nil {
				return true, err
			}
			if k == 0 {
				return false, nil
			}
		}
	})
	return n, c.opError("write", err)
}

// Unread reports whether received data is waiting to be read.
func (c *conn) Unread() bool {
	e := c.end
	e.link.net.mu.Lock()
	defer e.link.net.mu.Unlock()
	e.link.deliverDue(time.Now())
	return len(e.arrived) > 0
}

// Close closes both directions. Data already written is still delivered.
func (c *conn) Close() error {
	e := c.end
	e.link.net.mu.Lock()
	defer e.link.net.mu.Unlock()
	if e.closed {
		return c.opError("close", net.ErrClosed)
	}
	e.shut(finSegment)
	return nil
}

// CloseWrite half-closes the connection: the peer gets EOF, and reads still work.
func (c *conn) CloseWrite() error {
	e := c.end
	e.link.net.mu.Lock()
	defer e.link.net.mu.Unlock()
	if e.closed {
		return c.opError("close", net.ErrClosed)
	}
	if !e.writeClosed {
		e.writeClosed = true
		now := time.Now()
		e.send(segment{kind: finSegment}, now)
		e.link.deliverDue(now)
		e.link.notify()
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr { return c.end.host.addr(c.end.port) }

func (c *conn) RemoteAddr() net.Addr { return c.end.peer.host.addr(c.end.peer.port) }

func (c *conn) SetDeadline(t time.Time) error { return c.setDeadlines(&t, &t) }

func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadlines(&t, nil) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(nil, &t) }

func (c *conn) setDeadlines(read, write *time.Time) error {
	e := c.end
	e.link.net.mu.Lock()
	defer e.link.net.mu.Unlock()
	if e.closed {
		return c.opError("set", net.ErrClosed)
	}
	if read != nil {
		e.readDeadline = *read
	}
	if write != nil {
		e.writeDeadline = *write
	}
	e.link.notify()
	return nil
}

func (c *conn) opError(op string, err error) error {
	if err == nil {
		return nil
	}
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// await retries try on every state change until it finishes or fails. As in package net, an expired
// deadline takes priority. On a frozen host, await blocks until the thaw regardless of the deadline.
func (e *end) await(deadline *time.Time, try func(now time.Time) (done bool, err error)) error {
	n := e.link.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		now := time.Now()
		e.link.deliverDue(now)
		if e.closed {
			return e.closedError()
		}
		until := e.link.nextDue()
		if !e.host.frozen {
			if !deadline.IsZero() && !now.Before(*deadline) {
				return os.ErrDeadlineExceeded
			}
			if done, err := try(now); done || err != nil {
				return err
			}
			until = earlier(e.link.nextDue(), *deadline)
		}
		wake := e.link.waiting()
		n.mu.Unlock()
		waitFor(wake, now, until)
		n.mu.Lock()
	}
}

func (e *end) closedError() error {
	if e.reset {
		return syscall.ECONNRESET
	}
	return net.ErrClosed
}

// read and write are called with the network locked.

func (e *end) read(b []byte) (n int, err error) {
	switch {
	case len(e.arrived) > 0:
		n = copy(b, e.arrived)
		e.arrived = e.arrived[n:]
		e.bytes -= n
		e.link.notify() // wake a peer blocked on a full buffer
		return n, nil
	case e.eof:
		return 0, io.EOF
	case e.reset:
		return 0, syscall.ECONNRESET
	}
	return 0, nil
}

// write sends as much of b as fits in the peer's buffer.
func (e *end) write(b []byte, now time.Time) (n int, err error) {
	switch {
	case e.reset && !e.eof:
		return 0, syscall.ECONNRESET
	case e.reset, e.writeClosed:
		return 0, syscall.EPIPE
	}
	n = min(len(b), BufferBytes-e.peer.bytes)
	if n > 0 {
		e.send(segment{kind: dataSegment, data: append([]byte(nil), b[:n]...)}, now)
		e.link.deliverDue(now)
		e.link.notify()
	}
	return n, nil
}

// earlier returns the earlier of a and b, treating the zero time as never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// waitFor blocks until wake is closed or the time until is reached. A zero until means no timeout.
func waitFor(wake <-chan struct{}, now, until time.Time) {
	if until.IsZero() {
		<-wake
		return
	}
	t := time.NewTimer(until.Sub(now))
	defer t.Stop()
	select {
	case <-wake:
	case <-t.C:
	}
}
