package server

import (
	"bytes"
	"testing"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

// throttledConn is a connection that accepts only budget bytes before it would block.
type throttledConn struct {
	discardConn
	budget int
	got    []byte
}

func (s *throttledConn) Send(p []byte) (int, error) {
	n := min(s.budget, len(p))
	s.got, s.budget = append(s.got, p[:n]...), s.budget-n
	if n == 0 {
		return 0, netpoll.ErrAgain
	}
	return n, nil
}

func (s *throttledConn) WantWrite(bool) {}

// Large and small replies stay in order across partial writes. Pending output is accounted for, and
// each buffer is released once sent.
func TestLargeRepliesAreChunked(t *testing.T) {
	c := newDirectSession(t)
	value := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
	c.runIteration(request("SET", "large", string(value)))
	c.runIteration(request("SET", "small", "x"))
	conn := &throttledConn{}
	c.conn = conn
	var want []byte
	for range 5 {
		c.runIteration(append(request("GET", "large"), request("GET", "small")...))
		want = append(want, "$160000\r\n"...)
		want = append(append(want, value...), "\r\n$1\r\nx\r\n"...)
	}
	if len(c.full.bufs) < 4 || c.pendingBytes() != len(want) || c.memory() < len(want) {
		t.Errorf("%d full buffers, %d bytes pending, %d of memory", len(c.full.bufs), c.pendingBytes(), c.memory())
	}
	for len(conn.got) < len(want) {
		conn.budget = 70_000
		c.flush()
		if c.pendingBytes() != len(want)-len(conn.got) {
			t.Fatalf("%d bytes pending after %d of %d", c.pendingBytes(), len(conn.got), len(want))
		}
	}
	if !bytes.Equal(conn.got, want) {
		t.Error("the replies differ")
	}
	if c.out.Buf != nil || c.full.bufs != nil || c.full.capacity != 0 || c.full.bytes != 0 || c.sent != 0 {
		t.Errorf("left over: %+v, %d sent", c.full, c.sent)
	}
}
