package server

import (
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// newUnauthenticated returns the tracker for unauthenticated sessions. It stays empty if the default
// user needs no password.
func newUnauthenticated() frontend.UnauthQueue[*session] {
	return frontend.UnauthQueue[*session]{IsAuthorized: (*session).authSatisfied}
}

// retainPeriod is how often trackUnauthenticated checks whether an I/O thread has returned a socket to
// the event loop.
const retainPeriod = 10 * time.Millisecond

// trackUnauthenticated registers c if it still has to authenticate. The event loop reads such sockets
// itself. Otherwise it might close a session whose AUTH is still buffered in an I/O thread.
func (s *Server) trackUnauthenticated(c *session) {
	switch {
	case c.closed || c.reserved || c.class != classNormal || c.conn == nil || c.authSatisfied():
	case s.loop.Poller.Retain(c.conn, true):
		s.unauthenticated.Add(c, &c.unauthEntry, s.loop.TurnMono)
	default: // the client sent RESET, and an I/O thread still owns the socket
		s.loop.After(retainPeriod, func() { s.trackUnauthenticated(c) })
	}
}

// untrackUnauthenticated lifts the restrictions on a session after it authenticates.
func (c *session) untrackUnauthenticated() {
	c.srv.unauthenticated.Remove(&c.unauthEntry)
	if c.conn != nil {
		c.srv.loop.Poller.Retain(c.conn, c.control || c.reserved)
	}
}

// exceedsUnauthLimit reports whether c is unauthenticated and n buffered bytes exceed the limit for
// such clients.
func (c *session) exceedsUnauthLimit(n int) bool {
	return c.isConnecting() && n > frontend.MaxUnauthBuffer && !c.authSatisfied()
}

// canAcceptClient reports whether maxclients allows another client. It may close unauthenticated
// sessions to free a slot.
func (s *Server) canAcceptClient() bool {
	return s.unauthenticated.MakeRoom(s.regularSessions, s.cfg.MaxClients, s.loop.TurnMono, (*session).evictUnauthenticated)
}

// evictUnauthenticated closes c, unless its unread input authenticates it.
func (c *session) evictUnauthenticated() {
	c.catchUp()
	if c.unauthEntry.Queued() {
		c.close(disconnect.NoAuth)
	}
}

// catchUp executes c's input out of turn, before c is evicted. Under load, its AUTH may have arrived but not
// been read or executed.
func (c *session) catchUp() {
	if len(c.in) > 0 && !c.isBlocked() {
		c.consume(nil)
	}
	if !c.isBlocked() {
		c.srv.serveSession(c, true, false)
	}
}

// enforceAuthTimeout closes sessions that have exceeded authentication-timeout.
func (s *Server) enforceAuthTimeout() {
	if limit := time.Duration(s.cfg.AuthTimeout) * time.Second; limit > 0 {
		s.unauthenticated.EvictExpired(limit, s.loop.TurnMono, func(c *session) { c.close(disconnect.NoAuth) })
	}
}

// source returns the client's IP address. It returns the zero Addr for Unix socket clients, whose
// access the OS controls.
func (c *session) source() netip.Addr {
	if c.conn == nil || c.conn.Unix() {
		return netip.Addr{}
	}
	from, _ := netip.ParseAddrPort(c.conn.RemoteAddr())
	return from.Addr()
}

// hasPassword reports whether a command may carry a password.
func hasPassword(cmd *command.Command, args [][]byte) bool {
	return cmd.Name == "AUTH" || cmd.Name == "HELLO" && len(args) > 2
}

// throttleAuth delays an authentication attempt after repeated failures from the same address, and
// reports whether it did. Reads from the session are paused during the delay.
func (c *session) throttleAuth(cmd *command.Command, args [][]byte) bool {
	s := c.srv
	if !hasPassword(cmd, args) || c.class == classMaster {
		return false
	}
	if c.authDelayed {
		c.authDelayed = false
		return false
	}
	wait := s.authThrottle.Wait(c.source(), s.loop.Now())
	if wait == 0 {
		return false
	}
	c.pauseRead(true)
	c.block(&blocked{kind: blockedPaused, timer: s.loop.After(wait, func() {
		c.authDelayed = true
		c.pauseRead(false)
		c.unblock()
	})})
	return true
}

var errAuthThrottled = resp.Errorf("ERR too many wrong passwords from this address: AUTH is rate-limited and cannot run in a transaction")
