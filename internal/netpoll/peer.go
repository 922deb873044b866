package netpoll

// Reset aborts c, which discards unsent output. On Linux, it leaves no socket in TIME_WAIT.
func Reset(c Conn) {
	if r, ok := c.(interface{ reset() }); ok {
		r.reset()
		return
	}
	disableLinger(c)
	c.Close()
}

// Broken reports whether c has ended in both directions, unlike a connection that the peer has only half-closed.
// It returns false if that cannot be determined.
func Broken(c Conn) bool {
	if s, ok := c.(*Stream); ok {
		return s.stream.Aborted()
	}
	return fdBroken(c.FD())
}

// HungUp reports whether the peer has closed c. Wait may report a hangup after data that other clients
// sent later, because neither epoll nor the I/O threads order events across sockets. With I/O threads, or
// while reads are paused, HungUp costs a system call. Where only a read detects a close, it returns false.
// It must be called on the event loop.
func (p *Poller) HungUp(c Conn) bool {
	if s, ok := c.(*Stream); ok {
		return s.stream.HungUp()
	}
	return p.socketHungUp(c)
}

// Peer is the state of a peer that sends nothing more.
type Peer uint8

// The states.
const (
	PeerUnknown Peer = iota
	PeerReading      // it has closed only its sending side
	PeerGone
)
