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
	dir         string
	pass        string // requirepass
	directives  []conf.Directive
	clockOffset atomic.Int64 // nanoseconds added to the wall clock
}

// baseConfig precedes the test's own directives. The server saves its dataset even when killed, so data
// is lost only if the test calls RestartEmpty.
const baseConfig = `save ""
shutdown-on-sigterm save
shutdown-on-sigint save now force
repl-diskless-sync-delay 0
`

// Start runs a data server until the test ends. The directives are redis.conf lines such as "maxmemory
// 10mb"; an invalid one fails the test. Use "replicaof 127.0.0.1 PORT" to start a replica; see
// [Server.Port].
func Start(t testing.TB, directives ...string) *Server {
	t.Helper()
	dir := t.TempDir() // created first, so that it is removed after the server stops
	s, err := newNetwork(t).newServer(t, dir, directives)
	if err == nil {
		err = s.start()
	}
	if err != nil {
		t.Fatalf("vedettetest: %v", err)
	}
	return s
}

// StartCluster is like [Start], but runs a single-node Redis Cluster that owns all slots. Use its
// address as a cluster client's only seed.
func StartCluster(t testing.TB, directives ...string) *Server {
	t.Helper()
	return Start(t, append([]string{"cluster-enabled yes"}, directives...)...)
}

// newServer creates a data server without starting it.
func (w *network) newServer(t testing.TB, dir string, directives []string) (*Server, error) {
	ds, err := conf.Parse("directives", strings.Join(directives, "\n"))
	if err != nil {
		return nil, err
	}
	n, err := w.add(t, "server", 6379)
	if err != nil {
		return nil, err
	}
	s := &Server{node: n, dir: dir, directives: ds}
	n.build, n.afterStart, n.crash, n.erase = s.newInstance, func() error { return nil }, func() {}, s.eraseDisk
	return s, nil
}

// newInstance implements node.build.
func (s *Server) newInstance(l *process) (func(context.Context) error, error) {
	host, port, _ := net.SplitHostPort(s.addr)
	own, err := conf.Parse("vedettetest", baseConfig+"port "+port+"\nreplica-announce-ip "+host)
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
		Ready: func() { close(l.ready) }, Turn: l.gate.wait,
		Wall: func(now time.Time) time.Time { return now.Add(time.Duration(s.clockOffset.Load())) },
	})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return x.Run, nil
}

// ownAllSlots writes an initial cluster config file that assigns all slots to the node.
func ownAllSlots(cfg *server.Config, host string) error {
	if cfg.ClusterPort == 0 {
		cfg.ClusterPort = cfg.Port // a single node never uses the cluster bus
	}
	if cfg.ClusterAnnounceIP == "" {
		cfg.ClusterAnnounceIP = host
	}
	path := filepath.Join(cfg.Dir, cfg.ClusterConfigFile)
	if _, err := os.Stat(path); err == nil {
		return nil // keep the existing file on restart
	}
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	text := fmt.Sprintf("%x :0@0 myself,master - 0 0 1 connected 0-16383\nvars currentEpoch 1 lastVoteEpoch 0\n", id)
	return os.WriteFile(path, []byte(text), 0o600)
}

// Dial connects to the server in memory. Pass it as a client's custom dialer; inside a testing/synctest
// bubble, this is the only way to connect.
func (s *Server) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.net.dial(s.net.clients.Dial)(ctx, network, addr)
}

func (s *Server) eraseDisk() error {
	if err := os.RemoveAll(s.dir); err != nil {
		return err
	}
	return os.Mkdir(s.dir, 0o755)
}

// Advance moves the server's wall clock forward, expiring keys whose TTL is d or less. Timeouts of
// blocking commands such as BLPOP are unaffected.
func (s *Server) Advance(d time.Duration) {
	s.clockOffset.Add(int64(d + time.Millisecond)) // a key expires only after its last millisecond
}
