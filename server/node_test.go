package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// testTimeout limits any single operation in these tests.
const testTimeout = hang.Timeout

// testServer is a Vedette or Redis server under test, with a client connection.
type testServer struct {
	t    *testing.T
	addr string
	c    *client.Conn
	dir  string // data directory; Vedette only
	dial dialer // connects to this server
}

type (
	dialer  = func(ctx context.Context, network, addr string) (net.Conn, error)
	starter = func(*testing.T, func(*config.Config)) *testServer
)

// startServer starts an in-process server and waits until it has loaded its data.
func startServer(t *testing.T, change func(*config.Config)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := serve(t, Options{Listeners: []net.Listener{ln}}, new(net.Dialer).DialContext, change)
	eventually(t, "loading finishes", func() bool { return !strings.HasPrefix(n.do("PING"), "LOADING") })
	return n
}

// startServerWith starts a server after calling prepare on it.
func startServerWith(t *testing.T, prepare func(*Server)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, Options{Listeners: []net.Listener{ln}}, new(net.Dialer).DialContext, nil, prepare)
}

// inVirtualTime runs a timing-sensitive test in a synctest bubble, where time advances only while all
// goroutines are blocked. The starter passed to test uses an in-memory network.
func inVirtualTime(t *testing.T, test func(t *testing.T, startServer starter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network, started := memnet.New(1), 0
		test(t, func(t *testing.T, change func(*config.Config)) *testServer {
			t.Helper()
			started++
			host := network.Host(fmt.Sprint("10.0.1.", started))
			ln, err := host.Listen(":6379")
			if err != nil {
				t.Fatal(err)
			}
			return serve(t, Options{Listeners: []net.Listener{ln}, Virtual: true, Dial: host.Dial}, network.Host("10.0.0.1").Dial, change)
		})
	})
}

// serve runs a server on the listener of o until the test ends.
func serve(t *testing.T, o Options, dial dialer, change func(*config.Config), prepare ...func(*Server)) *testServer {
	t.Helper()
	addr, cfg := o.Listeners[0].Addr(), config.New()
	cfg.Dir, cfg.Port, cfg.SavePoints = t.TempDir(), addr.(*net.TCPAddr).Port, nil
	cfg.ReplDisklessSyncDelay, cfg.ProtectedMode = 0, !o.Virtual
	if change != nil {
		change(cfg)
	}
	o.Config, o.Log = cfg, zerolog.New(zerolog.NewTestWriter(t))
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range prepare {
		p(s)
	}
	if !o.Virtual {
		configureTestIOThreads(t, s)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("server: %v", err)
		}
	})
	return testServer{t: t, addr: addr.String(), dir: cfg.Dir, dial: dial}.newClient()
}

// startRedis starts a redis-server.
func startRedis(t *testing.T) *testServer {
	t.Helper()
	return connectNode(t, redistest.Start(t, "--repl-diskless-sync-delay", "0"))
}

// connectNode connects to a server on loopback.
func connectNode(t *testing.T, addr string) *testServer {
	t.Helper()
	return testServer{t: t, addr: addr, dial: new(net.Dialer).DialContext}.newClient()
}

// newClient returns a copy of n with a new connection.
func (n testServer) newClient() *testServer {
	n.t.Helper()
	var err error
	if n.c, err = client.Dial(n.t.Context(), "tcp", n.addr, client.Options{Dial: n.dial}); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { n.c.Close() })
	return &n
}

// do runs a space-separated command and returns the reply, or the error reply, as text.
func (n *testServer) do(line string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	var args []any
	for w := range strings.FieldsSeq(line) {
		args = append(args, w)
	}
	v, err := n.c.Do(ctx, args...)
	if refused, ok := errors.AsType[*resp.Error](err); ok {
		return refused.Error()
	}
	if err != nil {
		n.t.Fatalf("%s: %v", line, err)
	}
	switch i, isInt := v.Int64(); {
	case v.IsNull():
		return "(nil)"
	case isInt:
		return fmt.Sprint(i)
	}
	return v.Text()
}

// doQuoted runs a command whose arguments may be quoted, and returns the reply on one line.
func (n *testServer) doQuoted(line string) string {
	n.t.Helper()
	return redistest.Ask(n.t, n.c.Do, line)
}

// info returns the value of an INFO field.
func (n *testServer) info(field string) string {
	for line := range strings.SplitSeq(n.do("INFO everything"), "\r\n") {
		if v, ok := strings.CutPrefix(line, field+":"); ok {
			return v
		}
	}
	return ""
}

// replicaOf makes n a replica of m and waits until it is in sync.
func (n *testServer) replicaOf(m *testServer) {
	n.t.Helper()
	host, port, _ := net.SplitHostPort(m.addr)
	if got := n.do("REPLICAOF " + host + " " + port); got != "OK" {
		n.t.Fatalf("REPLICAOF: %s", got)
	}
	n.waitInSync(m)
}

// waitInSync waits until n has reached m's replication offset.
func (n *testServer) waitInSync(m *testServer) {
	n.t.Helper()
	eventually(n.t, "the replica is in sync", func() bool {
		return n.info("master_link_status") == "up" && n.info("master_replid") == m.info("master_replid") &&
			n.info("slave_repl_offset") == m.info("master_repl_offset")
	})
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	redistest.Eventually(t, what, ok)
}

func (n *testServer) want(line, want string) {
	n.t.Helper()
	if got := n.do(line); got != want {
		n.t.Errorf("%s at %s: %s, want %s", line, n.addr, got, want)
	}
}

// forEachServerPair runs a subtest for each master and replica combination of Vedette and Redis that
// involves Vedette.
func forEachServerPair(t *testing.T, run func(t *testing.T, master, replica *testServer)) {
	startVedette := func(t *testing.T) *testServer { return startServer(t, nil) }
	for _, m := range []struct {
		name            string
		master, replica func(*testing.T) *testServer
	}{{"vedette-vedette", startVedette, startVedette}, {"vedette-redis", startVedette, startRedis}, {"redis-vedette", startRedis, startVedette}} {
		t.Run(m.name, func(t *testing.T) { run(t, m.master(t), m.replica(t)) })
	}
}

// doFlat is like do, but also formats array replies.
func (n *testServer) doFlat(line string) string {
	n.t.Helper()
	var args []any
	for w := range strings.FieldsSeq(line) {
		args = append(args, w)
	}
	v, err := n.c.Do(n.t.Context(), args...)
	if err != nil {
		return err.Error()
	}
	return flat(v)
}
