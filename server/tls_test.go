package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/config"
)

// enableTLS opens a TLS port and enables tls-replication on a Vedette or Redis server.
func (n *testServer) enableTLS(ca *testca.CA, name string) (port string) {
	n.t.Helper()
	cert, key := ca.Issue(name, time.Hour)
	n.want("CONFIG SET tls-cert-file "+cert+" tls-key-file "+key+" tls-ca-cert-file "+ca.File, "OK")
	n.want("CONFIG SET tls-replication yes repl-diskless-sync-delay 0", "OK")
	port = strconv.Itoa(redistest.FreePort(n.t))
	n.want("CONFIG SET tls-port "+port, "OK")
	return port
}

// dialTLS connects to a TLS port with a client certificate issued by ca.
func dialTLS(t *testing.T, ca *testca.CA, port string) *client.Conn {
	t.Helper()
	cert, key := ca.Issue("client", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), hang.Timeout)
	defer cancel()
	c, err := client.Dial(ctx, "tcp", "127.0.0.1:"+port, client.Options{Dial: id.Dialer(new(net.Dialer).DialContext)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// The TLS port can be opened and closed at runtime, alongside the plaintext port. Invalid settings and
// certificates are rejected without effect.
func TestTLSPort(t *testing.T) {
	ca := testca.New(t)
	s, port := startOnPort(t, config.New())
	plain := connectNode(t, fmt.Sprintf("127.0.0.1:%d", port))
	const refused = "ERR CONFIG SET failed (possibly related to argument '%s') - Unable to update TLS configuration. Check server logs."
	plain.want("CONFIG SET tls-port 1", fmt.Sprintf(refused, "tls-port"))
	tlsPort := plain.enableTLS(ca, "one")
	first := &testServer{t: t, addr: "TLS", c: dialTLS(t, ca, tlsPort)}
	first.want("SET a "+strings.Repeat("x", 1<<20), "OK")
	plain.want("STRLEN a", "1048576")
	if got := len(first.do("GET a")); got != 1<<20 {
		t.Errorf("GET returned %d bytes", got)
	}
	plain.want("CONFIG SET tls-cert-file /nowhere", fmt.Sprintf(refused, "tls-cert-file"))
	again := &testServer{t: t, addr: "TLS", c: dialTLS(t, ca, tlsPort)}
	again.want("PING", "PONG")
	if err := os.WriteFile(s.cfg.TLS.CertFile, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.transport.Identity().Refresh(); err == nil {
		t.Error("Refresh accepted an invalid certificate")
	}
	again = &testServer{t: t, addr: "TLS", c: dialTLS(t, ca, tlsPort)}
	again.want("PING", "PONG")
	plain.want("CONFIG SET tls-port 0", "OK")
	first.want("PING", "PONG")
}

// Replication works over TLS, including to and from Redis.
func TestTLSReplication(t *testing.T) {
	ca := testca.New(t)
	startVedette := func(t *testing.T) *testServer {
		_, port := startOnPort(t, config.New())
		return connectNode(t, fmt.Sprintf("127.0.0.1:%d", port))
	}
	for name, sides := range map[string][2]func(*testing.T) *testServer{
		"vedette-vedette": {startVedette, startVedette}, "vedette-redis": {startVedette, startRedis}, "redis-vedette": {startRedis, startVedette},
	} {
		t.Run(name, func(t *testing.T) {
			master, replica := sides[0](t), sides[1](t)
			port := master.enableTLS(ca, "master")
			replica.enableTLS(ca, "replica")
			master.want("SET a 1", "OK")
			replica.want("REPLICAOF 127.0.0.1 "+port, "OK")
			replica.waitInSync(master)
			master.want("SET b 2", "OK")
			replica.waitInSync(master)
			replica.want("GET b", "2")
		})
	}
}
