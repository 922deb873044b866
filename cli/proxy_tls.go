package cli

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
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
	daemon.SecureProxyPorts(ctx, id, o)
	return id, nil
}
