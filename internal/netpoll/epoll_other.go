//go:build !linux

package netpoll

import (
	"errors"
	"net"
)

// NewPoller returns a poller that uses a reader and a writer goroutine per connection.
func NewPoller() (*Poller, error) { return NewChannelPoller(), nil }

// Add registers nc; its events carry owner.
func (p *Poller) Add(nc net.Conn, owner any) (Conn, error) { return p.addGoroutine(nc, owner), nil }

// HoldProcessor is a no-op: without epoll, the event loop waits on a channel.
func (p *Poller) HoldProcessor(bool) {}

// Spread is a no-op: I/O threads exist only on Linux.
func (p *Poller) Spread(int) error { return nil }

// Retain always returns true: I/O threads exist only on Linux.
func (p *Poller) Retain(Conn, bool) bool { return true }

func (p *Poller) socketHungUp(Conn) bool { return false }

// Loads returns nil: I/O threads exist only on Linux.
func (p *Poller) Loads() []ThreadStats { return nil }

// Adopt fails: only Linux hands over connections.
func (p *Poller) Adopt(int, any) (Conn, error) { return nil, errors.ErrUnsupported }
