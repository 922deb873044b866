package server

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// TLS: the port of its own, and the links to our master and, for MIGRATE, to other servers.
// Package tlsconfig has the certificates; handshakes have goroutines of their own.

// tlsWanted reports whether anything uses TLS.
func (s *Server) tlsWanted() bool {
	return s.cfg.TLSPort > 0 || s.cfg.TLS.Replication || s.cfg.TLS.Cluster
}

// configureTLS reads the certificates. Until new ones are whole and valid, the old serve.
func (s *Server) configureTLS() error {
	if !s.tlsWanted() {
		s.secureLinks.Store(false)
		s.secureBus.Store(false)
		s.identity.Store(nil)
		return nil
	}
	id, err := s.cfg.Identity()
	if err != nil {
		s.log.Warn().Msg(err.Error())
		return err
	}
	id.Tell(&s.log, s.identity.Swap(id))
	s.secureLinks.Store(s.cfg.TLS.Replication)
	s.secureBus.Store(s.cfg.TLS.Cluster)
	return nil
}

// tlsChanged follows CONFIG SET of a certificate, or of how to speak.
func (s *Server) tlsChanged() error {
	if s.configureTLS() != nil {
		return errors.New("Unable to update TLS configuration. Check server logs.")
	}
	return nil
}

// greet does a handshake with the current certificate.
func (s *Server) greet(ctx context.Context, nc net.Conn) (net.Conn, error) {
	id := s.identity.Load()
	if id == nil {
		nc.Close()
		return nil, net.ErrClosed // the port is being closed
	}
	return id.Greet(ctx, nc)
}

// dialMaster reaches a server that replicates with us. Any goroutine may call it.
func (s *Server) dialMaster(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.dialerFor(s.secureLinks.Load(), s.dialsMaster)(ctx, network, addr)
}

// dialerFor returns dial, or, if on, a function that speaks TLS over it.
func (s *Server) dialerFor(on bool, dial tlsconfig.Dial) tlsconfig.Dial {
	if !on {
		return dial
	}
	return s.identity.Load().Dialer(dial)
}

// refreshSecrets reads the files of certificates and passwords again if they have changed, outside
// the loop.
func (s *Server) refreshSecrets() {
	id := s.identity.Load()
	if id == nil && !s.passwords.Any() && !s.users.PasswordsElsewhere() || s.tending.Swap(true) {
		return
	}
	s.loop.Go(func() {
		defer s.tending.Store(false)
		if id != nil {
			id.Renew(&s.log)
			id.Warn(&s.log, time.Now())
		}
		s.users.Refresh(&s.log)
		if changed := s.passwords.Look(&s.log); changed != nil {
			s.loop.Post(func() { s.renewPasswords(changed) })
		}
	})
}

// renewPasswords takes over those that changed in their files.
func (s *Server) renewPasswords(changed map[string]string) {
	if err := s.cfg.RenewPasswords(changed); err != nil {
		s.log.Warn().Err(err).Msg("the new password cannot be used")
	}
	s.applyConfig()
}
