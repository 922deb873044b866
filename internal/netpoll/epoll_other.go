//go:build !linux

package netpoll

import "net"

// NewPoller returns a poller whose connections have a goroutine each way.
func NewPoller() (*Poller, error) { return NewChannelPoller(), nil }

// Add makes nc a connection of the loop; its events carry owner.
func (p *Poller) Add(nc net.Conn, owner any) (Conn, error) { return p.addGoroutine(nc, owner), nil }

// Spread does nothing: every connection has its goroutines.
func (p *Poller) Spread(int) error { return nil }

// Retain changes nothing: there are no threads.
func (p *Poller) Retain(Conn, bool) bool { return true }

// HungUp reports false: the end of a connection is known only when it is read.
func (p *Poller) HungUp(Conn) bool { return false }

// Loads returns nothing: there are no threads.
func (p *Poller) Loads() []Load { return nil }
