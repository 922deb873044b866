package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// patience is how long a peer may take for anything.
const patience = 20 * time.Second

// testServer is a server under test, ours or a real one, with a connection for commands.
type testServer struct {
	t    *testing.T
	addr string
	c    *client.Conn
	dir  string // of ours
	dial dialer // leads to it
}

type (
	dialer  = func(ctx context.Context, network, addr string) (net.Conn, error)
	starter = func(*testing.T, func(*config.Config)) *testServer
)

// ours starts a server in this process, and waits until it has loaded its files.
func ours(t *testing.T, change func(*config.Config)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := serve(t, Options{Listeners: []net.Listener{ln}}, new(net.Dialer).DialContext, change)
	eventually(t, "it has loaded its files", func() bool { return !strings.HasPrefix(n.do("PING"), "LOADING") })
	return n
}

// oursWith starts a server that prepare has modified.
func oursWith(t *testing.T, prepare func(*Server)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, Options{Listeners: []net.Listener{ln}}, new(net.Dialer).DialContext, nil, prepare)
}

// inVirtualTime runs a test that has to act before something is over, as a load or the life of a key. Its
// ours starts servers on a network in memory, and time passes only while the test waits.
func inVirtualTime(t *testing.T, test func(t *testing.T, ours starter)) {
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
		spreadForTests(t, s)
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
	return testServer{t: t, addr: addr.String(), dir: cfg.Dir, dial: dial}.another()
}

// theirs starts a redis-server.
func theirs(t *testing.T) *testServer {
	t.Helper()
	return connectNode(t, redistest.Start(t, "--repl-diskless-sync-delay", "0"))
}

// connectNode connects to a server on loopback.
func connectNode(t *testing.T, addr string) *testServer {
	t.Helper()
	return testServer{t: t, addr: addr, dial: new(net.Dialer).DialContext}.another()
}

// another is the same server with a connection of its own.
func (n testServer) another() *testServer {
	n.t.Helper()
	var err error
	if n.c, err = client.Dial(n.t.Context(), "tcp", n.addr, client.Options{Dial: n.dial}); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { n.c.Close() })
	return &n
}

// do runs a command given as words; an error is its text.
func (n *testServer) do(line string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var args []any
	for _, w := range strings.Fields(line) {
		args = append(args, w)
	}
	v, err := n.c.Do(ctx, args...)
	var refused *resp.Error
	if errors.As(err, &refused) {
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

// ask runs a command, in which words may be quoted, and returns the reply in one line.
func (n *testServer) ask(line string) string {
	n.t.Helper()
	return redistest.Ask(n.t, n.c.Do, line)
}

// info is one field of INFO.
func (n *testServer) info(field string) string {
	for line := range strings.SplitSeq(n.do("INFO everything"), "\r\n") {
		if v, ok := strings.CutPrefix(line, field+":"); ok {
			return v
		}
	}
	return ""
}

// follow makes n a replica of m and waits until it is in step.
func (n *testServer) follow(m *testServer) {
	n.t.Helper()
	host, port, _ := net.SplitHostPort(m.addr)
	if got := n.do("REPLICAOF " + host + " " + port); got != "OK" {
		n.t.Fatalf("REPLICAOF: %s", got)
	}
	n.inStep(m)
}

// inStep waits until n has all that m has.
func (n *testServer) inStep(m *testServer) {
	n.t.Helper()
	eventually(n.t, "the replica has all its master has", func() bool {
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

// mixes are the pairs of master and replica that must work.
func mixes(t *testing.T, run func(t *testing.T, master, replica *testServer)) {
	us := func(t *testing.T) *testServer { return ours(t, nil) }
	for _, m := range []struct {
		name            string
		master, replica func(*testing.T) *testServer
	}{{"ours-ours", us, us}, {"ours-redis", us, theirs}, {"redis-ours", theirs, us}} {
		t.Run(m.name, func(t *testing.T) { run(t, m.master(t), m.replica(t)) })
	}
}
