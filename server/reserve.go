package server

import (
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file applies [frontend.Reserve], the connections beyond maxclients, to sessions.

// regularSessions returns the number of sessions that count toward maxclients.
func (s *Server) regularSessions() int { return s.sessions.Len() - s.reserve.Len() }

// fillFreeSlots moves sessions out of the reserve while maxclients allows. Half-closed sessions make room for them.
func (s *Server) fillFreeSlots() {
	for s.reserve.Len() > 0 {
		s.evictHalfClosed()
		c, ok := s.reserve.Successor()
		if !ok || s.regularSessions() >= s.cfg.MaxClients {
			return
		}
		standing, _ := s.reserve.Standing(c)
		if standing != frontend.Control && s.exceedsShare(c.share.host) {
			return
		}
		if standing == frontend.Unidentified {
			s.stats.Connections++
		}
		c.countConnection()
		s.reserve.Remove(c)
		c.reserved = false
		s.loop.Poller.Retain(c.conn, c.control)
		s.trackUnauthenticated(c)
	}
}

// makeRoomInReserve reports whether the reserve can take another connection. It may evict one.
func (s *Server) makeRoomInReserve() bool {
	for s.reserve.Len() >= frontend.ReserveSize {
		c, ok := s.reserve.Victim()
		if !ok || c == s.scripts.run.client {
			return false
		}
		s.evictFromReserve(c)
	}
	return true
}

// enterReserve puts a new session on probation. The event loop reads its socket itself, so that
// evictFromReserve sees all its input.
func (s *Server) enterReserve(c *session) {
	c.reserved = true
	s.reserve.Add(c, s.loop.TurnMono)
	s.loop.Poller.Retain(c.conn, true)
}

// expireReserve evicts the sessions that have not identified themselves in time, or have been idle.
func (s *Server) expireReserve() {
	s.fillFreeSlots()
	for _, c := range s.reserve.Expired(s.loop.TurnMono) {
		s.evictFromReserve(c)
	}
}

// evictFromReserve closes c, unless its unread input identifies it or a regular slot has become free.
func (s *Server) evictFromReserve(c *session) {
	if was, _ := s.reserve.Standing(c); was == frontend.Unidentified {
		c.catchUp()
		standing, reserved := s.reserve.Standing(c)
		if !reserved || standing > frontend.Unidentified {
			return
		}
		if standing == frontend.Unidentified {
			c.refuse()
		}
	}
	if !c.closed {
		c.flush() // its replies depend on no write
	}
	c.close(disconnect.MaxClients)
}

// refusesCommand is called before each command of a session in the reserve. If the command shows an ordinary
// client, it sends the error and reports true.
func (c *session) refusesCommand(cmd *command.Command, args [][]byte, err error) bool {
	s := c.srv
	if s.fillFreeSlots(); !c.reserved {
		return false
	}
	was, _ := s.reserve.Standing(c)
	var spec *frontend.Spec
	if err == nil {
		spec = &cmd.Spec
	}
	user := c.user
	if !c.authSatisfied() {
		user = nil
	}
	standing := frontend.RoleServer.StandingAfter(was, user, spec, args)
	if standing == frontend.Refused {
		c.refuse()
		return true
	}
	c.setStanding(standing)
	return false
}

// admitUser is called when c has authenticated. It returns an error if c is an ordinary client in the reserve.
func (c *session) admitUser() error {
	if !c.reserved {
		return nil
	}
	standing := frontend.RoleServer.StandingOf(c.user)
	if c.setStanding(standing); standing == frontend.Refused {
		return frontend.ErrTooMany
	}
	return nil
}

// refuse sends a session in the reserve the error for maxclients, and then closes it.
func (c *session) refuse() {
	c.setStanding(frontend.Refused)
	c.borrowOutput()
	c.out.Error(frontend.ErrTooMany.Error())
}

// setStanding updates the standing of a session in the reserve, and counts its admission or rejection.
func (c *session) setStanding(standing frontend.Standing) {
	s := c.srv
	was, _ := s.reserve.Standing(c)
	s.reserve.Update(c, standing, s.loop.TurnMono)
	switch {
	case standing == frontend.Refused:
		s.stats.RejectedConns++
		s.signals.ConnectionFrom(c.Addr(), "", frontend.ErrTooMany)
		c.closeAfter(disconnect.MaxClients)
	case was == frontend.Unidentified && standing > was:
		s.stats.Connections++
	}
}
