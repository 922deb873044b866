package memnet

import "net"

// backlogMax is the size of the accept queue, matching Redis's default tcp-backlog. As in Linux, dials
// block while it is full.
const backlogMax = 511

type listener struct {
	host *Host
	port int

	// Guarded by host.net.mu.
	backlog []*end
	closed  bool
	wake    chan struct{} // closed and replaced to wake Accept
}

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		if l.closed {
			return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
		}
		if len(l.backlog) > 0 && !l.host.frozen {
			e := l.backlog[0]
			l.backlog = l.backlog[1:]
			n.wakeDialers()
			return &conn{e}, nil
		}
		own, all := l.wake, n.wake
		n.mu.Unlock()
		select {
		case <-own:
		case <-all:
		}
		n.mu.Lock()
	}
}

func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.shut()
	l.host.net.wakeDialers()
	return nil
}

func (l *listener) Addr() net.Addr { return l.host.addr(l.port) }

// The methods below require the network's mutex.

func (l *listener) shut() {
	l.closed = true
	delete(l.host.listeners, l.port)
	for _, e := range l.backlog {
		e.shut(rstSegment)
	}
	l.backlog = nil
	l.notify()
}

func (l *listener) notify() {
	close(l.wake)
	l.wake = make(chan struct{})
}

func (n *Network) wakeDialers() {
	close(n.wake)
	n.wake = make(chan struct{})
}
