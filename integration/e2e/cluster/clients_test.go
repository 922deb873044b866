package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// clientTimeout is the client libraries' I/O timeout. It is long so that a busy host causes no errors.
const clientTimeout = time.Minute

// clusterClient continuously writes the keys name:1, name:2, ... to a cluster through an unmodified
// client library.
type clusterClient struct {
	name string
	// These four fields are the same as in ScriptedClient.
	pkg   string
	probe []string
	run   []string
	env   []string
	// stallsOnDeadMaster means the library stops writing until a failed master restarts. It does the
	// same with redis-server.
	stallsOnDeadMaster bool
	// maySegfault means the library occasionally crashes during a failover, with Redis nodes too. The
	// test restarts it, as php-fpm would.
	maySegfault bool

	mu     sync.Mutex // guards the fields below
	acked  int        // sequence number of the last acknowledged write
	errors []string   // errors returned to the application
}

func (c *clusterClient) recordAck(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acked = max(c.acked, n)
}

func (c *clusterClient) recordError(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errors = append(c.errors, text)
}

// progress returns the last acknowledged write and the errors so far.
func (c *clusterClient) progress() (acked int, errs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acked, slices.Clone(c.errors)
}

func scriptedClusterClients(dir string) []*clusterClient {
	const python = "/usr/bin/python3"
	node := []string{"NODE_PATH=/usr/share/nodejs"}
	return []*clusterClient{
		{name: "redis-py", pkg: "python3-redis", probe: []string{python, "-c", "import redis.cluster"}, run: []string{python, dir + "cluster.py"}},
		{name: "node-redis", pkg: "node-redis", probe: []string{"node", "-e", "require('redis').createCluster.name"}, run: []string{"node", dir + "cluster.js"}, env: node, stallsOnDeadMaster: true},
		{name: "phpredis", pkg: "php-redis", probe: []string{"php", "-r", "new ReflectionClass('RedisCluster');"}, run: []string{"php", dir + "cluster.php"}, maySegfault: true},
		{name: "predis", pkg: "php-predis", probe: []string{"php", "-r", "require 'Predis/autoload.php';"}, run: []string{"php", dir + "cluster_predis.php"}},
		{name: "redis-rb", pkg: "ruby-redis", probe: []string{"ruby", "-e", "require 'redis'"}, run: []string{"ruby", dir + "cluster.rb"}},
	}
}

// startClusterClients runs every installed cluster client until the test ends.
func startClusterClients(t *testing.T, nodes []string) (clients []*clusterClient) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { stop(); running.Wait() })
	goRedis := &clusterClient{name: "go-redis"}
	running.Go(func() {
		// By default, go-redis reloads the slot map only once a minute when a master is down.
		db := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: nodes, ClusterStateReloadInterval: time.Second,
			DialTimeout: clientTimeout, ReadTimeout: clientTimeout, WriteTimeout: clientTimeout, PoolTimeout: clientTimeout})
		defer db.Close()
		goRedis.write(ctx, func(key string, n int) error { return db.Set(ctx, key, n, 0).Err() })
	})
	rueidisWriter := &clusterClient{name: "rueidis"}
	running.Go(func() {
		db, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: nodes, ConnWriteTimeout: clientTimeout, Dialer: net.Dialer{Timeout: clientTimeout}})
		if err != nil {
			rueidisWriter.recordError(err.Error())
			return
		}
		defer db.Close()
		rueidisWriter.write(ctx, func(key string, n int) error {
			return db.Do(ctx, db.B().Set().Key(key).Value(strconv.Itoa(n)).Build()).Error()
		})
	})
	return append([]*clusterClient{goRedis, rueidisWriter}, startScripts(ctx, t, &running, scriptedClusterClients("testdata/"), nodes...)...)
}

// startScripts runs the clients that are installed, and returns them.
func startScripts(ctx context.Context, t *testing.T, running *sync.WaitGroup, scripted []*clusterClient, args ...string) (clients []*clusterClient) {
	for _, c := range scripted {
		probe := exec.Command(c.probe[0], c.probe[1:]...)
		if probe.Env = append(os.Environ(), c.env...); probe.Run() != nil {
			t.Run(c.name, func(t *testing.T) { skip.Missing(t, c.pkg) })
			continue
		}
		running.Go(func() {
			for again := true; again; {
				cmd := exec.CommandContext(ctx, c.run[0], slices.Concat(c.run[1:], []string{c.name}, args)...)
				cmd.Env = probe.Env
				again = c.runScript(ctx, cmd)
			}
		})
		clients = append(clients, c)
	}
	return clients
}

// write is the write loop for Go client libraries.
func (c *clusterClient) write(ctx context.Context, set func(key string, n int) error) {
	for n := 1; ctx.Err() == nil; {
		if err := set(fmt.Sprintf("%s:%d", c.name, n), n); err == nil {
			c.recordAck(n)
			n++
		} else if ctx.Err() == nil {
			c.recordError(err.Error())
		}
		time.Sleep(workload.ClientPause)
	}
}

// runScript runs cmd and records the writes and errors it prints. It reports whether cmd exited with a
// tolerated segfault.
func (c *clusterClient) runScript(ctx context.Context, cmd *exec.Cmd) (crashed bool) {
	var errs harness.LockedBuffer
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.recordError(err.Error())
		return false
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if n, err := strconv.Atoi(lines.Text()); err == nil {
			c.recordAck(n)
		} else {
			c.recordError(lines.Text())
		}
	}
	if err := cmd.Wait(); ctx.Err() == nil {
		if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); c.maySegfault && ok && status.Signal() == syscall.SIGSEGV {
			return true
		}
		text := errs.String()
		c.recordError(fmt.Sprintf("client exited: %v %s", err, text[max(0, len(text)-500):]))
	}
	return false
}

// awaitClusterWrites waits until each client has completed 20 more writes.
func awaitClusterWrites(t *testing.T, clients []*clusterClient) {
	t.Helper()
	const more = 20
	for _, c := range clients {
		from, _ := c.progress()
		harness.Eventually(t, func() error {
			if now, errs := c.progress(); now < from+more {
				return fmt.Errorf("%s has written %d, then %d; errors: %q", c.name, from, now, errs)
			}
			return nil
		})
	}
}

// lostWrites reads back every acknowledged write and returns the missing sequence numbers by client.
func lostWrites(t *testing.T, nodes []string, clients []*clusterClient) map[string][]int {
	t.Helper()
	db := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: nodes})
	defer db.Close()
	lost := map[string][]int{}
	for _, c := range clients {
		last, _ := c.progress()
		for from := 1; from <= last; from += 1000 {
			var cmds []goredis.Cmder
			harness.Eventually(t, func() (err error) {
				cmds, err = db.Pipelined(t.Context(), func(p goredis.Pipeliner) error {
					for n := from; n <= min(last, from+999); n++ {
						p.Get(t.Context(), fmt.Sprintf("%s:%d", c.name, n))
					}
					return nil
				})
				if errors.Is(err, goredis.Nil) {
					err = nil
				}
				return err
			})
			for i, cmd := range cmds {
				if cmd.(*goredis.StringCmd).Val() != strconv.Itoa(from+i) {
					lost[c.name] = append(lost[c.name], from+i)
				}
			}
		}
	}
	return lost
}

// dialNodes connects to every node of the cluster.
func dialNodes(t *testing.T, c *loopback.Cluster) (nodes []shards.Node) {
	t.Helper()
	for i, p := range c.Nodes {
		id, err := c.ID(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := link.Dial(t.Context(), "tcp", p.Addr(), link.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		nodes = append(nodes, shards.Node{ID: id, Addr: p.Addr(), Conn: conn})
	}
	return nodes
}

// migrateSomeSlots migrates the first 300 slots of one master's initial range to another master.
func migrateSomeSlots(t *testing.T, c *loopback.Cluster, nodes []shards.Node, from, to int) {
	t.Helper()
	first, _ := c.Slots(from)
	var slots []int
	for i := range 300 {
		slots = append(slots, first+i)
	}
	for some := range slices.Chunk(slots, 30) {
		if _, err := shards.Move(t.Context(), some, nodes[from], nodes[to], []shards.Node{nodes[3-from-to]}); err != nil {
			t.Fatal(err)
		}
	}
}

// promoteReplica promotes n with CLUSTER FAILOVER.
func promoteReplica(t *testing.T, n shards.Node) {
	t.Helper()
	harness.Eventually(t, func() error { // retry, because Redis abandons a manual failover after 5 s
		role, err := harness.QueryAddr(n.Addr, "ROLE")
		if err != nil || role.Elems[0].Text == "master" {
			return err
		}
		_, err = harness.QueryAddr(n.Addr, "CLUSTER", "FAILOVER")
		time.Sleep(100 * time.Millisecond)
		return fmt.Errorf("%s is not a master yet: %v", n.Addr, err)
	})
}

// Clients see no errors and lose no writes during slot migrations and manual failovers between Redis
// and Vedette nodes.
func TestClusterClients(t *testing.T) {
	harness.Parallel(t)
	// The node timeout must be long enough to avoid false failure detection on a slow host, but masters
	// refuse to vote again for twice that time.
	c := harness.StartCluster(t, 3, harness.Need(t, "redis-server"), "--cluster-node-timeout", "20000")
	nodes := dialNodes(t, c)
	addrs := []string{nodes[0].Addr, nodes[1].Addr, nodes[2].Addr}
	clients := startClusterClients(t, addrs)
	awaitClusterWrites(t, clients)
	migrateSomeSlots(t, c, nodes, 0, 1)
	migrateSomeSlots(t, c, nodes, 1, 2)
	awaitClusterWrites(t, clients)
	for _, replica := range nodes[3:5] {
		promoteReplica(t, replica)
		awaitClusterWrites(t, clients)
	}
	for _, c := range clients {
		acked, errs := c.progress()
		if len(errs) > 0 {
			t.Errorf("%s: %d writes, and errors: %s", c.name, acked, strings.Join(errs, "\n"))
		}
	}
	if lost := lostWrites(t, addrs, clients); len(lost) > 0 {
		t.Errorf("lost: %v", lost)
	}
}
