package sim

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"sync"
	"testing/iotest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// helloFault configures the loss or delay of the hello messages that a sentinel receives from data
// servers.
type helloFault struct {
	mu    sync.Mutex // guards the fields below
	lost  bool
	delay time.Duration
}

func (h *helloFault) set(lost bool, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost, h.delay = lost, delay
}

func (h *helloFault) get() (lost bool, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lost, h.delay
}

// helloConn wraps a sentinel's connection to a data server. After SUBSCRIBE it drops or delays Pub/Sub
// messages, preserving their order relative to other replies.
type helloConn struct {
	net.Conn
	fault func() (lost bool, delay time.Duration)

	mu         sync.Mutex // guards subscribed
	subscribed bool

	start   sync.Once
	reads   chan frame    // closed at the end of the connection
	closing chan struct{} // closed by Close
	closed  sync.Once
	rest    []byte // unread remainder of the current frame
}

// frame is one RESP reply or message with its delivery time.
type frame struct {
	raw []byte
	due time.Time
}

// maxDelayedFrames bounds the queue of delayed frames. A full queue applies backpressure.
const maxDelayedFrames = 1024

func newHelloConn(conn net.Conn, h *helloFault) net.Conn {
	return &helloConn{Conn: conn, fault: h.get, reads: make(chan frame, maxDelayedFrames), closing: make(chan struct{})}
}

func (c *helloConn) Write(b []byte) (int, error) {
	// Any other SUBSCRIBE is that of a proxy's client, on a connection that the sentinel relays.
	if bytes.Contains(b, []byte("\r\nSUBSCRIBE\r\n")) && bytes.Contains(b, []byte("__sentinel__:hello")) {
		c.mu.Lock()
		c.subscribed = true
		c.mu.Unlock()
	}
	return c.Conn.Write(b)
}

// Unread reports whether input is pending. Sentinels use this optional method of their connections.
func (c *helloConn) Unread() bool { return unread(c.Conn) }

// unread reports whether conn has pending input.
func unread(conn net.Conn) bool {
	u, ok := conn.(interface{ Unread() bool })
	return ok && u.Unread()
}

func (c *helloConn) Close() error {
	c.closed.Do(func() { close(c.closing) })
	return c.Conn.Close()
}

// Read ignores deadlines after SUBSCRIBE. Sentinels set none on these connections.
func (c *helloConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	subscribed := c.subscribed
	c.mu.Unlock()
	if !subscribed {
		return c.Conn.Read(b)
	}
	c.start.Do(func() { go c.receive() })
	if len(c.rest) == 0 {
		p, ok := <-c.reads
		if !ok {
			return c.Conn.Read(b) // returns the error that ended the connection
		}
		select {
		case <-time.After(time.Until(p.due)):
		case <-c.closing:
			return 0, net.ErrClosed
		}
		c.rest = p.raw
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// receive splits the input into frames until the connection ends.
func (c *helloConn) receive() {
	defer close(c.reads)
	var raw bytes.Buffer
	from := bufio.NewReader(c.Conn)
	one := resp.NewReader(iotest.OneByteReader(io.TeeReader(from, &raw)), resp.DefaultReaderLimits())
	for {
		v, err := one.Read()
		if err != nil {
			return
		}
		p := frame{bytes.Clone(raw.Bytes()), time.Now()}
		raw.Reset()
		if a := v.Array; len(a) == 3 && a[0].Text() == "message" {
			lost, delay := c.fault()
			if lost {
				continue
			}
			p.due = p.due.Add(delay)
		}
		select {
		case c.reads <- p:
		case <-c.closing:
			return
		}
	}
}
