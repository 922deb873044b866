package cli

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/proxy"
)

func TestProxyRejectsBadOptions(t *testing.T) {
	cert, key := testca.New(t).Issue("proxy", time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a proxy that starts by mistake opens no socket
	for args, want := range map[string]string{
		"--master=":                        "--master is required",
		"--hold-timeout 241s":              "at most 4m",
		"--read-port 6380":                 "must differ",
		"--proxy-protocol-from lb":         "not an IP address",
		"--port 65536":                     "between 1 and 65535",
		"--maxclients 0":                   "must be positive",
		"--max-lag 0s":                     "--max-lag must be",
		"--tls-cert-file x":                "--tls-key-file",
		"--cert " + cert + " --key " + key: "--lend-certificate",
	} {
		var out strings.Builder
		if Run(ctx, strings.Fields("vedette proxy --master m "+args), Streams{Out: io.Discard, Err: &out}) != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q, want %q", args, &out, want)
		}
	}
}

// The proxy requires client certificates. The test connects to the proxy's TLS listener with the dialer
// that the proxy uses for data servers.
func TestProxyRequiresClientCertificates(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("proxy", time.Hour)
	for _, own := range [][]string{nil, {"--cert", cert, "--key", key}} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ln.Close() })
		var o proxy.Options
		app := cli.App{Flags: proxyFlags(), HideHelp: true, Action: func(c *cli.Context) (err error) {
			o, _, err = prepareProxy(t.Context(), &connSettings{c: c}, zerolog.Nop())
			return err
		}}
		if err := app.Run(append([]string{"proxy", "--master", "m", "--cacert", ca.File, "--tls-ca-cert-file", ca.File, "--tls-cert-file", cert, "--tls-key-file", key}, own...)); err != nil {
			t.Fatal(err)
		}
		accepted := make(chan error, 1)
		go func() {
			nc, err := ln.Accept()
			if err == nil {
				defer nc.Close()
				_, err = o.TLSHandshake(t.Context(), nc)
			}
			accepted <- err
		}()
		nc, err := o.SecureServer(o.DialServer)(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, pollable := nc.(*tls.Conn).NetConn().(*netpoll.TLSTransport)
		if err := <-accepted; (err == nil) != (own != nil) || !pollable {
			t.Errorf("%v: handshake = %v, pollable = %v", own, err, pollable)
		}
		nc.Close()
	}
}
