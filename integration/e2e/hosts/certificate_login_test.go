package hosts

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// A certificate logs its client in, directly and through a proxy, and across a failover. No proxy passes on
// the login of its own certificate.
func TestLoginByCertificate(t *testing.T) {
	hosts.Need(t)
	harness.Parallel(t)
	f := hosts.New(t)
	f.Add("10.0.0.1", "10.0.0.2", "10.0.0.3")
	f.Install("--sentinel-setting 'tls-auth-clients-user CN'")
	f.Run(harness.CodeOf(t, "how-to/tls.md", "Login by client certificate", "")...)
	f.Run("grep -x 'tls-auth-clients-user CN' hosts/10.0.0.2/var/lib/vedette/server.conf",
		"vedette cli -e -h 10.0.0.2 -p 26379 acl setuser shop on '+acl|whoami'")

	dir := f.Dir + "/vedette-deploy/"
	secure, err := tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{
		CACert: dir + "tls/ca.crt", Cert: dir + "clients/shop/client.crt", Key: dir + "clients/shop/client.key"}})
	f.Check(err)
	dial := func(addr string) (c *link.Conn) {
		f.Eventually(func() (err error) {
			c, err = link.Dial(t.Context(), "tcp", addr, link.Options{Dial: f.Dialer(hosts.Workstation), TLS: secure})
			return err
		})
		t.Cleanup(func() { c.Close() })
		return c
	}
	want := func(c *link.Conn, reply string, args ...any) {
		t.Helper()
		if v, err := c.Do(t.Context(), args...); !strings.Contains(fmt.Sprint(v.Text(), v.Int, err), reply) {
			t.Fatalf("%v: got %q, %v; want %s", args, v.Text(), err, reply)
		}
	}
	want(dial("10.0.0.1:6379"), "shop", "ACL", "WHOAMI")
	want(dial("10.0.0.2:26379"), "shop", "ACL", "WHOAMI")

	// These proxies have the host's key, to serve TLS, and present the certificate of the user backup-host.
	f.Run("vedette init --client backup-host")
	hostPEM := "hosts/10.0.0.2/etc/vedette/tls/host.pem"
	proxy := func(user string, options ...string) *link.Conn {
		port := strconv.Itoa(harness.FreePort(t))
		p := child.Process{Program: f.Dir + "/shell", Dir: f.Dir, Output: new(harness.LockedBuffer), Args: append([]string{"-c", `exec vedette "$@"`, "-",
			"proxy", "--profile", dir + "profile", "--port", port,
			"--cert", dir + "clients/backup-host/client.crt", "--key", dir + "clients/backup-host/client.key",
			"--data-user", user, "--data-password-file", dir + "secrets/server-" + user + ".password",
			"--tls-cert-file", hostPEM, "--tls-key-file", hostPEM, "--tls-ca-cert-file", dir + "tls/ca.crt"}, options...)}
		f.Check(p.Start())
		t.Cleanup(func() { p.Kill() })
		return dial("127.0.0.1:" + port)
	}
	unprivileged, direct := proxy("local-proxy"), proxy("admin", "--no-tunnels")
	want(direct, "NOAUTH", "HELLO") // which precedes PROXY.ATTACH
	kept, reset := dial("10.0.0.2:6380"), dial("10.0.0.2:6380")
	want(kept, "OK", "SELECT", 1)
	want(kept, "OK", "SET", "shop:1", "pear")
	want(reset, "RESET", "RESET")
	for round := range 2 {
		if round == 1 {
			f.Kill("10.0.0.1")
		}
		want(kept, "pear", "GET", "shop:1")
		want(kept, "NOPERM", "GET", "other")
		want(dial("10.0.0.3:6380"), "shop", "ACL", "WHOAMI")
		want(unprivileged, "NOAUTH", "PING")
		want(direct, "NOAUTH", "PING")
		if v, err := reset.Do(t.Context(), "PING"); err == nil { // or the proxy has closed it
			t.Errorf("a client is logged in after RESET: %s", v.Text())
		}
	}
}
