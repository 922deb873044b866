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

// sealedSize is what a TLS connection takes from its socket, or gives it, with one system
// call: several records.
const sealedSize = 64 << 10

// sealed is a TLS connection that the loop drives itself: a request costs no switch to
// another goroutine, and an idle one holds no goroutine and none of our buffers.
//
// crypto/tls reads and writes a [Wire], which is led here. It goes on after an error that
// is Temporary, so "nothing there yet" can be one; and it is never told that the socket
// takes no more: what is left waits in out.
type sealed struct {
	*fdConn
	p    *Poller
	tls  *tls.Conn
	in   []byte // received and not yet decrypted; the loop's memory during a Read
	out  []byte // encrypted and not yet sent; the loop's memory during a Write
	more bool   // there may be something to read that the socket does not show
	told bool   // queued at the poller for that
	want bool   // the owner wants to know when it may write
	held bool   // PauseRead
}

// errNotYet is what crypto/tls reads when the socket has no more.
var errNotYet net.Error = notYet{}

type notYet struct{}

func (notYet) Error() string   { return "endpoint: nothing to read yet" }
func (notYet) Timeout() bool   { return true }
func (notYet) Temporary() bool { return true }

func newSealed(fd *fdConn, secured *tls.Conn, w *Wire) *sealed {
	c := &sealed{fdConn: fd, tls: secured, more: true} // the first request may have come with the end of the handshake
	fd.sealed = c
	w.Conn, w.loop = nil, sealedWire{c}
	return c
}

func (c *sealed) join(p *Poller, owner any) error {
	c.p = p
	if err := c.fdConn.join(p, owner); err != nil {
		return err
	}
	if c.more {
		c.again()
	}
	return nil
}

func (c *sealed) leave() {
	if c.told {
		c.told = false
		c.p.forget(c)
	}
	c.p = nil
	c.fdConn.leave()
}

func (c *sealed) state() (owner any, write, paused bool) { return c.owner, c.want, c.held }

// sealedWire is how crypto/tls sees the socket.
type sealedWire struct{ c *sealed }

func (w sealedWire) Read(p []byte) (int, error) {
	if len(w.c.in) == 0 {
		return 0, errNotYet
	}
	n := copy(p, w.c.in)
	w.c.in = w.c.in[n:]
	return n, nil
}

func (w sealedWire) Write(p []byte) (int, error) {
	w.c.out = append(w.c.out, p...)
	return len(p), nil
}

// Read decrypts what one look at the socket brings.
func (c *sealed) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ErrAgain
	}
	e, ended := c.e, error(nil)
	if len(c.in) == 0 {
		if e.sealedIn == nil {
			e.sealedIn = make([]byte, sealedSize)
		}
		n, err := c.fdConn.Read(e.sealedIn)
		if err != nil && !errors.Is(err, ErrAgain) {
			ended = err
		}
		c.in = e.sealedIn[:n]
	}
	n, err := c.decrypt(p)
	c.more = err == nil
	if len(c.in) > 0 {
		c.in = slices.Clone(c.in)
	} else {
		c.in = nil
	}
	c.answer()
	switch {
	case n > 0:
		if c.more || err != nil && !errors.Is(err, errNotYet) {
			c.again() // for the rest, or for the error, which stays
		}
		return n, nil
	case ended != nil:
		return 0, ended
	case errors.Is(err, errNotYet):
		return 0, ErrAgain
	}
	return 0, err
}

// decrypt fills p as far as what has come goes; no error means that there may be more.
func (c *sealed) decrypt(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var m int
		m, err = c.tls.Read(p[n:])
		n += m
	}
	return n, err
}

// answer sends what crypto/tls wrote by itself while it read: an alert, new keys.
func (c *sealed) answer() {
	if len(c.out) > 0 {
		_ = c.send()
	}
}

// Write encrypts as much as goes out together. What the socket does not take is kept, and
// there is no more to be had before it is gone.
func (c *sealed) Write(p []byte) (int, error) {
	if len(c.out) > 0 {
		if err := c.send(); err != nil {
			return 0, err
		}
	}
	if len(p) == 0 {
		return 0, nil
	}
	c.out = c.e.sealedOut[:0]
	n, err := c.tls.Write(p[:min(len(p), sealedSize)])
	if err != nil {
		return n, err
	}
	if cap(c.out) > cap(c.e.sealedOut) {
		c.e.sealedOut = c.out[:0]
	}
	if err := c.send(); err != nil && !errors.Is(err, ErrAgain) {
		return 0, err
	}
	return n, nil
}

func (c *sealed) Receive(p []byte) (int, error) { return c.Read(p) }

func (c *sealed) Send(p []byte) (int, error) { return c.Write(p) }

// send writes out, and keeps what the socket does not take: ErrAgain.
func (c *sealed) send() error {
	sent, err := c.fdConn.Write(c.out)
	switch {
	case sent == len(c.out):
		c.out = nil
		c.fdConn.WantWrite(c.want)
		return nil
	case err != nil && !errors.Is(err, ErrAgain):
		c.out = nil
		return err
	}
	c.out = slices.Clone(c.out[sent:])
	c.fdConn.WantWrite(true)
	return ErrAgain
}

// writable is called when the socket takes more, and reports whether the owner may write.
func (c *sealed) writable() bool { return (len(c.out) == 0 || c.send() == nil) && c.want }

func (c *sealed) WantWrite(on bool) {
	c.want = on
	c.fdConn.WantWrite(on || len(c.out) > 0)
}

// again makes the next Wait report the connection though its socket may have nothing.
func (c *sealed) again() {
	c.more = true
	if !c.told && !c.held && c.p != nil {
		c.told = true
		c.p.queue(c)
	}
}

func (c *sealed) take() Event {
	c.told = false
	if c.fd < 0 || c.held || !c.more {
		return Event{}
	}
	return Event{Owner: c.owner, Readable: true}
}

func (c *sealed) PauseRead(on bool) {
	c.held = on
	c.fdConn.PauseRead(on)
	if !on && c.more {
		c.again()
	}
}

// Close says good-bye, as TLS wants it. What the socket did not take yet has a moment more.
func (c *sealed) Close() {
	if c.fd < 0 {
		return
	}
	if len(c.out) == 0 && c.e != nil {
		c.out = c.e.sealedOut[:0]
	}
	_ = c.tls.Close()
	n, err := c.fdConn.Write(c.out)
	if n < len(c.out) && (err == nil || errors.Is(err, ErrAgain)) {
		linger(c.fd, slices.Clone(c.out[n:]))
		c.fdConn.leave() // which closing would not do: linger has the socket, too
	}
	c.in, c.out = nil, nil
	c.fdConn.Close()
}

// linger writes the last bytes of a connection that its loop has closed.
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
