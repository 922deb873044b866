package cli

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/reference/ca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy"
)

// proxyTLSFlags returns the flags for TLS between clients and the proxy, named as in redis.conf.
func proxyTLSFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "tls-cert-file", Usage: "server certificate `FILE`; clients must then use TLS"},
		&cli.StringFlag{Name: "tls-key-file", Usage: "private key `FILE` for --tls-cert-file"},
		&cli.StringFlag{Name: "tls-ca-cert-file", Usage: "require client certificates signed by the CA in `FILE`"},
		&cli.BoolFlag{Name: "lend-certificate", DisableDefaultText: true, Usage: "allow clients without a certificate, although the proxy presents its own (--cert) to the data servers"},
	}
}

// tlsSessionTimeout is the default of tls-session-cache-timeout.
const tlsSessionTimeout = 5 * time.Minute

// secureProxyPorts configures TLS for clients, and reloads the certificates until ctx is canceled.
func secureProxyPorts(ctx context.Context, settings *connSettings, o *proxy.Options) (*tlsconfig.Identity, error) {
	c := settings.c
	files := tlsconfig.Files{Cert: c.String("tls-cert-file"), Key: c.String("tls-key-file"), CACert: c.String("tls-ca-cert-file"), SessionTimeout: tlsSessionTimeout}
	switch guarded := settings.value("cert") != "" && !c.Bool("lend-certificate"); {
	case guarded && o.UnixSocket != "":
		return nil, usagef("clients of --unixsocket have no certificate, and would reach the data servers with the proxy's --cert; allow that with --lend-certificate")
	case guarded && files.CACert == "":
		return nil, usagef("any client could reach the data servers with the proxy's --cert; require client certificates with " +
			"--tls-cert-file, --tls-key-file and --tls-ca-cert-file, or allow it with --lend-certificate")
	case files.Cert+files.Key+files.CACert == "":
		return nil, nil
	case files.Cert == "" || files.Key == "":
		return nil, usagef("TLS for clients requires --tls-cert-file and --tls-key-file (see vedette proxy --help)")
	case files.CACert != "":
		files.ClientAuth = tls.RequireAndVerifyClientCert
	}
	id, err := tlsconfig.Open(files)
	if err != nil {
		return nil, err
	}
	log := o.Log
	id.Tell(&log, nil)
	o.TLSHandshake = id.Greet
	go reloadCertificates(ctx, id, &log)
	return id, nil
}

// upstreamReloadInterval is how often the proxy rereads --cert, --key and the CAs.
const upstreamReloadInterval = time.Second

// secureProxyUpstream makes the proxy dial data servers and sentinels with o.Sentinel.TLS, if that is
// set, and reloads the certificates until ctx is canceled.
func secureProxyUpstream(ctx context.Context, settings *connSettings, o *proxy.Options) {
	if o.Sentinel.TLS == nil {
		return
	}
	var current atomic.Pointer[tls.Config]
	current.Store(o.Sentinel.TLS)
	o.SecureServer = func(dial client.DialFunc) client.DialFunc {
		return func(ctx context.Context, network, addr string) (net.Conn, error) {
			conf := current.Load().Clone()
			if conf.ServerName == "" {
				conf.ServerName, _, _ = net.SplitHostPort(addr)
			}
			anonymous := len(conf.Certificates) == 0 && conf.GetClientCertificate == nil
			return tlsconfig.Connect(ctx, asTLSTransport(dial, anonymous), network, addr, conf)
		}
	}
	o.BundleSerial = func() int { return ca.ClientBundleSerial(current.Load()) }
	o.DialServer = dialTCP
	o.Sentinel.TLS, o.Sentinel.Dial = nil, o.SecureServer(dialTCP)
	log := o.Log
	go func() {
		var logged string
		for tick := time.Tick(upstreamReloadInterval); ; {
			select {
			case <-tick:
			case <-ctx.Done():
				return
			}
			if conf, err := settings.tlsConfig(); err == nil {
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
	return asTLSTransport(dialTCP, false)(ctx, network, addr)
}

// asTLSTransport wraps the connections of dial in a [netpoll.TLSTransport].
func asTLSTransport(dial client.DialFunc, anonymous bool) tlsconfig.Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &netpoll.TLSTransport{Conn: nc, Anonymous: anonymous}, nil
	}
}
