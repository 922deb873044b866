package sim

import (
	"net"
	"sync"
)

// spy lets a test intercept every write on a sentinel's outgoing connections.
type spy struct {
	mu   sync.Mutex // guards hook
	hook intercept  // nil passes writes through
}

// intercept is called in place of writing b to addr, and may forward all or part of b with write. Any
// goroutine of the sentinel may call it.
type intercept func(addr string, b []byte, write func([]byte) (int, error)) (int, error)

// set installs f as the hook; nil removes it.
func (s *spy) set(f intercept) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = f
}

// spiedConn is a connection whose writes pass through a spy.
type spiedConn struct {
	net.Conn
	addr string // dialed address
	spy  *spy
}

func (c *spiedConn) Unread() bool { return unread(c.Conn) }

func (c *spiedConn) Write(b []byte) (int, error) {
	c.spy.mu.Lock()
	hook := c.spy.hook
	c.spy.mu.Unlock()
	if hook == nil {
		return c.Conn.Write(b)
	}
	return hook(c.addr, b, c.Conn.Write)
}
