package daemon

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/reference/ca"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/tick"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy"
)

// certReloadInterval is how often the certificate files are checked for changes.
const certReloadInterval = time.Second

func reloadCertificates(ctx context.Context, id *tlsconfig.Identity, log *zerolog.Logger) {
	for tick.Sleep(ctx, certReloadInterval, nil) {
		id.Renew(log)
	}
}

// SecureProxyPorts makes the proxy accept clients with id, and reloads the certificates until ctx is canceled.
func SecureProxyPorts(ctx context.Context, id *tlsconfig.Identity, o *proxy.Options) {
	log := o.Log
	id.Tell(&log, nil)
	o.TLSHandshake = id.Greet
	go reloadCertificates(ctx, id, &log)
}

// upstreamReloadInterval is how often the proxy rereads --cert, --key and the CAs.
const upstreamReloadInterval = time.Second

// SecureProxyUpstream makes the proxy dial data servers and sentinels with o.Sentinel.TLS, if that is
// set, and reloads the certificates until ctx is canceled.
func SecureProxyUpstream(ctx context.Context, reload func() (*tls.Config, error), o *proxy.Options) {
	if o.Sentinel.TLS == nil {
		return
	}
	var current atomic.Pointer[tls.Config]
	current.Store(o.Sentinel.TLS)
	// A reload replaces the certificate, but neither adds nor removes one.
	anonymous := len(o.Sentinel.TLS.Certificates) == 0 && o.Sentinel.TLS.GetClientCertificate == nil
	o.SecureServer = func(dial client.DialFunc) client.DialFunc {
		return new(tlsconfig.Pacer).Dialer(netpoll.TLSTransportDialer(dial, anonymous), func(addr string) *tls.Config {
			conf := current.Load().Clone()
			if conf.ServerName == "" {
				conf.ServerName, _, _ = net.SplitHostPort(addr)
			}
			return conf
		})
	}
	o.BundleSerial = func() int { return ca.ClientBundleSerial(current.Load()) }
	o.DialServer, o.Lookup = dialTCP, resolver.System
	o.Sentinel.TLS, o.Sentinel.Dial, o.SecureSentinel = nil, dialTCP, o.SecureServer
	log := o.Log
	go func() {
		var logged string
		for tick.Sleep(ctx, upstreamReloadInterval, nil) {
			if conf, err := reload(); err == nil {
				current.Store(conf)
				logged = ""
			} else if err.Error() != logged {
				logged = err.Error()
				log.Warn().Err(err).Msg("Cannot reload the upstream TLS certificates; keeping the current ones")
			}
		}
	}()
}

func dialTCP(ctx context.Context, network, addr string) (net.Conn, error) {
	return (&net.Dialer{KeepAlive: 15 * time.Second}).DialContext(ctx, network, addr)
}

// dialTLSTransport opens the transport of a TLS connection that a poller can serve without goroutines.
func dialTLSTransport(ctx context.Context, network, addr string) (net.Conn, error) {
	return netpoll.TLSTransportDialer(dialTCP, false)(ctx, network, addr)
}
