package frontend

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// newListeners returns listeners that send "plain" or "tls" to each client and disconnect.
func newListeners(t *testing.T) *Listeners {
	t.Helper()
	log := zerolog.Nop()
	l := NewListeners(&log)
	l.OnAccept = func(nc net.Conn) {
		how := "plain"
		if _, ok := nc.(*tls.Conn); ok {
			how = "tls"
		}
		fmt.Fprintln(nc, how)
		nc.Close()
	}
	return l
}

// openForTest opens l and closes it when the test ends.
func (l *Listeners) openForTest(t *testing.T, cfg ListenConfig) error {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); l.Close() })
	return l.Open(ctx, cfg)
}

// dialAndRead returns the first line that port sends, or "refused" if the dial fails.
func dialAndRead(t *testing.T, dial tlsconfig.Dial, port int) string {
	t.Helper()
	nc, err := dial(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return "refused"
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(hang.Timeout))
	if _, ok := nc.(*tls.Conn); !ok {
		fmt.Fprint(nc, "PING\r\n") // a mixed port waits for the first byte
	}
	line, err := bufio.NewReader(nc).ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(line)
}

// A port can switch between plaintext, TLS and both at run time.
func TestReconfigurePorts(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("a", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	l := newListeners(t)
	l.TLSHandshake = id.Greet
	first, second := redistest.FreePort(t), redistest.FreePort(t)
	cfg := ListenConfig{Port: first, Bind: []string{"127.0.0.1"}, Backlog: 16}
	if err := l.openForTest(t, cfg); err != nil {
		t.Fatal(err)
	}
	dialPlain := new(net.Dialer).DialContext
	for _, c := range []struct {
		port, tlsPort int
		plain, tls    [2]string // expected results on the first and second port
	}{
		{first, 0, [2]string{"plain", "refused"}, [2]string{"refused", "refused"}},
		{first, second, [2]string{"plain", ""}, [2]string{"refused", "tls"}},
		{first, first, [2]string{"plain", "refused"}, [2]string{"tls", "refused"}},
		{0, first, [2]string{"", "refused"}, [2]string{"tls", "refused"}},
		{second, first, [2]string{"", "plain"}, [2]string{"tls", "refused"}},
	} {
		cfg.Port, cfg.TLSPort = c.port, c.tlsPort
		if err := l.Reconfigure(t.Context(), cfg, false); err != nil {
			t.Fatal(err)
		}
		for i, port := range []int{first, second} {
			if want := c.plain[i]; want != "" && dialAndRead(t, dialPlain, port) != want {
				t.Errorf("port %d, tls-port %d: plaintext client on port %d did not get %q", c.port, c.tlsPort, port, want)
			}
			if got := dialAndRead(t, id.Dialer(dialPlain), port); got != c.tls[i] {
				t.Errorf("port %d, tls-port %d: a client of port %d over TLS: %s, want %s", c.port, c.tlsPort, port, got, c.tls[i])
			}
		}
	}
}

// An idle client on a mixed TLS/plaintext port does not delay Close. A regression would delay every
// attempt by three seconds, so the test retries to rule out a slow host.
func TestIdleClientDoesNotDelayClose(t *testing.T) {
	for range 20 {
		if timeCloseWithIdleClient(t) < 2*time.Second {
			return
		}
	}
	t.Error("Close waits for the idle client")
}

func timeCloseWithIdleClient(t *testing.T) time.Duration {
	l := newListeners(t)
	l.TLSHandshake = func(context.Context, net.Conn) (net.Conn, error) { return nil, net.ErrClosed }
	port := redistest.FreePort(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := l.Open(ctx, ListenConfig{Port: port, TLSPort: port, Bind: []string{"127.0.0.1"}}); err != nil {
		t.Fatal(err)
	}
	nc, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	start := time.Now()
	cancel()
	l.Close()
	return time.Since(start)
}

// A leading '-' makes a bind address optional, but Open fails if no address can be bound.
func TestOptionalAddress(t *testing.T) {
	for _, c := range []struct {
		bind []string
		open int
	}{
		{[]string{"*", "-::*"}, 1}, {[]string{"-::"}, 0}, {[]string{"10.0.0.1", "::"}, 0},
	} {
		l := newListeners(t)
		l.Listen = func(_ context.Context, host string, port, _ int) (net.Listener, error) {
			if host == "::" {
				return nil, syscall.EADDRINUSE
			}
			return memnet.New(1).Host("10.0.0.1").Listen(net.JoinHostPort(host, fmt.Sprint(port)))
		}
		err := l.openForTest(t, ListenConfig{Port: 26379, Bind: c.bind})
		if len(l.open[26379]) != c.open || (err == nil) != (c.open > 0) {
			t.Errorf("bind %q: %d listeners, %v", c.bind, len(l.open[26379]), err)
		}
	}
}

// An address in use is always fatal, and an unsupported protocol never is.
func TestIgnorableBindErrors(t *testing.T) {
	for _, c := range []struct {
		err            error
		optional, want bool
	}{
		{syscall.EADDRNOTAVAIL, true, true}, {syscall.EADDRNOTAVAIL, false, false},
		{syscall.EAFNOSUPPORT, true, true}, {syscall.EAFNOSUPPORT, false, true},
		{syscall.EADDRINUSE, true, false}, {syscall.EADDRINUSE, false, false},
		{&net.DNSError{}, true, true}, {&net.DNSError{}, false, false},
	} {
		if isIgnorableBindError(c.err, c.optional) != c.want {
			t.Errorf("%v, optional %v: want %v", c.err, c.optional, c.want)
		}
	}
}

// Clients can connect over the Unix socket. A second server that fails to bind the same port leaves the
// socket file intact.
func TestUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sock")
	cfg := ListenConfig{Port: redistest.FreePort(t), Bind: []string{"127.0.0.1"}, UnixSocket: path, UnixSocketPerm: 0o640}
	l := newListeners(t)
	if err := l.openForTest(t, cfg); err != nil {
		t.Fatal(err)
	}
	if fi, err := os.Stat(path); err != nil || fi.Mode() != os.ModeSocket|0o640 {
		t.Errorf("the socket is %v, %v", fi, err)
	}
	if err := newListeners(t).openForTest(t, cfg); err == nil {
		t.Error("second Open on the same port succeeded")
	}
	dialUnix := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	if got := dialAndRead(t, dialUnix, 0); got != "plain" {
		t.Error(got)
	}
}

// The PROXY protocol header precedes the TLS handshake, also on a port that accepts both protocols, and a
// poller can take over the socket.
func TestHeaderPrecedesTLS(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("a", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	balancer := func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err == nil {
			fmt.Fprint(nc, "PROXY TCP4 192.0.2.7 192.0.2.1 40000 6379\r\n")
		}
		return nc, err
	}
	secured := func(ctx context.Context, network, addr string) (net.Conn, error) {
		return tlsconfig.Connect(ctx, balancer, network, addr, &tls.Config{InsecureSkipVerify: true})
	}
	for _, mixed := range []bool{false, true} {
		l := newListeners(t)
		l.TLSHandshake, l.LoadBalancers = id.Greet, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		l.OnAccept = func(nc net.Conn) {
			transport := nc
			if c, ok := nc.(*tls.Conn); ok {
				transport = c.NetConn().(*netpoll.TLSTransport).Conn
			}
			_, pollable := transport.(syscall.Conn)
			fmt.Fprintln(nc, nc.RemoteAddr(), pollable)
			nc.Close()
		}
		cfg, dials := ListenConfig{TLSPort: redistest.FreePort(t), Bind: []string{"127.0.0.1"}}, []tlsconfig.Dial{secured}
		if mixed {
			cfg.Port, dials = cfg.TLSPort, append(dials, balancer)
		}
		if err := l.openForTest(t, cfg); err != nil {
			t.Fatal(err)
		}
		for i, dial := range dials {
			if got := dialAndRead(t, dial, cfg.TLSPort); got != "192.0.2.7:40000 true" {
				t.Errorf("mixed %v, dialer %d: %s", mixed, i, got)
			}
		}
	}
}
