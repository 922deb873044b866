package integration

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

var allProxyTests = flag.Bool("proxy.all", false, "run all differential tests and a rolling upgrade through the proxy, as `make nightly` does")

// proxyProcess is a running vedette proxy.
type proxyProcess struct {
	*process
	url string // base URL of the proxy's HTTP port
}

// addProxy starts a proxy for the replica set, and waits until it has reached the master.
func (s *replicaSet) addProxy() proxyProcess {
	s.t.Helper()
	var addrs []string
	for _, p := range s.sentinels {
		addrs = append(addrs, p.Addr())
	}
	port, httpPort := freePort(s.t), strconv.Itoa(freePort(s.t))
	p := launch(s.t, vedette, port, s.t.TempDir(), "proxy", "--master", setName, "--sentinel", strings.Join(addrs, ","),
		"--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--http-port", httpPort)
	x := proxyProcess{p, "http://127.0.0.1:" + httpPort}
	x.get("/readyz")
	return x
}

// get waits until a request for path succeeds, and returns the body.
func (x proxyProcess) get(path string) (body string) {
	x.t.Helper()
	eventually(x.t, func() error {
		status, text, err := fetch(x.url + path)
		if body = text; err == nil && status != http.StatusOK {
			err = fmt.Errorf("%s: %d %s", path, status, text)
		}
		return err
	})
	return body
}

// closedConnections returns the nonzero counts of closed connections, as "reason=count".
func (x proxyProcess) closedConnections() (counts []string) {
	x.t.Helper()
	for line := range strings.Lines(x.get("/metrics")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), `reason="`)
		reason, count, _ := strings.Cut(rest, `"} `)
		if strings.HasPrefix(line, "vedette_proxy_closed_connections_total") && count != "0" {
			counts = append(counts, reason+"="+count)
		}
	}
	return counts
}

// disconnects lists the connections that ended without the client's request, as "reason=count ...".
// It also reveals those that a client library replaced silently.
func (x proxyProcess) disconnects() string {
	x.t.Helper()
	return strings.Join(slices.DeleteFunc(x.closedConnections(), func(count string) bool { return strings.HasPrefix(count, "client=") }), " ")
}

// awaitForwarded waits until the proxy has read the input sent on c, and finished handling it.
func (x proxyProcess) awaitForwarded(c *peer) {
	x.t.Helper()
	eventually(x.t, func() error {
		if hasUnreadInput(c) {
			return errors.New("the proxy has not read the request")
		}
		return nil
	})
	x.get("/healthz") // a round trip through the proxy's event loop
}
