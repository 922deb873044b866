package quorum

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
)

const idA, idB = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fileState returns the state of a sentinel.conf with one master.
func fileState(name string, quorum int, epoch uint64) *failover.Agreed {
	var a failover.Agreed
	a.Apply(0, failover.Command{Body: failover.Monitor{
		Name: name, Addr: failover.Addr{Host: "10.0.1.1", Port: 6379},
		Settings: failover.DefaultSettings(quorum),
	}})
	a.Masters[0].ConfigEpoch, a.Epoch = epoch, epoch
	return &a
}

// testCluster runs several Quorums on an in-memory network inside a synctest bubble. Their ports serve
// only SENTINEL RAFT.
type testCluster struct {
	t     *testing.T
	net   *memnet.Network
	nodes []*testNode
	start time.Time
	log   bool

	warned sync.Map // set of logged warning messages
}

func (b *testCluster) recordWarning(_ *zerolog.Event, level zerolog.Level, message string) {
	if level == zerolog.WarnLevel {
		b.warned.Store(message, true)
	}
}

// testNode is the consensus layer of one sentinel. It can be killed and restarted.
type testNode struct {
	addrUnknown bool // as in a sentinel that has never had a link

	b    *testCluster
	n    int
	id   string
	host *memnet.Host
	disk *MemoryDisk

	secret     string
	acquainted bool // a sentinel has run with this sentinel.conf before
	quorum     int  // quorum of the master in its sentinel.conf
	expect     int
	cleanup    time.Duration
	file       *failover.Agreed

	// logHook, if set, receives what the sentinel logs after its next start.
	logHook func(level zerolog.Level, message string)

	q    *Quorum
	life *memnet.Life
	stop context.CancelFunc
	done chan struct{}

	mu      sync.Mutex
	commits []Commit
	// learnedAt records, per master, when this sentinel received the committed Raft entry that starts
	// monitoring it.
	learnedAt map[string]time.Time
	conns     sync.WaitGroup

	rejectedConns atomic.Int32 // Raft connections rejected with peerconn.ErrNotMember
}

func newTestCluster(t *testing.T, size, quorum int) *testCluster {
	b := &testCluster{t: t, net: memnet.New(1), start: time.Now()}
	for n := 1; n <= size; n++ {
		b.nodes = append(b.nodes, &testNode{
			b: b, n: n, id: fmt.Sprintf("%d%s", n, strings.Repeat("a", 39)),
			host: b.net.Host(fmt.Sprintf("10.0.0.%d", n)), disk: NewMemoryDisk(),
			quorum: quorum, learnedAt: map[string]time.Time{}, file: fileState("m", quorum, 0),
		})
	}
	return b
}

func (b *testCluster) startAll() {
	for _, n := range b.nodes {
		n.start()
	}
}

// addLatency delays all links by 20 ms, so that tests can observe intermediate states.
func (b *testCluster) addLatency() {
	for _, from := range b.nodes {
		for _, to := range b.nodes {
			b.net.Delay(from.host.IP(), to.host.IP(), 20*time.Millisecond, 0)
		}
	}
}

func (b *testCluster) stopAll() {
	for _, n := range b.nodes {
		n.kill()
	}
}

// announceAll delivers every sentinel's hello message to all others, as a data node would.
func (b *testCluster) announceAll() {
	for _, n := range b.nodes {
		n.discover(b.nodes...)
	}
}

func (n *testNode) addr() string { return n.host.IP() + ":26379" }

func (n *testNode) announced() string {
	if n.addrUnknown {
		return ""
	}
	return n.addr()
}

// discover delivers the hello messages of others to n.
func (n *testNode) discover(others ...*testNode) {
	n.q.SawDataNode(true)
	for _, o := range others {
		if o != n {
			n.q.SawSentinel(o.id, o.addr())
		}
	}
}

func (n *testNode) start() {
	n.b.t.Helper()
	log := zerolog.New(io.Discard).Level(zerolog.WarnLevel)
	if n.b.log {
		log = zerolog.New(zerolog.ConsoleWriter{Out: testWriter{n.b.t, n.b.start}, NoColor: true,
			PartsExclude: []string{"time"}}).With().Int("n", n.n).Logger().Level(zerolog.InfoLevel)
	}
	if hook := n.logHook; hook != nil {
		log = log.Level(zerolog.InfoLevel).Hook(zerolog.HookFunc(func(_ *zerolog.Event, level zerolog.Level, message string) { hook(level, message) }))
	}
	life := memnet.NewLife(n.host)
	n.life = life
	q, err := New(Config{
		MyID: n.id, Store: n.disk.Open(), Initial: n.file, Announce: n.announced, Expect: n.expect, CleanupAfter: n.cleanup,
		Secret: n.secret, Acquainted: n.acquainted,
		Options: func() client.Options { return client.Options{Dial: life.Dial} },
		Answer: func(kind string, body []byte) ([]byte, error) {
			return append([]byte(kind+" "), body...), nil
		},
		Log: log.Hook(zerolog.HookFunc(n.b.recordWarning)),
	})
	if err != nil {
		n.b.t.Fatal(err)
	}
	n.q, n.done = q, make(chan struct{})
	ln, err := n.host.Listen(":26379")
	if err != nil {
		n.b.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	n.conns.Go(func() { n.serve(ctx, q, ln) })
	n.conns.Go(func() { n.read(ctx, q) })
	go func() {
		defer close(n.done)
		if err := q.Run(ctx); err != nil {
			n.b.t.Errorf("sentinel %d: %v", n.n, err)
		}
	}()
}

// kill simulates kill -9. The disk keeps only synced data.
func (n *testNode) kill() {
	if n.q == nil {
		return
	}
	n.life.End()
	n.disk.Crash()
	n.stop()
	<-n.done
	n.conns.Wait()
	n.q = nil
}

func (n *testNode) read(ctx context.Context, q *Quorum) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-q.Commits():
			n.mu.Lock()
			n.commits = append(n.commits, c)
			if m, ok := c.Command.Body.(failover.Monitor); ok {
				n.learnedAt[m.Name] = time.Now()
			}
			n.mu.Unlock()
		}
	}
}

// delivered returns the commits that n has received so far.
func (n *testNode) delivered() []Commit {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.commits)
}

func (n *testNode) serve(ctx context.Context, q *Quorum, ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		n.conns.Go(func() { n.session(ctx, q, conn) })
	}
}

// session serves SENTINEL RAFT commands on one connection.
func (n *testNode) session(ctx context.Context, q *Quorum, conn net.Conn) {
	var p resp.Parser
	var buf []byte
	lim := resp.DefaultLimits()
	chunk := make([]byte, 4096)
	for {
		args, used, err := p.Next(buf, &lim)
		if err != nil {
			conn.Close()
			return
		}
		if used == 0 {
			k, err := conn.Read(chunk)
			if buf = append(buf, chunk[:k]...); err != nil {
				conn.Close()
				return
			}
			continue
		}
		rest := buf[used:]
		if strings.EqualFold(string(args[2]), peerconn.SubProve) {
			if next, err := q.HandleProof(ctx, conn, args[2:], rest); err == nil {
				n.session(ctx, q, next)
			}
			return
		}
		if strings.EqualFold(string(args[2]), peerconn.SubConnect) {
			if errors.Is(q.HandleConn(conn, args[2:], rest), peerconn.ErrNotMember) {
				n.rejectedConns.Add(1)
			}
			return
		}
		var w resp.Writer
		q.HandleCommand(ctx, conn, args[2:], &w)
		buf = bytes.Clone(rest)
		if _, err := conn.Write(w.Buf); err != nil {
			conn.Close()
			return
		}
	}
}

// await polls cond in virtual time and fails the test on timeout.
func (b *testCluster) await(within time.Duration, what string, cond func() bool) {
	b.t.Helper()
	deadline := time.Now().Add(within)
	for !cond() {
		if time.Now().After(deadline) {
			for _, n := range b.nodes {
				if n.q != nil {
					b.t.Logf("%d: %+v", n.n, n.q.Status())
				}
			}
			b.t.Fatalf("%v: timed out waiting for: %s", time.Since(b.start), what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// formed reports whether all nodes see themselves as the voters of one cluster with a leader.
func formed(nodes ...*testNode) bool {
	for _, n := range nodes {
		s := n.q.Status()
		voters := 0
		for _, m := range s.Members {
			if m.Voter {
				voters++
			}
		}
		if !s.Formed || voters != len(nodes) || s.Cluster != nodes[0].q.Status().Cluster || s.Leader == "" {
			return false
		}
	}
	return true
}

// settle waits until the nodes are formed, follow one leader, have applied the same entries and know each other's
// feature levels.
func (b *testCluster) settle(nodes ...*testNode) {
	b.t.Helper()
	applied := func(n *testNode) uint64 { _, state := n.q.raft.current(); return state.Index() }
	b.await(10*time.Second, "the cluster to settle", func() bool {
		synctest.Wait()
		return formed(nodes...) && !slices.ContainsFunc(nodes, func(n *testNode) bool {
			st := n.q.Status()
			return st.Mixed || st.Leader != nodes[0].q.Status().Leader || applied(n) != applied(nodes[0])
		})
	})
}

func (b *testCluster) leader() *testNode {
	for _, n := range b.nodes {
		if n.q != nil && n.q.Status().Leading {
			return n
		}
	}
	return nil
}

// monitor proposes a new master through n.
func (n *testNode) monitor(name string) (failover.Result, error) {
	return n.q.Propose(context.Background(), failover.Command{At: time.Now(), Body: failover.Monitor{
		Name: name, Addr: failover.Addr{Host: "10.0.1.9", Port: 6379}, Settings: failover.DefaultSettings(2),
	}})
}

// names returns the sorted names of the masters that n knows.
func (n *testNode) names() []string {
	names := []string{}
	if _, state := n.q.raft.current(); state != nil && state.Released() {
		names = state.Clone().Names()
	} else {
		names = append(names, n.q.local.State().Names()...)
	}
	slices.Sort(names)
	return names
}

type testWriter struct {
	t     *testing.T
	start time.Time
}

func (w testWriter) Write(b []byte) (int, error) {
	w.t.Logf("%8v %s", time.Since(w.start).Round(time.Millisecond), bytes.TrimSpace(b))
	return len(b), nil
}

var _ io.Writer = testWriter{}

var showLogs = flag.Bool("logs", false, "show what the sentinels log")

// simulate runs a test in virtual time and stops every sentinel at its end.
func simulate(t *testing.T, size, quorum int, test func(t *testing.T, b *testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestCluster(t, size, quorum)
		b.log = *showLogs
		defer b.stopAll()
		test(t, b)
	})
}

// serveForeign imitates a Redis Sentinel by replying to every command with an unknown-subcommand error.
func serveForeign(ln net.Listener) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			chunk := make([]byte, 64<<10)
			for {
				if _, err := conn.Read(chunk); err != nil {
					return
				}
				if _, err := io.WriteString(conn, "-ERR Unknown sentinel subcommand 'RAFT'\r\n"); err != nil {
					return
				}
			}
		}()
	}
}
