// Package transport applies the TLS directives and bind-source-addr to the data server's connections. Package
// tlsconfig manages the certificates.
package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/startup"
)

// Transport secures incoming connections and opens outgoing ones. Use, Reload and Reconfigure read the
// configuration, and belong to the event loop. The other methods are safe for concurrent use.
type Transport struct {
	cfg                  *config.Config
	log                  *zerolog.Logger
	dial, dialFromSource tlsconfig.Dial
	source               sourceDialer
	names                *resolver.Resolver             // nil if the real network is replaced
	login                atomic.Pointer[client.Options] // masteruser and masterauth
	pacer                tlsconfig.Pacer
	identity             atomic.Pointer[tlsconfig.Identity]
	secureLinks          atomic.Bool
}

// New returns a transport without TLS. dial, unless it is nil, replaces the real network.
func New(cfg *config.Config, log *zerolog.Logger, dial tlsconfig.Dial) *Transport {
	t := &Transport{cfg: cfg, log: log, dial: dial, dialFromSource: dial}
	if dial == nil {
		t.names = resolver.New(resolver.Config{Lookup: resolver.System, Login: t.peerLogin})
		t.source.names = t.names
		t.dial, t.dialFromSource = new(net.Dialer).DialContext, t.names.Wrap(t.source.DialContext)
	}
	t.login.Store(&client.Options{})
	return t
}

func (t *Transport) peerLogin(pin resolver.Pin) client.Options {
	o := *t.login.Load()
	o.Dial = t.wrap(pin(t.source.DialContext), t.SecuresReplication())
	return o
}

// Prefetch resolves, in the background, the names that this server needs to replicate from any of members.
func (t *Transport) Prefetch(members []resolver.Member) { t.names.Prefetch(members...) }

// Close ends the lookups and handshakes in progress.
func (t *Transport) Close() {
	t.names.Close()
	t.pacer.Close()
}

// Use applies the TLS directives with the given certificates, which are nil if nothing uses TLS.
func (t *Transport) Use(id *tlsconfig.Identity) {
	if id == nil {
		t.secureLinks.Store(false)
		t.identity.Store(nil)
		return
	}
	id.Tell(t.log, t.identity.Swap(id))
	t.secureLinks.Store(t.cfg.TLS.Replication)
}

// Reload applies CONFIG SET of a TLS directive. If the new certificates are invalid, the old ones stay in use.
func (t *Transport) Reload() error {
	id, err := startup.Identity(t.cfg)
	if err != nil {
		t.log.Warn().Msg(err.Error())
		return errors.New("Unable to update TLS configuration. Check server logs.")
	}
	t.Use(id)
	return nil
}

// Reconfigure applies bind-source-addr, masteruser and masterauth.
func (t *Transport) Reconfigure() {
	t.source.setSource(t.cfg.BindSourceAddr)
	t.login.Store(&client.Options{Username: t.cfg.MasterUser, Password: t.cfg.MasterAuth})
}

// Identity returns the certificates in use, or nil.
func (t *Transport) Identity() *tlsconfig.Identity { return t.identity.Load() }

// SecuresReplication reports whether tls-replication is in effect.
func (t *Transport) SecuresReplication() bool { return t.secureLinks.Load() }

// Handshake performs the server side of a TLS handshake with the current certificate.
func (t *Transport) Handshake(ctx context.Context, nc net.Conn) (net.Conn, error) {
	id := t.identity.Load()
	if id == nil {
		nc.Close()
		return nil, net.ErrClosed // the port is being closed
	}
	return id.Greet(ctx, nc)
}

// DialReplication connects to a master or a replica. A poller can serve the connection without goroutines.
func (t *Transport) DialReplication(ctx context.Context, network, addr string) (net.Conn, error) {
	return t.PeerDialer(t.SecuresReplication())(ctx, network, addr)
}

// PeerDialer returns the dialer for other servers of the deployment, which binds to bind-source-addr. The event loop
// can serve its connections without goroutines.
func (t *Transport) PeerDialer(secure bool) tlsconfig.Dial {
	if !secure {
		return t.dialFromSource
	}
	return t.pacer.Dialer(netpoll.TLSTransportDialer(t.dialFromSource, false), t.Identity().ClientConfig)
}

// Dialer returns the dialer for any other server.
func (t *Transport) Dialer(secure bool) tlsconfig.Dial { return t.wrap(t.dial, secure) }

func (t *Transport) wrap(dial tlsconfig.Dial, secure bool) tlsconfig.Dial {
	if !secure {
		return dial
	}
	return t.Identity().Dialer(dial)
}

// AppendInfo appends the certificate's expiry to INFO server.
func (t *Transport) AppendInfo(b []byte) []byte {
	if id := t.Identity(); id != nil {
		return info.Append(b, "tls_certificate_expires", id.Expires().Unix())
	}
	return b
}
