// Package servertest runs a server for the external tests of its components. Unlike vedettetest, it
// exposes the configuration struct and the data directory.
package servertest

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server"
	"github.com/vedette-ha/vedette/server/config"
)

// Timeout limits any single command.
const Timeout = hang.Timeout

// Server is a running server and one client connection to it. It is not safe for concurrent use.
type Server struct {
	Addr string
	Dir  string // data directory
	Conn *client.Conn

	t    *testing.T
	dial client.DialFunc
}

// Start runs a server on loopback until the test ends, and waits until it has loaded its data. If
// change is not nil, it adjusts the configuration.
func Start(t *testing.T, change func(*config.Config)) *Server {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, server.Options{Listeners: []net.Listener{ln}}, change)
}

// StartOn is like [Start], but listens on port 6379 of an in-memory host. It works in a synctest bubble.
func StartOn(t *testing.T, host *memnet.Host, change func(*config.Config)) *Server {
	t.Helper()
	ln, err := host.Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, server.Options{Listeners: []net.Listener{ln}, Virtual: true, Dial: host.Dial}, change)
}

func serve(t *testing.T, o server.Options, change func(*config.Config)) *Server {
	t.Helper()
	addr, cfg := o.Listeners[0].Addr(), config.New()
	cfg.Dir, cfg.Port, cfg.SavePoints = t.TempDir(), addr.(*net.TCPAddr).Port, nil
	cfg.ReplDisklessSyncDelay, cfg.ProtectedMode = 0, !o.Virtual
	if change != nil {
		change(cfg)
	}
	o.Config, o.Log = cfg, zerolog.New(zerolog.NewTestWriter(t))
	s, err := server.New(o)
	if err != nil {
		t.Fatal(err)
	}
	n := &Server{Addr: addr.String(), Dir: cfg.Dir, t: t, dial: o.Dial}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("server: %v", err)
		}
	})
	n = n.NewClient()
	redistest.Eventually(t, "loading finishes", func() bool { return !strings.HasPrefix(n.Do("PING"), "LOADING") })
	return n
}

// NewClient returns a copy of n with a new connection.
func (n Server) NewClient() *Server {
	n.t.Helper()
	var err error
	if n.Conn, err = client.Dial(n.t.Context(), "tcp", n.Addr, client.Options{Dial: n.dial}); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { n.Conn.Close() })
	return &n
}

// Do runs the space-separated command in line, followed by the verbatim arguments in extra. It returns
// the error reply, or the reply formatted by [Flat].
func (n *Server) Do(line string, extra ...any) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), Timeout)
	defer cancel()
	var args []any
	for arg := range strings.FieldsSeq(line) {
		args = append(args, arg)
	}
	v, err := n.Conn.Do(ctx, append(args, extra...)...)
	if v.Err() != nil {
		return v.Err().Error()
	}
	if err != nil {
		n.t.Fatalf("%s: %v", line, err)
	}
	return Flat(v)
}

// Want runs a command and checks its reply.
func (n *Server) Want(line, want string) {
	n.t.Helper()
	if got := n.Do(line); got != want {
		n.t.Errorf("%s at %s: %s, want %s", line, n.Addr, got, want)
	}
}

// Info returns the value of an INFO field.
func (n *Server) Info(field string) string {
	for line := range strings.SplitSeq(n.Do("INFO everything"), "\r\n") {
		if v, ok := strings.CutPrefix(line, field+":"); ok {
			return v
		}
	}
	return ""
}

// ReplicaOf makes n a replica of m and waits until it is in sync.
func (n *Server) ReplicaOf(m *Server) {
	n.t.Helper()
	host, port, _ := net.SplitHostPort(m.Addr)
	if got := n.Do("REPLICAOF " + host + " " + port); got != "OK" {
		n.t.Fatalf("REPLICAOF: %s", got)
	}
	n.WaitInSync(m)
}

// WaitInSync waits until n has reached m's replication offset.
func (n *Server) WaitInSync(m *Server) {
	n.t.Helper()
	redistest.Eventually(n.t, "the replica is in sync", func() bool {
		return n.Info("master_link_status") == "up" && n.Info("master_replid") == m.Info("master_replid") &&
			n.Info("slave_repl_offset") == m.Info("master_repl_offset")
	})
}

// Flat formats a reply on one line.
func Flat(v resp.Value) string {
	if len(v.Array) == 0 {
		return v.Text()
	}
	all := make([]string, len(v.Array))
	for i := range all {
		all[i] = Flat(v.Array[i])
	}
	return "[" + strings.Join(all, " ") + "]"
}
