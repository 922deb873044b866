package server

import (
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// newStrangers are the sessions that have not logged in: see frontend.Strangers. Where the default user
// needs no password there are none.
func newStrangers() frontend.Strangers[*session] {
	return frontend.Strangers[*session]{MayAct: (*session).mayAct}
}

// retainPeriod is how often enter checks whether a thread has given a socket back to the loop.
const retainPeriod = 10 * time.Millisecond

// enter makes a session a stranger, if it must log in. The loop reads the sockets of strangers itself.
// If a thread did, the loop might close a session whose password has arrived, but not reached the loop.
func (s *Server) enter(c *session) {
	switch {
	case c.closed || c.class != classNormal || c.conn == nil || c.mayAct():
	case s.loop.Poller.Retain(c.conn, true):
		s.strangers.Enter(c, &c.stranger, s.loop.TurnMono)
	default: // the client sent RESET, and a thread still has the socket
		s.loop.After(retainPeriod, func() { s.enter(c) })
	}
}

// known ends a session's being a stranger.
func (c *session) known() {
	c.srv.strangers.Leave(&c.stranger)
	if c.conn != nil {
		c.srv.loop.Poller.Retain(c.conn, false)
	}
}

// tooMuch reports whether a session has n bytes that wait, and may not since it has not logged in.
func (c *session) tooMuch(n int) bool {
	return c.stranger.Is() && n > frontend.StrangerMost && !c.mayAct()
}

// hasRoom reports whether one more client may come.
func (s *Server) hasRoom() bool {
	return s.strangers.MakeRoom(s.sessions.Len, s.cfg.MaxClients, s.loop.TurnMono, func(c *session) {
		if !c.isBlocked() {
			s.readFrom(c) // in a crowd his password may be here, and unread
		}
		if c.stranger.Is() {
			c.close(byNoAuth)
		}
	})
}

// dismissStrangers applies authentication-timeout.
func (s *Server) dismissStrangers() {
	if limit := time.Duration(s.cfg.AuthTimeout) * time.Second; limit > 0 {
		s.strangers.Late(limit, s.loop.TurnMono, func(c *session) { c.close(byNoAuth) })
	}
}

// source is the address a session comes from; not valid for one of this machine's Unix
// socket, whose users are known to the system.
func (c *session) source() netip.Addr {
	if c.conn == nil || c.conn.Unix() {
		return netip.Addr{}
	}
	from, _ := netip.ParseAddrPort(c.conn.RemoteAddr())
	return from.Addr()
}

// hasPassword reports whether a command brings a password to be checked.
func hasPassword(cmd *command.Command, args [][]byte) bool {
	return cmd.Name == "AUTH" || cmd.Name == "HELLO" && len(args) > 2
}

// mustWait reports whether a command with a password must run later, since somebody guesses
// from the same address. The session is read no further until then.
func (c *session) mustWait(cmd *command.Command, args [][]byte) bool {
	s := c.srv
	if !hasPassword(cmd, args) || c.class == classMaster {
		return false
	}
	if c.hasWaited {
		c.hasWaited = false
		return false
	}
	wait := s.guesses.Wait(c.source(), s.loop.Now())
	if wait == 0 {
		return false
	}
	c.conn.PauseRead(true)
	c.block(&blocked{kind: blockedPaused, timer: s.loop.After(wait, func() {
		c.hasWaited = true
		c.conn.PauseRead(false)
		c.unblock()
	})})
	return true
}

var errGuessInExec = resp.Errorf("ERR too many wrong passwords came from this address: AUTH has to wait, and cannot in a transaction")
