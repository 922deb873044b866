package netpoll

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// tlsBufferSize is the I/O size of a TLS connection. One system call fits all that a congested tunnel has to send.
const tlsBufferSize = 128 << 10

// minTLSRead is the least ciphertext that is requested from the socket. Beyond that, a read takes only what its
// caller has room for, because the rest would have to be copied.
const minTLSRead = 16 << 10

// tlsConn is a non-blocking TLS connection. A request needs no goroutine switch, and an idle connection
// holds no goroutine and none of our buffers.
//
// crypto/tls does its I/O on a [TLSTransport], which is redirected to in and out. Reads signal "would
// block" with a Temporary error, from which crypto/tls can resume. Writes always succeed: ciphertext
// that the socket does not accept stays in out.
type tlsConn struct {
	*fdConn
	p            *Poller
	tls          *tls.Conn
	in           []byte // ciphertext to decrypt; aliases epoll.tlsReadBuf during Read
	out          []byte // ciphertext to send; aliases epoll.tlsWriteBuf during Write
	mayHaveInput bool   // input may be buffered where epoll cannot see it
	queued       bool   // currently in the poller's ready list
	wantWrite    bool   // set by WantWrite
	paused       bool   // set by PauseRead
}

// errWouldBlock is returned to crypto/tls when no ciphertext is available.
var errWouldBlock net.Error = wouldBlockError{}

type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "netpoll: read would block" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

func newTLSConn(fd *fdConn, secured *tls.Conn, w *TLSTransport) *tlsConn {
	c := &tlsConn{fdConn: fd, tls: secured, mayHaveInput: true} // the first request may have come with the end of the handshake
	fd.tlsLayer = c
	w.Conn, w.loop = nil, tlsBuffers{c}
	return c
}

func (c *tlsConn) register(p *Poller, owner any) error {
	c.p = p
	if err := c.fdConn.register(p, owner); err != nil {
		return err
	}
	if c.mayHaveInput {
		c.queueReadable()
	}
	return nil
}

func (c *tlsConn) unregister() {
	if c.queued {
		c.queued = false
		c.p.dequeue(c)
	}
	c.p = nil
	c.fdConn.unregister()
}

func (c *tlsConn) state() (owner any, write, paused bool) { return c.owner, c.wantWrite, c.paused }

// tlsBuffers exposes a tlsConn's ciphertext buffers to crypto/tls as an io.ReadWriter.
type tlsBuffers struct{ c *tlsConn }

func (w tlsBuffers) Read(p []byte) (int, error) {
	if len(w.c.in) == 0 {
		return 0, errWouldBlock
	}
	n := copy(p, w.c.in)
	w.c.in = w.c.in[n:]
	return n, nil
}

func (w tlsBuffers) Write(p []byte) (int, error) {
	w.c.out = append(w.c.out, p...)
	return len(p), nil
}

// Read reads the socket at most once and decrypts into p.
func (c *tlsConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ErrAgain
	}
	e, readErr := c.e, error(nil)
	if len(c.in) == 0 {
		if e.tlsReadBuf == nil {
			e.tlsReadBuf = make([]byte, tlsBufferSize)
		}
		n, err := c.fdConn.Read(e.tlsReadBuf[:min(max(len(p), minTLSRead), tlsBufferSize)])
		if err != nil && !errors.Is(err, ErrAgain) {
			readErr = err
		}
		c.in = e.tlsReadBuf[:n]
	}
	n, err := c.decrypt(p)
	c.mayHaveInput = err == nil
	if len(c.in) > 0 {
		c.in = slices.Clone(c.in)
	} else {
		c.in = nil
	}
	c.flushControl()
	switch {
	case n > 0:
		if c.mayHaveInput || err != nil && !errors.Is(err, errWouldBlock) {
			c.queueReadable() // deliver the remaining data, or the sticky error, next time
		}
		return n, nil
	case readErr != nil:
		return 0, readErr
	case errors.Is(err, errWouldBlock):
		return 0, ErrAgain
	}
	return 0, err
}

// decrypt fills p from the buffered ciphertext. A nil error means that more data may be available.
func (c *tlsConn) decrypt(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var m int
		m, err = c.tls.Read(p[n:])
		n += m
	}
	return n, err
}

// flushControl sends records that crypto/tls generated during a read, such as alerts and key updates.
func (c *tlsConn) flushControl() {
	if len(c.out) > 0 {
		_ = c.flush()
	}
}

func (c *tlsConn) TryCloseWrite() {
	if len(c.out) == 0 {
		c.fdConn.TryCloseWrite()
	}
}

// Write encrypts and sends up to tlsBufferSize bytes. Unsent ciphertext is buffered, and later writes
// return ErrAgain until it is flushed.
func (c *tlsConn) Write(p []byte) (int, error) {
	if len(c.out) > 0 {
		if err := c.flush(); err != nil {
			return 0, err
		}
	}
	if len(p) == 0 {
		return 0, nil
	}
	c.out = c.e.tlsWriteBuf[:0]
	n, err := c.tls.Write(p[:min(len(p), tlsBufferSize)])
	if err != nil {
		return n, err
	}
	if cap(c.out) > cap(c.e.tlsWriteBuf) {
		c.e.tlsWriteBuf = c.out[:0]
	}
	if err := c.flush(); err != nil && !errors.Is(err, ErrAgain) {
		return 0, err
	}
	return n, nil
}

func (c *tlsConn) Receive(p []byte) (int, error) { return c.Read(p) }

func (c *tlsConn) Send(p []byte) (int, error) { return c.Write(p) }

// flush writes c.out. After a short write it keeps the remainder and returns ErrAgain.
func (c *tlsConn) flush() error {
	sent, err := c.fdConn.Write(c.out)
	switch {
	case sent == len(c.out):
		c.out = nil
		c.fdConn.WantWrite(c.wantWrite)
		return nil
	case err != nil && !errors.Is(err, ErrAgain):
		c.out = nil
		return err
	}
	c.out = slices.Clone(c.out[sent:])
	c.fdConn.WantWrite(true)
	return ErrAgain
}

// writable handles EPOLLOUT. It flushes buffered ciphertext and reports whether the owner should get a
// Writable event.
func (c *tlsConn) writable() bool { return (len(c.out) == 0 || c.flush() == nil) && c.wantWrite }

func (c *tlsConn) WantWrite(on bool) {
	c.wantWrite = on
	c.fdConn.WantWrite(on || len(c.out) > 0)
}

// queueReadable makes the next Wait report c as readable even if its socket is empty.
func (c *tlsConn) queueReadable() {
	c.mayHaveInput = true
	if !c.queued && !c.paused && c.p != nil {
		c.queued = true
		c.p.queue(c)
	}
}

func (c *tlsConn) take() Event {
	c.queued = false
	if c.fd < 0 || c.paused || !c.mayHaveInput {
		return Event{}
	}
	return Event{Owner: c.owner, Readable: true}
}

func (c *tlsConn) PauseRead(on bool) {
	c.paused = on
	c.fdConn.PauseRead(on)
	if !on && c.mayHaveInput {
		c.queueReadable()
	}
}

// Close sends the TLS close_notify alert and closes the socket. Unsent output gets up to closeLinger to
// drain.
func (c *tlsConn) Close() {
	if c.fd < 0 {
		return
	}
	if len(c.out) == 0 && c.e != nil {
		c.out = c.e.tlsWriteBuf[:0]
	}
	_ = c.tls.Close()
	n, err := c.fdConn.Write(c.out)
	if n < len(c.out) && (err == nil || errors.Is(err, ErrAgain)) {
		linger(c.fd, slices.Clone(c.out[n:]))
		c.fdConn.unregister() // close would not remove it from epoll, since linger holds a duplicate
	}
	c.in, c.out = nil, nil
	c.fdConn.Close()
}

// linger writes the remaining output of a closed connection in the background.
func linger(fd int, rest []byte) {
	fd, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	f := os.NewFile(uintptr(fd), "")
	nc, err := net.FileConn(f)
	f.Close()
	if err != nil {
		return
	}
	go func() {
		defer nc.Close()
		_ = nc.SetWriteDeadline(time.Now().Add(closeLinger))
		_, _ = nc.Write(rest)
	}()
}
