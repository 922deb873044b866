package sentinel

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// fakeCluster is a Redis Cluster of scripted nodes that obey sentinels. What one of them is told, all
// know at once.
type fakeCluster struct {
	sets  []*fakeSet
	nodes string // the answer to CLUSTER NODES before the sentinels have changed anything
}

// fakeOrders is what a node was told by sentinels.
type fakeOrders struct {
	log           string
	change, epoch uint64
}

// nodeID names a node in the cluster.
func (n *fakeNode) nodeID() string { return n.id(0) }

// loadFor has the node put off its promise for that long from now.
func (n *fakeNode) loadFor(d time.Duration) {
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.readyAt = time.Now().Add(d)
}

// standing is what INFO says of the cluster.
func (n *fakeNode) standing() string {
	if n.set.shards == nil {
		return ""
	}
	text := fmt.Sprintf("cluster_enabled:1\r\ncluster_node:%s\r\ncluster_change:%d\r\n", n.nodeID(), n.obeys.change)
	if n.obeys.log != "" {
		text += fmt.Sprintf("cluster_sentinels:%s\r\ncluster_epoch:%d\r\ncluster_question:%d\r\n", n.obeys.log, n.obeys.epoch, time.Now().UnixMilli())
	}
	return text
}

// order answers a subcommand of CLUSTER. The caller holds the lock of the node's set.
func (n *fakeNode) order(w *resp.Writer, words []string) {
	number := func(i int) uint64 { v, _ := strconv.ParseUint(words[i], 10, 64); return v }
	switch {
	case n.set.shards == nil:
		w.Error("ERR This instance has cluster support disabled")
		return
	case words[0] == "NODES":
		w.BulkString(n.set.shards.nodes)
		return
	case words[0] == "INFO":
		w.BulkString("cluster_current_epoch:1\r\n")
		return
	case words[0] == "OBEY" || words[0] == "FREE":
		if number(2) < n.obeys.change || number(2) == n.obeys.change && n.obeys.log != words[1] {
			w.Error("ERR This order is outdated")
			return
		}
		if words[0] == "OBEY" && time.Now().Before(n.readyAt) {
			w.Error("LOADING Redis is loading the dataset in memory")
			return
		}
		if n.obeys = (fakeOrders{change: number(2)}); words[0] == "OBEY" {
			n.obeys.log = words[1]
		}
	case number(3) < n.obeys.epoch:
		w.Error("ERR This order is outdated")
		return
	case words[0] == "LEAD":
		n.obeys.epoch, n.master = number(3), ""
	case words[0] == "FOLLOW":
		n.obeys = fakeOrders{words[1], number(2), number(3)}
		for _, m := range n.set.nodes {
			if m.nodeID() == words[4] {
				n.master = m.ip
			}
		}
	}
	w.Status("OK")
}

// inShards runs f when three sentinels lead a cluster of this number of masters with a replica each. Between
// sentinels packets take half a millisecond, and what goes to their disks takes two.
func inShards(t *testing.T, count int, f func(w *world, c *fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		c := &fakeCluster{}
		var nodes strings.Builder
		const slots = 16384
		for i := range count {
			set := newFakeSet(n, fmt.Sprintf("10.%d.%d", 1+i/250, i%250), 2)
			set.shards, set.slots = c, fmt.Sprintf("%d-%d", i*slots/count, (i+1)*slots/count-1)
			c.sets = append(c.sets, set)
			for k, node := range set.nodes {
				role := "master -"
				if k > 0 {
					role = "slave " + set.nodes[0].nodeID()
				}
				fmt.Fprintf(&nodes, "%s %s:6379@16379 %s 0 0 %d connected", node.nodeID(), node.ip, role, i+1)
				if k == 0 {
					nodes.WriteString(" " + set.slots)
				}
				nodes.WriteString("\n")
				node.start(t)
			}
		}
		c.nodes = nodes.String()
		w := &world{t: t, net: n, set: c.sets[0]}
		defer func() {
			for _, s := range w.sens {
				s.kill()
			}
			for _, set := range c.sets {
				for _, node := range set.nodes {
					node.kill()
				}
			}
		}()
		first := addrOf(c.sets[0].nodes[0].ip)
		for i := range 3 {
			x := &worldSentinel{w: w, n: i, host: n.Host(fmt.Sprintf("10.0.2.%d", i+1)), disk: NewMemoryDisk()}
			x.disk.SetDelay(2 * time.Millisecond)
			x.tune = func(conf *Config) {
				m := &conf.Initial.Masters[0]
				m.Name, m.Addr, m.First = "orders", first, first
			}
			for _, y := range w.sens {
				n.Delay(x.host.IP(), y.host.IP(), 500*time.Microsecond, 0)
				n.Delay(y.host.IP(), x.host.IP(), 500*time.Microsecond, 0)
			}
			w.sens = append(w.sens, x)
			x.start()
		}
		c.awaitLed(w)
		f(w, c)
	})
}

// awaitLed waits until the sentinels lead the cluster.
func (c *fakeCluster) awaitLed(w *world) {
	w.t.Helper()
	for start := time.Now(); !c.led(w); time.Sleep(200 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			disobey := 0
			c.all(func(n *fakeNode) bool { disobey += bit.Of(n.obeys.log == ""); return true })
			known := ""
			for _, x := range w.sens {
				masters, replicas := 0, 0
				x.eachShard(func(m *failover.Master) { masters++; replicas += len(m.Replicas) })
				known += fmt.Sprintf(" %d+%d", masters, replicas)
			}
			w.t.Fatalf("the sentinels do not lead the cluster: %d nodes do not obey; masters and replicas known:%s\n%s", disobey, known, w.state())
		}
	}
}

// led reports whether each sentinel knows all shards with their replicas, and each node obeys.
func (c *fakeCluster) led(w *world) bool {
	if !c.all(func(n *fakeNode) bool { return n.obeys.log != "" }) {
		return false
	}
	for _, x := range w.sens {
		known := 0
		x.eachShard(func(m *failover.Master) { known += len(m.Replicas) })
		if known < len(c.sets) {
			return false
		}
	}
	return true
}

// eachShard calls f with all masters that a sentinel knows.
func (x *worldSentinel) eachShard(f func(m *failover.Master)) {
	_ = x.s.do(context.Background(), func(lp *loop) {
		for i := range lp.m.Agreed().Masters {
			f(&lp.m.Agreed().Masters[i])
		}
	})
}

// all reports whether something is so for each node that runs.
func (c *fakeCluster) all(so func(*fakeNode) bool) bool {
	for _, set := range c.sets {
		set.mu.Lock()
		ok := true
		for _, n := range set.nodes {
			ok = ok && (!n.alive || so(n))
		}
		set.mu.Unlock()
		if !ok {
			return false
		}
	}
	return true
}
