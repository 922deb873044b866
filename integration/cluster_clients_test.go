package integration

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

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// clientPatience is how long clients wait for an answer: a busy machine is no error.
const clientPatience = time.Minute

// clusterClient is an unmodified library that writes to a cluster all the time, keys name:1, name:2
// and so on.
type clusterClient struct {
	name string
	// scripted clients: see scriptedClient
	pkg   string
	probe []string
	run   []string
	env   []string
	// waits: it writes no more until a dead master is back, also if all nodes are redis-server
	waits bool
	// crashes: now and then a failover ends its process, whoever the nodes are, and as under php-fpm
	// another one begins
	crashes bool

	mu     sync.Mutex // guards the rest
	acked  int        // the number of the last write that was acknowledged
	errors []string   // that reached the application
}

func (c *clusterClient) wrote(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acked = max(c.acked, n)
}

func (c *clusterClient) failed(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.errors = append(c.errors, text)
}

// seen is what has happened so far.
func (c *clusterClient) seen() (acked int, errs []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acked, slices.Clone(c.errors)
}

func scriptedClusterClients() []*clusterClient {
	const python, dir = "/usr/bin/python3", "testdata/clients/"
	node := []string{"NODE_PATH=/usr/share/nodejs"}
	return []*clusterClient{
		{name: "redis-py", pkg: "python3-redis", probe: []string{python, "-c", "import redis.cluster"}, run: []string{python, dir + "cluster.py"}},
		{name: "node-redis", pkg: "node-redis", probe: []string{"node", "-e", "require('redis').createCluster.name"}, run: []string{"node", dir + "cluster.js"}, env: node, waits: true},
		{name: "phpredis", pkg: "php-redis", probe: []string{"php", "-r", "new ReflectionClass('RedisCluster');"}, run: []string{"php", dir + "cluster.php"}, crashes: true},
		{name: "predis", pkg: "php-predis", probe: []string{"php", "-r", "require 'Predis/autoload.php';"}, run: []string{"php", dir + "cluster_predis.php"}},
		{name: "redis-rb", pkg: "ruby-redis", probe: []string{"ruby", "-e", "require 'redis'"}, run: []string{"ruby", dir + "cluster.rb"}},
	}
}

// startClusterClients starts all there are; they end with the test.
func startClusterClients(t *testing.T, nodes []string) (clients []*clusterClient) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { stop(); running.Wait() })
	goRedis := &clusterClient{name: "go-redis"}
	running.Go(func() {
		// By default it asks only once a minute who leads in the place of a dead master.
		db := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: nodes, ClusterStateReloadInterval: time.Second,
			DialTimeout: clientPatience, ReadTimeout: clientPatience, WriteTimeout: clientPatience, PoolTimeout: clientPatience})
		defer db.Close()
		goRedis.write(ctx, func(key string, n int) error { return db.Set(ctx, key, n, 0).Err() })
	})
	rueidisWriter := &clusterClient{name: "rueidis"}
	running.Go(func() {
		db, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: nodes, ConnWriteTimeout: clientPatience, Dialer: net.Dialer{Timeout: clientPatience}})
		if err != nil {
			rueidisWriter.failed(err.Error())
			return
		}
		defer db.Close()
		rueidisWriter.write(ctx, func(key string, n int) error {
			return db.Do(ctx, db.B().Set().Key(key).Value(strconv.Itoa(n)).Build()).Error()
		})
	})
	clients = []*clusterClient{goRedis, rueidisWriter}
	for _, c := range scriptedClusterClients() {
		probe := exec.Command(c.probe[0], c.probe[1:]...)
		if probe.Env = append(os.Environ(), c.env...); probe.Run() != nil {
			t.Run(c.name, func(t *testing.T) { t.Skipf("%s is not installed", c.pkg) })
			continue
		}
		running.Go(func() {
			for again := true; again; {
				cmd := exec.CommandContext(ctx, c.run[0], slices.Concat(c.run[1:], []string{c.name}, nodes)...)
				cmd.Env = probe.Env
				again = c.follow(ctx, cmd)
			}
		})
		clients = append(clients, c)
	}
	return clients
}

// write is an application in Go.
func (c *clusterClient) write(ctx context.Context, set func(key string, n int) error) {
	for n := 1; ctx.Err() == nil; {
		if err := set(fmt.Sprintf("%s:%d", c.name, n), n); err == nil {
			c.wrote(n)
			n++
		} else if ctx.Err() == nil {
			c.failed(err.Error())
		}
		time.Sleep(clientPause)
	}
}

// follow reads what a script prints, and reports whether it has crashed as it may.
func (c *clusterClient) follow(ctx context.Context, cmd *exec.Cmd) (crashed bool) {
	var errs lockedBuffer
	cmd.Stderr = &errs
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.failed(err.Error())
		return false
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if n, err := strconv.Atoi(lines.Text()); err == nil {
			c.wrote(n)
		} else {
			c.failed(lines.Text())
		}
	}
	if err := cmd.Wait(); ctx.Err() == nil {
		if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); c.crashes && ok && status.Signal() == syscall.SIGSEGV {
			return true
		}
		text := errs.String()
		c.failed(fmt.Sprintf("it has ended: %v %s", err, text[max(0, len(text)-500):]))
	}
	return false
}

// awaitClusterWrites waits until each client has written more.
func awaitClusterWrites(t *testing.T, clients []*clusterClient) {
	t.Helper()
	const more = 20
	for _, c := range clients {
		from, _ := c.seen()
		eventually(t, func() error {
			if now, errs := c.seen(); now < from+more {
				return fmt.Errorf("%s has written %d, then %d; errors: %q", c.name, from, now, errs)
			}
			return nil
		})
	}
}

// lostWrites looks every acknowledged write up, and returns the numbers of those that are gone.
func lostWrites(t *testing.T, nodes []string, clients []*clusterClient) map[string][]int {
	t.Helper()
	db := goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: nodes})
	defer db.Close()
	lost := map[string][]int{}
	for _, c := range clients {
		last, _ := c.seen()
		for from := 1; from <= last; from += 1000 {
			var cmds []goredis.Cmder
			eventually(t, func() (err error) {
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

// nodesOf is each node of a cluster with a connection.
func nodesOf(t *testing.T, c *loopback.Cluster) (nodes []shards.Node) {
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

// moveSome moves 300 slots that one master had at the start to another one.
func moveSome(t *testing.T, c *loopback.Cluster, nodes []shards.Node, from, to int) {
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

// takeOver makes a replica the master of its shard, on request.
func takeOver(t *testing.T, n shards.Node) {
	t.Helper()
	eventually(t, func() error { // Redis gives a try five seconds
		role, err := askAt(n.Addr, "ROLE")
		if err != nil || role.elems[0].text == "master" {
			return err
		}
		_, err = askAt(n.Addr, "CLUSTER", "FAILOVER")
		time.Sleep(100 * time.Millisecond)
		return fmt.Errorf("%s is no master yet: %v", n.Addr, err)
	})
}

// Slots move between nodes of Redis and ours, and replicas of the other kind take over on request,
// while applications write. None gets an error, and no write is lost.
func TestClusterClients(t *testing.T) {
	t.Parallel()
	// Nobody is taken for dead on a slow machine; masters refuse a second vote for twice as long.
	c := startCluster(t, 3, need(t, "redis-server"), "--cluster-node-timeout", "20000")
	nodes := nodesOf(t, c)
	addrs := []string{nodes[0].Addr, nodes[1].Addr, nodes[2].Addr}
	clients := startClusterClients(t, addrs)
	awaitClusterWrites(t, clients)
	moveSome(t, c, nodes, 0, 1)
	moveSome(t, c, nodes, 1, 2)
	awaitClusterWrites(t, clients)
	for _, replica := range nodes[3:5] {
		takeOver(t, replica)
		awaitClusterWrites(t, clients)
	}
	for _, c := range clients {
		acked, errs := c.seen()
		if len(errs) > 0 {
			t.Errorf("%s: %d writes, and errors: %s", c.name, acked, strings.Join(errs, "\n"))
		}
	}
	if lost := lostWrites(t, addrs, clients); len(lost) > 0 {
		t.Errorf("lost: %v", lost)
	}
}
