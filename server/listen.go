package server

import (
	"context"
	"errors"
	"net"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/server/internal/endpoints"
	"github.com/vedette-ha/vedette/server/internal/startup"
)

// This file configures the client listeners, which package frontend implements.

// listen starts accepting connections on Options.Listeners or, by default, on the configured addresses.
func (s *Server) listen() error {
	s.cfg.MaxClients = frontend.LimitClients(s.cfg.MaxClients, &s.log)
	s.listeners.LoadBalancers = s.cfg.ProxyProtocolFrom
	if s.customListeners != nil {
		s.listeners.Use(s.loop.Context(), s.customListeners)
	} else if err := s.listeners.Open(s.loop.Context(), startup.ListenConfig(s.cfg)); err != nil {
		return err
	}
	if s.cluster == nil || s.customListeners != nil && s.customBus == nil { // no cluster bus
		return nil
	}
	return s.cluster.Listen(s.customBus)
}

// relisten returns the CONFIG SET hook for port, tls-port or (with rebind) bind. If the hook fails, the
// configuration is rolled back and the hook runs again.
func (s *Server) relisten(errText string, rebind bool) func() error {
	return func() error {
		if s.customListeners == nil && s.listeners.Reconfigure(s.loop.Context(), startup.ListenConfig(s.cfg), rebind) != nil {
			return errors.New(errText)
		}
		return s.openHTTP()
	}
}

// relistenTLS applies a change of tls-port.
func (s *Server) relistenTLS() error {
	if s.customListeners != nil {
		return nil
	}
	if s.transport.Identity() == nil || !startup.UsesTLS(s.cfg) {
		if err := s.transport.Reload(); err != nil {
			return err
		}
	}
	return s.relisten("Unable to listen on this port. Check server logs.", false)()
}

// protected reports whether protected-mode currently rejects remote clients.
func (s *Server) protected() bool {
	return s.cfg.ProtectedMode && !s.users.Default().NeedsPassword()
}

// isLocal reports whether the client is on this host.
func (c *session) isLocal() bool {
	if c.proxiedRemote {
		return false
	}
	if c.conn == nil || c.conn.Unix() {
		return true
	}
	return isLoopback(c.conn.RemoteAddr())
}

func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && net.ParseIP(host).IsLoopback()
}

// httpPort returns the HTTP endpoint for http-port. It is not listening yet.
func (s *Server) httpPort() *web.Port {
	e := &endpoints.Endpoints{Loop: &s.loop, Log: &s.log, Config: s.cfg, Table: s.table, Cluster: s.cluster,
		Info: s.info, Refusal: s.refusal, Liveness: s.liveness, Protected: s.protected}
	return &web.Port{Handler: e.Handler, Admit: e.Admit, Log: s.log, LoadBalancers: s.cfg.ProxyProtocolFrom,
		Listen: func(ctx context.Context, port int) ([]net.Listener, error) {
			listenCfg := startup.ListenConfig(s.cfg)
			listenCfg.Kind = "http"
			return s.listeners.ListenOn(ctx, listenCfg, port)
		}}
}

// openHTTP listens on http-port at the bind addresses. It uses TLS if tls-port is set.
func (s *Server) openHTTP() error {
	var handshake web.HandshakeFunc
	if s.cfg.TLSPort > 0 {
		handshake = s.listeners.Secure
	}
	s.signals.Release(httpPortSignal) // CONFIG SET reports its own failure
	return s.http.Open(s.loop.Context(), s.cfg.HTTPPort, handshake)
}
