package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/redistest"
	"github.com/vedette-ha/vedette/internal/resp"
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
}

// ours starts a server in this process.
func ours(t *testing.T, change func(*config.Config)) *testServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.New()
	cfg.Dir, cfg.Port, cfg.SavePoints = t.TempDir(), ln.Addr().(*net.TCPAddr).Port, nil
	cfg.ReplDisklessSyncDelay = 0
	if change != nil {
		change(cfg)
	}
	s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.NewTestWriter(t)), Listeners: []net.Listener{ln}})
	if err != nil {
		t.Fatal(err)
	}
	spreadForTests(t, s)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("server: %v", err)
		}
	})
	n := connectNode(t, ln.Addr().String(), cfg.Dir)
	n.do("PING") // the listener accepts before the dump is looked for
	return n
}

// theirs starts a redis-server.
func theirs(t *testing.T) *testServer {
	t.Helper()
	return connectNode(t, redistest.Start(t, "--repl-diskless-sync-delay", "0"), "")
}

func connectNode(t *testing.T, addr, dir string) *testServer {
	t.Helper()
	c, err := client.Dial(t.Context(), "tcp", addr, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &testServer{t, addr, c, dir}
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
