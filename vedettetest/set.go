package vedettetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
)

// SetOptions configures [StartSet]. The zero value starts a master, two replicas and three sentinels.
type SetOptions struct {
	Name      string        // master name; default "mymaster"
	Replicas  int           // default 2
	Sentinels int           // default 3
	DownAfter time.Duration // down-after-milliseconds; default 200 ms, or with Reference 5 s

	// Reference selects the safety settings and timeouts that `vedette init` writes: no-loss mode,
	// appendfsync always, the startup gate and the crash timeout. TLS and passwords stay off. Outside a
	// testing/synctest bubble, such a set needs a few seconds to start.
	Reference bool

	Server   []string // lines of redis.conf for all data servers
	Sentinel []string // lines of sentinel.conf for all sentinels
}

// Set is a master, its replicas and the sentinels that monitor them. Its methods are safe for
// concurrent use.
type Set struct {
	Name      string    // master name for Sentinel clients
	Servers   []*Server // Servers[0] is the initial master
	Sentinels []*Sentinel

	t         testing.TB
	net       *network
	reference bool                  // [SetOptions.Reference]
	proxy     func() (*node, error) // starts the proxy on its first call
}

// StartSet runs a master, its replicas and their sentinels until the test ends. It returns once the
// replicas are in sync and automatic failover is possible.
func StartSet(t testing.TB, o SetOptions) *Set {
	t.Helper()
	o.Name = cmp.Or(o.Name, "mymaster")
	o.addDefaultLines()
	o.Replicas, o.Sentinels = cmp.Or(o.Replicas, 2), cmp.Or(o.Sentinels, 3)
	s := &Set{Name: o.Name, t: t, reference: o.Reference}
	s.proxy = sync.OnceValues(s.startProxy)
	dir := t.TempDir() // created first, so that it is removed after the servers stop
	s.net = newNetwork(t)
	if err := s.start(dir, o); err != nil {
		t.Fatalf("vedettetest: %v", err)
	}
	return s
}

// addDefaultLines puts the directives that the other options stand for before o.Server and o.Sentinel.
func (o *SetOptions) addDefaultLines() {
	var server, sentinel []string
	if o.Reference {
		d := reference.Deployment{ExtraSentinelLines: o.Sentinel}
		for _, s := range d.ServerSettings() {
			server = append(server, s.Directive())
		}
		for _, s := range d.MasterSettings() {
			sentinel = append(sentinel, fmt.Sprintf("sentinel %s %s %s", s.Name, o.Name, s.Value))
		}
	} else {
		o.DownAfter = cmp.Or(o.DownAfter, 200*time.Millisecond)
	}
	if o.DownAfter != 0 {
		sentinel = append(sentinel, fmt.Sprintf("sentinel down-after-milliseconds %s %d", o.Name, o.DownAfter.Milliseconds()))
	}
	o.Server, o.Sentinel = append(server, o.Server...), append(sentinel, o.Sentinel...)
}

func (s *Set) start(dir string, o SetOptions) error {
	if o.Replicas < 0 || o.Sentinels < 0 || o.Replicas+o.Sentinels > maxNodes {
		return fmt.Errorf("%d replicas and %d sentinels: counts must be non-negative and total at most %d", o.Replicas, o.Sentinels, maxNodes)
	}
	for i := range 1 + o.Replicas {
		serverDir, lines := filepath.Join(dir, strconv.Itoa(i)), o.Server
		if err := os.Mkdir(serverDir, 0o755); err != nil {
			return err
		}
		if i > 0 {
			lines = append([]string{"replicaof " + hostPortArgs(s.Servers[0].addr)}, o.Server...)
		}
		x, err := s.net.newServer(s.t, serverDir, lines)
		if err != nil {
			return err
		}
		s.Servers = append(s.Servers, x)
	}
	monitorLines := append([]string{
		fmt.Sprintf("sentinel monitor %s %s %d", o.Name, hostPortArgs(s.Servers[0].addr), o.Sentinels/2+1),
	}, o.Sentinel...)
	for i := range o.Sentinels {
		x, err := s.net.newSentinel(s.t, i, monitorLines)
		if err != nil {
			return err
		}
		s.Sentinels = append(s.Sentinels, x)
	}
	// Sync the replicas before starting the sentinels, which poll a replica on discovery and then not
	// again for a second. The reference's startup gate allows no sync without sentinels.
	if err := errors.Join(s.Servers[0].start(), startAll(s.Servers[1:])); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.net.ctx, waitTimeout)
	defer cancel()
	if !o.Reference {
		if err := s.await(ctx, func(ctx context.Context) error { return s.inSync(ctx, s.Servers[0]) }); err != nil {
			return err
		}
	}
	if err := startAll(s.Sentinels); err != nil {
		return err
	}
	return s.await(ctx, s.checkReady)
}

// hostPortArgs converts "host:port" to "host port" for use in a directive.
func hostPortArgs(addr string) string { return strings.Replace(addr, ":", " ", 1) }

// startAll starts nodes concurrently.
func startAll[N interface{ start() error }](nodes []N) error {
	errs := make([]error, len(nodes))
	var starts sync.WaitGroup
	for i, n := range nodes {
		starts.Go(func() { errs[i] = n.start() })
	}
	starts.Wait()
	return errors.Join(errs...)
}

// SentinelAddrs returns the host:port of each sentinel.
func (s *Set) SentinelAddrs() (addrs []string) {
	for _, x := range s.Sentinels {
		addrs = append(addrs, x.addr)
	}
	return addrs
}

// Dial connects to a node in memory. Pass it as a client's custom dialer; inside a testing/synctest
// bubble, this is the only way to connect.
func (s *Set) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.net.dial(s.net.clients.Dial)(ctx, network, addr)
}

// Cut partitions a from the given nodes, or from all nodes and clients if none are given. In-flight
// data is held until [Set.Heal], and new connections hang.
func (s *Set) Cut(a Node, from ...Node) { s.changeLinks(a, from, s.net.memory.Cut) }

// Heal undoes [Set.Cut] between a and the given nodes, or all nodes and clients if none are given.
func (s *Set) Heal(a Node, with ...Node) { s.changeLinks(a, with, s.net.memory.Heal) }

func (s *Set) changeLinks(a Node, others []Node, change func(a, b string)) {
	ip := a.base().host.IP()
	if len(others) == 0 {
		others = append(others, s.Clients())
		for _, x := range s.Servers {
			others = append(others, x)
		}
		for _, x := range s.Sentinels {
			others = append(others, x)
		}
	}
	for _, b := range others {
		if other := b.base().host.IP(); other != ip {
			change(ip, other)
		}
	}
}

// Clients returns a Node that represents all external clients and the proxy, for [Set.Cut].
func (s *Set) Clients() Node { return &node{host: s.net.clients} }
