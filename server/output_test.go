package server

import (
	"bytes"
	"testing"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

// straw is a connection that takes only a few bytes at a time.
type straw struct {
	nowhere
	most int
	got  []byte
}

func (s *straw) Send(p []byte) (int, error) {
	n := min(s.most, len(p))
	s.got, s.most = append(s.got, p[:n]...), s.most-n
	if n == 0 {
		return 0, netpoll.ErrAgain
	}
	return n, nil
}

func (s *straw) WantWrite(bool) {}

// Large replies and small ones leave in order, whatever the socket takes, and what the session
// holds is counted. Each buffer is given up once it is sent.
func TestLargeRepliesAreNotMoved(t *testing.T) {
	c := direct(t)
	value := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
	c.turn(request("SET", "large", string(value)))
	c.turn(request("SET", "small", "x"))
	conn := &straw{}
	c.conn = conn
	var want []byte
	for range 5 {
		c.turn(append(request("GET", "large"), request("GET", "small")...))
		want = append(want, "$160000\r\n"...)
		want = append(append(want, value...), "\r\n$1\r\nx\r\n"...)
	}
	if len(c.full.bufs) < 4 || c.pendingBytes() != len(want) || c.memory() < len(want) {
		t.Errorf("%d full buffers, %d bytes pending, %d of memory", len(c.full.bufs), c.pendingBytes(), c.memory())
	}
	for len(conn.got) < len(want) {
		conn.most = 70_000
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
