package compat

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// forEachTransport runs test with a proxy for a new server: once with tunnels, and once with a connection for
// each client, as to a Redis server.
func forEachTransport(t *testing.T, start func(*testing.T, ...string) *harness.Process, test func(t *testing.T, x harness.Proxy, server *harness.Process, tunnels bool)) {
	for name, args := range map[string][]string{"tunnels": nil, "connections": {"--no-tunnels"}} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			server, tunnels := start(t), args == nil
			x := startProxyFor(t, server, args...)
			c := harness.Dial(t, x.Process)
			harness.Equal(t, c.Info("replication", "proxy_tunnel_streams") == "1", tunnels)
			c.Conn.Close()
			awaitNoClients(t, server)
			test(t, x, server, tunnels)
		})
	}
}

// The differential scripts also match Redis through the proxy. Below the full tier, only a sample runs.
func TestProxyDifferentialScripts(t *testing.T) {
	harness.Parallel(t)
	all := tier.Includes(t, tier.Full)
	scripts, err := filepath.Glob("testdata/differential/*.txt")
	harness.Must(t, err)
	forEachTransport(t, startAsRedis7, func(t *testing.T, x harness.Proxy, ours *harness.Process, tunnels bool) {
		theirs, known := harness.StartRedis(t), knownDifferences(t)
		sample := []string{"connection/resp3", "pubsub/resp2"}
		if tunnels {
			sample = append(sample, "multi/resp2", "pubsub/resp3", "string/resp3")
		}
		for _, script := range scripts {
			for _, proto := range []string{"2", "3"} {
				name := strings.TrimSuffix(filepath.Base(script), ".txt") + "/resp" + proto
				if !all && !slices.Contains(sample, name) {
					continue
				}
				t.Run(name, func(t *testing.T) {
					r := scriptRun{newServerPair(t, x.Process, theirs, proto), known}
					r.proxy, r.upstream = x, ours
					r.run(script)
				})
			}
		}
	})
}

// Random commands also match Redis through the proxy.
func TestProxyRandomCommands(t *testing.T) {
	harness.Parallel(t)
	forEachTransport(t, harness.StartVedette, func(t *testing.T, x harness.Proxy, _ *harness.Process, tunnels bool) {
		count := 500
		if tier.Includes(t, tier.Full) {
			count = *harness.RandomCommands
		} else if tunnels {
			count = 2000
		}
		compareRandomCommands(t, x.Process, count)
	})
}

// The proxy closes the upstream connection of a MONITOR client that has left, although it is never idle.
func TestProxyReleasesMonitor(t *testing.T) {
	harness.Parallel(t)
	forEachTransport(t, harness.StartVedette, func(t *testing.T, x harness.Proxy, server *harness.Process, _ bool) {
		monitor := harness.Dial(t, x.Process)
		harness.Equal(t, monitor.Do("MONITOR").Text, "OK")
		monitor.Conn.Close()
		awaitNoClients(t, server)
	})
}

// startProxyFor starts a proxy for a single server. It then kills the sentinel, whose connections and
// commands would show up in the server's replies.
func startProxyFor(t *testing.T, server *harness.Process, args ...string) harness.Proxy {
	t.Helper()
	s := harness.Monitor(t, server.Port, harness.Plain, harness.Sentinels(harness.Vedette, 1), harness.Quorum(1))
	x := s.AddProxy(args...)
	s.Sentinels[0].Kill()
	awaitNoClients(t, server)
	return x
}

// awaitNoClients waits until the server has no other clients than tunnels and the one that asks.
func awaitNoClients(t *testing.T, server *harness.Process) {
	t.Helper()
	c := harness.Dial(t, server)
	defer c.Conn.Close()
	harness.Eventually(t, func() error {
		if list := c.Do("CLIENT", "LIST").Text; strings.Count(list, "\n")-strings.Count(list, " cmd=proxy.tunnel ") != 1 {
			return fmt.Errorf("clients are connected:\n%s", list)
		}
		return nil
	})
}

// awaitProxy waits until the proxy has forwarded the input sent on c, or its EOF, so that later
// commands on other connections run after it. The proxy may need a round trip of its own first, as for
// XREAD with $.
func (w *serverPair) awaitProxy(c *harness.Client) {
	if w.upstream == nil {
		return
	}
	w.proxy.AwaitForwarded(c)
	for range 3 {
		w.proxy.Get("/healthz")                            // a round trip through the proxy's event loop
		_, _ = harness.Query(w.upstream, "SLOWLOG", "LEN") // a round trip that MONITOR does not show
	}
}
