package memnet

import (
	"context"
	"net"
	"sync/atomic"
)

// Life is the network of one life of a process on a host: after [Life.End] nothing it
// does reaches anybody, though it may go on a little before it is stopped.
type Life struct {
	host *Host
	dead atomic.Bool
}

// NewLife begins a life on h.
func NewLife(h *Host) *Life { return &Life{host: h} }

// Dial is [Host.Dial] while the process lives.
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

// Ended reports that the process is dead.
func (l *Life) Ended() bool { return l.dead.Load() }

// End kills the process: its connections are reset.
func (l *Life) End() {
	l.dead.Store(true)
	l.host.Kill()
}
