package server

import (
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/replies"
)

// This file turns accepted connections into sessions.

// enqueueAccepted passes an accepted connection from another goroutine to the event loop.
func (s *Server) enqueueAccepted(nc net.Conn) {
	select {
	case s.accepted <- nc:
		s.loop.Poller.Wake()
		s.heartbeats.screen.Arrived()
	case <-s.loop.Context().Done():
		nc.Close()
	}
}

// registerAccepted creates a session for each newly accepted connection.
func (s *Server) registerAccepted() {
	s.reclaimScreened()
	for {
		select {
		case nc := <-s.accepted:
			s.connect(nc)
		default:
			return
		}
	}
}

// connect creates a session for nc, or rejects the connection.
func (s *Server) connect(nc net.Conn) {
	if s.loop.Stopped {
		nc.Close()
		return
	}
	reserved, err := s.admitConn(nc.RemoteAddr().String(), frontend.IsLocal(nc))
	if err != nil {
		s.signals.Connection(nc, err)
		frontend.Refuse(nc, err)
		return
	}
	c, names := s.newSession(), tlsconfig.ClientNamesOf(nc)
	conn, err := s.loop.Poller.Add(nc, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("Failed to register a client connection with the poller")
		return
	}
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	s.requests.symptoms.Connected(conn.RemoteAddr())
	s.start(c, conn, reserved, names, nil)
}

// admitConn returns the error for a new connection that must be rejected. reserved means that it exceeds
// maxclients or the share of its host, but fits into the reserve.
func (s *Server) admitConn(addr string, local bool) (reserved bool, err error) {
	s.fillFreeSlots()
	s.evictHalfClosed()
	denied := s.protected() && !local
	switch full := !s.findSlot(fairshare.HostOf(addr), denied); {
	case full && (denied || !s.makeRoomInReserve()):
		err = frontend.ErrTooMany
	case denied:
		err = frontend.ErrProtected
	default:
		return full, nil
	}
	s.stats.RejectedConns++
	return false, err
}

// start registers the session of a connection that has been admitted. The last arguments are those of
// logInByCertificate.
func (s *Server) start(c *session, conn netpoll.Conn, reserved bool, names tlsconfig.ClientNames, voucher *session) {
	c.conn = conn
	c.share.host = fairshare.HostOf(conn.RemoteAddr())
	s.addSession(c)
	c.logInByCertificate(names, voucher)
	if reserved {
		s.enterReserve(c)
	} else {
		s.stats.Connections++
		c.countConnection()
		s.trackUnauthenticated(c)
	}
	if e := s.log.Debug(); e.Enabled() {
		e.Msgf("Accepted %s", c.Addr())
	}
}

// newSession returns an unregistered session with no connection.
func (s *Server) newSession() *session {
	c := &session{srv: s, id: s.sessions.NextID(), created: s.loop.TurnWall, lastActive: s.loop.TurnWall,
		outputBuffer: outputBuffer{fit: replies.NewFit()}}
	c.ctx = command.Ctx{Out: &c.out, Lookups: &s.stats.Lookups, Space: s.space, DB: s.space.DB(0), Host: s, Opt: &s.opt, Streams: &s.streams, LZF: &s.lzf, Dumps: &s.dumps, Session: c}
	c.out.Room, c.hold.Client = c, c
	c.resetAuth()
	return c
}

func (s *Server) addSession(c *session) {
	c.id = s.sessions.Add(c)
	c.account()
}
