package integration

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The differential scripts also match Redis through the proxy. By default only a sample runs.
func TestProxyDifferentialScripts(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob("testdata/differential/*.txt")
	must(t, err)
	ours, theirs := startInOrder(t), startRedis(t)
	x, known := startProxyFor(t, ours), knownDifferences(t)
	sample := []string{"connection/resp3", "multi/resp2", "pubsub/resp2", "pubsub/resp3", "string/resp3"}
	for _, script := range scripts {
		for _, proto := range []string{"2", "3"} {
			name := strings.TrimSuffix(filepath.Base(script), ".txt") + "/resp" + proto
			if !*allProxyTests && !slices.Contains(sample, name) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				r := scriptRun{newServerPair(t, x.process, theirs, proto), known}
				r.proxy, r.upstream = x, ours
				r.run(script)
			})
		}
	}
}

// Random commands also match Redis through the proxy.
func TestProxyRandomCommands(t *testing.T) {
	t.Parallel()
	count := 2000
	if *allProxyTests {
		count = *randomCommands
	}
	compareRandomCommands(t, startProxyFor(t, startVedette(t)).process, count)
}

// The proxy closes the upstream connection of a MONITOR client that has left, although it is never idle.
func TestProxyReleasesMonitor(t *testing.T) {
	t.Parallel()
	server := startVedette(t)
	monitor := dial(t, startProxyFor(t, server).process)
	equal(t, monitor.do("MONITOR").text, "OK")
	monitor.c.Close()
	awaitNoClients(t, server)
}

// startProxyFor starts a proxy for a single server. It then kills the sentinel, whose connections and
// commands would show up in the server's replies.
func startProxyFor(t *testing.T, server *process) proxyProcess {
	t.Helper()
	s := &replicaSet{t: t, quorum: 1, firstPort: server.Port}
	sentinel := s.addSentinel(vedette)
	x := s.addProxy()
	sentinel.Kill()
	awaitNoClients(t, server)
	return x
}

func awaitNoClients(t *testing.T, server *process) {
	t.Helper()
	c := dial(t, server)
	defer c.c.Close()
	eventually(t, func() error {
		if n := c.info("clients", "connected_clients"); n != "1" {
			return fmt.Errorf("%s clients are connected", n)
		}
		return nil
	})
}

// awaitProxy waits until the proxy has forwarded the input sent on c, or its EOF, so that later
// commands on other connections run after it. The proxy may need a round trip of its own first, as for
// XREAD with $.
func (w *serverPair) awaitProxy(c *peer) {
	if w.upstream == nil {
		return
	}
	w.proxy.awaitForwarded(c)
	for range 3 {
		w.proxy.get("/healthz")                    // a round trip through the proxy's event loop
		_, _ = query(w.upstream, "SLOWLOG", "LEN") // a round trip that MONITOR does not show
	}
}
