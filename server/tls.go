package server

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/internal/startup"
)

// This file sets up TLS for tls-port, the master link and MIGRATE. Package tlsconfig manages the
// certificates. Handshakes run on separate goroutines.

// configureTLS loads the certificates. If the new ones are incomplete or invalid, the old ones stay in
// use.
func (s *Server) configureTLS() error {
	id, err := startup.Identity(s.cfg)
	if err != nil {
		s.log.Warn().Msg(err.Error())
		return err
	}
	s.useIdentity(id)
	return nil
}

// useIdentity applies the TLS directives with the given certificates, which are nil if nothing uses TLS.
func (s *Server) useIdentity(id *tlsconfig.Identity) {
	if id == nil {
		s.secureLinks.Store(false)
		s.secureBus.Store(false)
		s.identity.Store(nil)
		return
	}
	id.Tell(&s.log, s.identity.Swap(id))
	s.secureLinks.Store(s.cfg.TLS.Replication)
	s.secureBus.Store(s.cfg.TLS.Cluster)
}

// tlsChanged applies CONFIG SET of a TLS directive.
func (s *Server) tlsChanged() error {
	if s.configureTLS() != nil {
		return errors.New("Unable to update TLS configuration. Check server logs.")
	}
	return nil
}

// tlsHandshake performs the server side of a TLS handshake with the current certificate.
func (s *Server) tlsHandshake(ctx context.Context, nc net.Conn) (net.Conn, error) {
	id := s.identity.Load()
	if id == nil {
		nc.Close()
		return nil, net.ErrClosed // the port is being closed
	}
	return id.Greet(ctx, nc)
}

// dialMaster connects to a replication peer. It is safe for concurrent use.
func (s *Server) dialMaster(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.dialerFor(s.secureLinks.Load(), s.dialFromSource)(ctx, network, addr)
}

// dialerFor returns dial, wrapped in TLS if on is set.
func (s *Server) dialerFor(on bool, dial tlsconfig.Dial) tlsconfig.Dial {
	if !on {
		return dial
	}
	return s.identity.Load().Dialer(dial)
}

// refreshSecrets reloads changed certificate and password files in the background.
func (s *Server) refreshSecrets() {
	id := s.identity.Load()
	if id == nil && !s.passwords.Any() && !s.users.PasswordsElsewhere() || s.refreshingSecrets.Swap(true) {
		return
	}
	s.loop.Go(func() {
		defer s.refreshingSecrets.Store(false)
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

// renewPasswords applies passwords whose files have changed.
func (s *Server) renewPasswords(changed map[string]string) {
	if err := s.cfg.RenewPasswords(changed); err != nil {
		s.log.Warn().Err(err).Msg("the new password cannot be used")
	}
	s.applyConfig()
}
