package server

import (
	"errors"
	"net"
	"os"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// Where clients are accepted. Package frontend listens; this file tells it what the configuration
// says, and what changes.

func (s *Server) place() frontend.Place {
	c := s.cfg
	return frontend.Place{Port: c.Port, TLSPort: c.TLSPort, Bind: c.Bind, Backlog: c.TCPBacklog,
		UnixSocket: c.UnixSocket, UnixSocketPerm: os.FileMode(c.UnixSocketPerm)}
}

// listen opens what the configuration names, unless listeners were given, and begins to accept.
func (s *Server) listen() error {
	s.cfg.MaxClients = frontend.LimitClients(s.cfg.MaxClients, &s.log)
	if s.given != nil {
		s.listeners.Use(s.loop.Context(), s.given)
	} else if err := s.listeners.Open(s.loop.Context(), s.place()); err != nil {
		return err
	}
	if s.cluster == nil || s.given != nil && s.givenBus == nil { // it is alone
		return nil
	}
	return s.cluster.Listen(s.givenBus)
}

// relisten follows a change of port, of tls-port or, with rebind, of bind. When it fails, the
// configuration is put back and this is called again with what worked before.
func (s *Server) relisten(complaint string, rebind bool) func() error {
	return func() error {
		if s.given == nil && s.listeners.Move(s.loop.Context(), s.place(), rebind) != nil {
			return errors.New(complaint)
		}
		return s.openHTTP()
	}
}

// relistenTLS follows a change of tls-port.
func (s *Server) relistenTLS() error {
	if s.given != nil {
		return nil
	}
	if s.identity.Load() == nil || !s.tlsWanted() {
		if err := s.tlsChanged(); err != nil {
			return err
		}
	}
	return s.relisten("Unable to listen on this port. Check server logs.", false)()
}

// protected reports whether protected-mode keeps other machines out.
func (s *Server) protected() bool {
	return s.cfg.ProtectedMode && !s.users.Default().NeedsPassword()
}

// isLocal reports whether the session comes from this machine.
func (c *session) isLocal() bool {
	if c.conn == nil || c.conn.Unix() {
		return true
	}
	host, _, err := net.SplitHostPort(c.conn.RemoteAddr())
	return err == nil && net.ParseIP(host).IsLoopback()
}
