package vedettetest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server"
)

// Server is a data server of a test. Its methods are safe for concurrent use.
type Server struct {
	*node
	dir        string
	pass       string // of the default user
	directives []conf.Directive
	ahead      atomic.Int64 // how far its wall clock was moved, in ns
}

// ours are the directives a test's server begins with; those of the test come after them. What
// it holds when it is killed is in its file, so that a test decides what is lost.
const ours = `save ""
shutdown-on-sigterm save
shutdown-on-sigint save now force
repl-diskless-sync-delay 0
`

// Start runs a data server until the test ends. The directives are lines of redis.conf,
// such as "maxmemory 10mb"; one that cannot be used ends the test. "replicaof 127.0.0.1 PORT"
// makes it a replica, see [Server.Port].
func Start(t testing.TB, directives ...string) *Server {
	t.Helper()
	dir := t.TempDir() // it goes after the server
	s, err := newNetwork(t).server(t, dir, directives)
	if err == nil {
		err = s.start()
	}
	if err != nil {
		t.Fatalf("vedettetest: %v", err)
	}
	return s
}

// StartCluster is [Start] for a program that uses a cluster: the server is a whole one, with all
// slots. Clients for clusters are given its address alone.
func StartCluster(t testing.TB, directives ...string) *Server {
	t.Helper()
	return Start(t, append([]string{"cluster-enabled yes"}, directives...)...)
}

// server makes a data server that was not started yet.
func (w *network) server(t testing.TB, dir string, directives []string) (*Server, error) {
	ds, err := conf.Parse("directives", strings.Join(directives, "\n"))
	if err != nil {
		return nil, err
	}
	n, err := w.add(t, "server", 6379)
	if err != nil {
		return nil, err
	}
	s := &Server{node: n, dir: dir, directives: ds}
	n.program, n.settle, n.crash, n.erase = s.make, func() error { return nil }, func() {}, s.eraseDisk
	return s, nil
}

// make is the program of its node.
func (s *Server) make(l *life) (func(context.Context) error, error) {
	host, port, _ := net.SplitHostPort(s.addr)
	own, err := conf.Parse("vedettetest", ours+"port "+port+"\nreplica-announce-ip "+host)
	if err != nil {
		return nil, err
	}
	cfg, err := server.LoadConfig("", append(own, s.directives...))
	if err != nil {
		return nil, err
	}
	cfg.Dir, s.pass = s.dir, cfg.RequirePass
	if cfg.ClusterEnabled {
		if err := ownAllSlots(cfg, host); err != nil {
			return nil, err
		}
	}
	ln, err := s.host.Listen(s.inner)
	if err != nil {
		return nil, err
	}
	x, err := server.New(server.Options{
		Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{ln}, Dial: s.net.dial(l.Dial), Virtual: true,
		Ready: func() { close(l.ready) }, Turn: l.gate.turn,
		Wall: func(now time.Time) time.Time { return now.Add(time.Duration(s.ahead.Load())) },
	})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return x.Run, nil
}

// ownAllSlots makes a new node of a cluster the owner of all slots.
func ownAllSlots(cfg *server.Config, host string) error {
	if cfg.ClusterPort == 0 {
		cfg.ClusterPort = cfg.Port // nobody comes: it is alone
	}
	if cfg.ClusterAnnounceIP == "" {
		cfg.ClusterAnnounceIP = host
	}
	path := filepath.Join(cfg.Dir, cfg.ClusterConfigFile)
	if _, err := os.Stat(path); err == nil {
		return nil // it was started before
	}
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	text := fmt.Sprintf("%x :0@0 myself,master - 0 0 1 connected 0-16383\nvars currentEpoch 1 lastVoteEpoch 0\n", id)
	return os.WriteFile(path, []byte(text), 0o600)
}

// Dial connects to the server in memory, as clients do that take a function for it. In a bubble
// of testing/synctest there is no other way.
func (s *Server) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.net.dial(s.net.clients.Dial)(ctx, network, addr)
}

func (s *Server) eraseDisk() error {
	if err := os.RemoveAll(s.dir); err != nil {
		return err
	}
	return os.Mkdir(s.dir, 0o755)
}

// Advance moves the server's clock forward, so that keys expire as if d had passed: those with
// d left to live, too. Timeouts of commands that wait, such as BLPOP, stay as long as they are.
func (s *Server) Advance(d time.Duration) {
	s.ahead.Add(int64(d + time.Millisecond)) // a key lives on through its last millisecond
}
