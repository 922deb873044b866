package memnet

import (
	"context"
	"net"
	"sync/atomic"
)

// Life is the network access of one incarnation of a process on a host. After [Life.End] the process
// can no longer reach any peer, even if its goroutines are still running.
type Life struct {
	host *Host
	dead atomic.Bool
}

// NewLife starts a new process incarnation on h.
func NewLife(h *Host) *Life { return &Life{host: h} }

// Dial is like [Host.Dial] but fails after [Life.End].
func (l *Life) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if l.dead.Load() {
		return nil, net.ErrClosed
	}
	conn, err := l.host.Dial(ctx, network, addr)
	if err == nil && l.dead.Load() {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, err
}

// Ended reports whether [Life.End] was called.
func (l *Life) Ended() bool { return l.dead.Load() }

// End simulates killing the process and closes the host's connections.
func (l *Life) End() {
	l.dead.Store(true)
	l.host.Kill()
}
