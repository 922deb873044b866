package harness

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/fdstoretest"
)

// Proxy is a running vedette proxy.
type Proxy struct {
	*Process
	URL string // base URL of the proxy's HTTP port
	// Store is set by [Set.AddRestartableProxy].
	Store *fdstoretest.Manager
}

// AddProxy starts a local proxy for a set on loopback, and waits until it has reached the master. Its clients
// need no TLS. [Dial] and [Query] log in to it as the application.
func (s *Set) AddProxy(args ...string) Proxy {
	s.T.Helper()
	return s.defineProxy(args).launch()
}

// AddRestartableProxy is like AddProxy, but gives the proxy a file descriptor store, as its systemd unit does.
func (s *Set) AddRestartableProxy(args ...string) Proxy {
	s.T.Helper()
	x := s.defineProxy(args)
	x.Store = fdstoretest.Start(s.T, 64)
	x.Env = append(x.Env, "NOTIFY_SOCKET="+x.Store.Socket)
	x.Wrap("sh", "-c", `LISTEN_PID=$$ exec "$0" "$@"`)
	return x.launch()
}

// AsApplication describes the port of p, so that [Dial] and [Query] log in to it as the application.
func (s *Set) AsApplication(p *Process) *Process {
	view := At(p.Addr())
	view.TLS, view.hub = p.TLS, p.hub
	view.login = []string{"AUTH", s.Password()}
	return view
}

// HandOver restarts the proxy as systemctl restart does.
func (x Proxy) HandOver() {
	x.T.Helper()
	Equal(x.T, x.Stop(), 0)
	x.StartFromStore()
}

// StartFromStore starts a proxy that has exited, with the descriptors in its store.
func (x Proxy) StartFromStore() {
	x.T.Helper()
	x.Files = x.Store.Files()
	var names []string
	for _, f := range x.Files {
		names = append(names, f.Name())
	}
	x.Env = append(x.Env, fmt.Sprint("LISTEN_FDS=", len(names)), "LISTEN_FDNAMES="+strings.Join(names, ":"))
	x.Start()
	x.Get("/healthz")
}

func (s *Set) defineProxy(args []string) Proxy {
	port, httpPort := FreePort(s.T), strconv.Itoa(FreePort(s.T))
	p := &Process{T: s.T, Name: fmt.Sprint("proxy ", port), Process: child.Process{Program: Vedette, Port: port, Dir: s.T.TempDir(),
		Env: s.profileEnv(reference.LocalProxyUser, reference.SentinelLocalProxy, reference.ServerLocalProxy),
		Args: []string{"proxy", "--master", MasterName, "--sentinel", strings.Join(Addrs(s.Sentinels), ","),
			"--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--http-port", httpPort}}}
	p.Args = append(p.Args, args...)
	p.Env = append(p.Env, s.spec.hostSize.ProxyEnv()...)
	if s.spec.has(reference.TLS) {
		p.Args = append(p.Args, "--lend-certificate")
	}
	if s.spec.has(reference.Users) {
		p.login = []string{"AUTH", s.Password()}
	}
	return Proxy{Process: p, URL: "http://127.0.0.1:" + httpPort}
}

func (x Proxy) launch() Proxy {
	x.T.Helper()
	x.Launch()
	x.Get("/readyz")
	return x
}

// Get waits until a request for path succeeds, and returns the body.
func (x Proxy) Get(path string) (body string) {
	x.T.Helper()
	Eventually(x.T, func() error {
		status, text, err := Fetch(x.URL + path)
		if body = text; err == nil && status != http.StatusOK {
			err = fmt.Errorf("%s: %d %s", path, status, text)
		}
		return err
	})
	return body
}

// ClosedConnections returns the nonzero counts of closed connections, as "reason=count".
func (x Proxy) ClosedConnections() (counts []string) {
	x.T.Helper()
	for line := range strings.Lines(x.Get("/metrics")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), `reason="`)
		reason, count, _ := strings.Cut(rest, `"} `)
		if strings.HasPrefix(line, "vedette_proxy_closed_connections_total") && count != "0" {
			counts = append(counts, reason+"="+count)
		}
	}
	return counts
}

// Disconnects lists the connections that ended without the client's request, as "reason=count ...".
// It also reveals those that a client library replaced silently.
func (x Proxy) Disconnects() string {
	x.T.Helper()
	return strings.Join(slices.DeleteFunc(x.ClosedConnections(), func(count string) bool { return strings.HasPrefix(count, "client=") }), " ")
}

// AwaitForwarded waits until the proxy has read the input sent on c, and finished handling it.
func (x Proxy) AwaitForwarded(c *Client) {
	x.T.Helper()
	Eventually(x.T, func() error {
		if HasUnreadInput(c) {
			return errors.New("the proxy has not read the request")
		}
		return nil
	})
	x.Get("/healthz") // a round trip through the proxy's event loops
}

// AwaitTunneled waits until at least one client reaches its server through a tunnel.
func (x Proxy) AwaitTunneled() {
	x.T.Helper()
	x.AwaitMetric(`^vedette_proxy_tunneled_clients\S* [1-9][0-9]*`)
}

// AwaitMetric waits until the end of a line of /metrics matches a regular expression.
func (x Proxy) AwaitMetric(line string) {
	x.T.Helper()
	Eventually(x.T, func() error {
		if !regexp.MustCompile("(?m)" + line + "$").MatchString(x.Get("/metrics")) {
			return fmt.Errorf("no metric matches %s; disconnects: %s", line, x.Disconnects())
		}
		return nil
	})
}
