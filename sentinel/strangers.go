package sentinel

import (
	"context"
	"net/netip"
	"time"
)

// Limits of clients that must log in and have not, see frontend.Strangers. As on a data server they have a
// minute, and guessing passwords is slowed down.

// strangerTime is how long a client may take to log in.
const strangerTime = time.Minute

// expire sets the deadline of the next read: after the directive timeout, unless the client has
// subscriptions, and within strangerTime until it has logged in.
func (c *session) expire() {
	var deadline time.Time
	if idle := c.s.opts.Config.IdleTimeout; idle > 0 && c.subs.Count() == 0 {
		deadline = time.Now().Add(idle)
	}
	if end := c.became.Add(strangerTime); c.needsAuth() && (deadline.IsZero() || end.Before(deadline)) {
		deadline = end
	}
	if !deadline.IsZero() || c.expires {
		_ = c.conn.SetReadDeadline(deadline)
	}
	c.expires = !deadline.IsZero()
}

// slowDown delays the check of a password if wrong ones came from the same address.
func (c *session) slowDown(ctx context.Context) {
	wait := c.s.guesses.Wait(c.source(), time.Now())
	if wait == 0 {
		return
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// source returns the IP address of the client, the zero Addr for a Unix socket.
func (c *session) source() netip.Addr {
	from, _ := netip.ParseAddrPort(c.remote())
	return from.Addr()
}
