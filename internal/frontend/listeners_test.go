package frontend

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// newListeners greets everybody who arrives with the name of the socket that he came by.
func newListeners(t *testing.T) *Listeners {
	t.Helper()
	log := zerolog.Nop()
	l := NewListeners(&log)
	l.Arrive = func(nc net.Conn) {
		how := "plain"
		if _, ok := nc.(*tls.Conn); ok {
			how = "tls"
		}
		fmt.Fprintln(nc, how)
		nc.Close()
	}
	return l
}

// opens listens until the test ends.
func (l *Listeners) opens(t *testing.T, place Place) error {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); l.Close() })
	return l.Open(ctx, place)
}

// hears connects and returns what it is told.
func hears(t *testing.T, dial tlsconfig.Dial, port int) string {
	t.Helper()
	nc, err := dial(t.Context(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return "refused"
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(10 * time.Second))
	if _, ok := nc.(*tls.Conn); !ok {
		fmt.Fprint(nc, "PING\r\n") // who speaks plainly has to begin, where both are spoken
	}
	line, err := bufio.NewReader(nc).ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(line)
}

// A port changes from plain connections to TLS, or speaks both, while clients come.
func TestPortsMove(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("a", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	l := newListeners(t)
	l.Greet = id.Greet
	first, second := redistest.FreePort(t), redistest.FreePort(t)
	place := Place{Port: first, Bind: []string{"127.0.0.1"}, Backlog: 16}
	if err := l.opens(t, place); err != nil {
		t.Fatal(err)
	}
	plainly := new(net.Dialer).DialContext
	for _, c := range []struct {
		port, tlsPort int
		plain, tls    [2]string // on the first and the second port
	}{
		{first, 0, [2]string{"plain", "refused"}, [2]string{"refused", "refused"}},
		{first, second, [2]string{"plain", ""}, [2]string{"refused", "tls"}},
		{first, first, [2]string{"plain", "refused"}, [2]string{"tls", "refused"}},
		{0, first, [2]string{"", "refused"}, [2]string{"tls", "refused"}},
		{second, first, [2]string{"", "plain"}, [2]string{"tls", "refused"}},
	} {
		place.Port, place.TLSPort = c.port, c.tlsPort
		if err := l.Move(t.Context(), place, false); err != nil {
			t.Fatal(err)
		}
		for i, port := range []int{first, second} {
			if want := c.plain[i]; want != "" && hears(t, plainly, port) != want {
				t.Errorf("port %d, tls-port %d: a plain client of port %d is not answered %q", c.port, c.tlsPort, port, want)
			}
			if got := hears(t, id.Dialer(plainly), port); got != c.tls[i] {
				t.Errorf("port %d, tls-port %d: a client of port %d over TLS: %s, want %s", c.port, c.tlsPort, port, got, c.tls[i])
			}
		}
	}
}

// A client that says nothing to a port which speaks both does not hold up the end. It would take three
// seconds each time, and a busy machine takes as long only now and then.
func TestSilentClientAtTheEnd(t *testing.T) {
	for range 20 {
		if endWithSilentClient(t) < 2*time.Second {
			return
		}
	}
	t.Error("the end waits for the client")
}

func endWithSilentClient(t *testing.T) time.Duration {
	l := newListeners(t)
	l.Greet = func(context.Context, net.Conn) (net.Conn, error) { return nil, net.ErrClosed }
	port := redistest.FreePort(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := l.Open(ctx, Place{Port: port, TLSPort: port, Bind: []string{"127.0.0.1"}}); err != nil {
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

// A leading '-' makes an address of bind optional; without any there is no port.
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
		err := l.opens(t, Place{Port: 26379, Bind: c.bind})
		if len(l.open[26379]) != c.open || (err == nil) != (c.open > 0) {
			t.Errorf("bind %q: %d listeners, %v", c.bind, len(l.open[26379]), err)
		}
	}
}

// An address that somebody else has is never optional, and a protocol that the machine does not
// have always is.
func TestWhatMayBeMissing(t *testing.T) {
	for _, c := range []struct {
		err            error
		optional, want bool
	}{
		{syscall.EADDRNOTAVAIL, true, true}, {syscall.EADDRNOTAVAIL, false, false},
		{syscall.EAFNOSUPPORT, true, true}, {syscall.EAFNOSUPPORT, false, true},
		{syscall.EADDRINUSE, true, false}, {syscall.EADDRINUSE, false, false},
		{&net.DNSError{}, true, true}, {&net.DNSError{}, false, false},
	} {
		if mayBeMissing(c.err, c.optional) != c.want {
			t.Errorf("%v, optional %v: not %v", c.err, c.optional, c.want)
		}
	}
}

// A Unix socket is one more way in. That of a process that has our port stays.
func TestUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sock")
	place := Place{Port: redistest.FreePort(t), Bind: []string{"127.0.0.1"}, UnixSocket: path, UnixSocketPerm: 0o640}
	l := newListeners(t)
	if err := l.opens(t, place); err != nil {
		t.Fatal(err)
	}
	if fi, err := os.Stat(path); err != nil || fi.Mode() != os.ModeSocket|0o640 {
		t.Errorf("the socket is %v, %v", fi, err)
	}
	if err := newListeners(t).opens(t, place); err == nil {
		t.Error("two have one port")
	}
	through := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	if got := hears(t, through, 0); got != "plain" {
		t.Error(got)
	}
}
