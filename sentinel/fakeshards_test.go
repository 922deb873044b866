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

// fakeCluster is a Redis Cluster of fake nodes that accept sentinel supervision. Gossip is not
// simulated.
type fakeCluster struct {
	sets  []*fakeSet
	nodes string // the CLUSTER NODES reply, fixed at the initial topology
}

// fakeSupervision is the supervision state that a node last received from the sentinels.
type fakeSupervision struct {
	log           string
	change, epoch uint64
}

// nodeID returns the node's Redis Cluster ID.
func (n *fakeNode) nodeID() string { return n.id(0) }

// loadFor makes the node reply LOADING to CLUSTER OBEY for the next d.
func (n *fakeNode) loadFor(d time.Duration) {
	n.set.mu.Lock()
	defer n.set.mu.Unlock()
	n.readyAt = time.Now().Add(d)
}

// clusterInfo returns the cluster fields of INFO.
func (n *fakeNode) clusterInfo() string {
	if n.set.shards == nil {
		return ""
	}
	text := fmt.Sprintf("cluster_enabled:1\r\ncluster_node:%s\r\ncluster_change:%d\r\n", n.nodeID(), n.supervision.change)
	if n.supervision.log != "" {
		text += fmt.Sprintf("cluster_sentinels:%s\r\ncluster_epoch:%d\r\ncluster_question:%d\r\n", n.supervision.log, n.supervision.epoch, time.Now().UnixMilli())
	}
	return text
}

// clusterCommand executes a CLUSTER subcommand. n.set.mu must be held.
func (n *fakeNode) clusterCommand(w *resp.Writer, args []string) {
	number := func(i int) uint64 { v, _ := strconv.ParseUint(args[i], 10, 64); return v }
	switch {
	case n.set.shards == nil:
		w.Error("ERR This instance has cluster support disabled")
		return
	case args[0] == "NODES":
		w.BulkString(n.set.shards.nodes)
		return
	case args[0] == "INFO":
		w.BulkString("cluster_current_epoch:1\r\n")
		return
	case args[0] == "OBEY" || args[0] == "FREE":
		if number(2) < n.supervision.change || number(2) == n.supervision.change && n.supervision.log != args[1] {
			w.Error("ERR This sentinel command is stale")
			return
		}
		if args[0] == "OBEY" && time.Now().Before(n.readyAt) {
			w.Error("LOADING Redis is loading the dataset in memory")
			return
		}
		if n.supervision = (fakeSupervision{change: number(2)}); args[0] == "OBEY" {
			n.supervision.log = args[1]
		}
	case number(3) < n.supervision.epoch:
		w.Error("ERR This sentinel command is stale")
		return
	case args[0] == "LEAD":
		n.supervision.epoch, n.master = number(3), ""
	case args[0] == "FOLLOW":
		n.supervision = fakeSupervision{args[1], number(2), number(3)}
		for _, m := range n.set.nodes {
			if m.nodeID() == args[4] {
				n.master = m.ip
			}
		}
	}
	w.Status("OK")
}

// withShards runs f once three sentinels supervise a Redis Cluster of count shards with one replica
// each. Latency is 0.5 ms between sentinels and 2 ms per disk write.
func withShards(t *testing.T, count int, f func(w *testEnv, c *fakeCluster)) {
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
		w := &testEnv{t: t, net: n, set: c.sets[0]}
		defer func() {
			for _, s := range w.sentinels {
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
			x := &testSentinel{w: w, n: i, host: n.Host(fmt.Sprintf("10.0.2.%d", i+1)), disk: NewMemoryDisk()}
			x.disk.SetDelay(2 * time.Millisecond)
			x.tune = func(conf *Config) {
				m := &conf.Initial.Masters[0]
				m.Name, m.Addr, m.First = "orders", first, first
			}
			for _, y := range w.sentinels {
				n.Delay(x.host.IP(), y.host.IP(), 500*time.Microsecond, 0)
				n.Delay(y.host.IP(), x.host.IP(), 500*time.Microsecond, 0)
			}
			w.sentinels = append(w.sentinels, x)
			x.start()
		}
		c.awaitSupervised(w)
		f(w, c)
	})
}

// awaitSupervised waits until the sentinels supervise the cluster.
func (c *fakeCluster) awaitSupervised(w *testEnv) {
	w.t.Helper()
	for start := time.Now(); !c.supervised(w); time.Sleep(200 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			unsupervised := 0
			c.all(func(n *fakeNode) bool { unsupervised += bit.Of(n.supervision.log == ""); return true })
			known := ""
			for _, x := range w.sentinels {
				masters, replicas := 0, 0
				x.eachShard(func(m *failover.Master) { masters++; replicas += len(m.Replicas) })
				known += fmt.Sprintf(" %d+%d", masters, replicas)
			}
			w.t.Fatalf("%d cluster nodes are still unsupervised; known masters+replicas per sentinel:%s\n%s", unsupervised, known, w.state())
		}
	}
}

// supervised reports whether every node is supervised and every sentinel knows all shards and replicas.
func (c *fakeCluster) supervised(w *testEnv) bool {
	if !c.all(func(n *fakeNode) bool { return n.supervision.log != "" }) {
		return false
	}
	for _, x := range w.sentinels {
		known := 0
		x.eachShard(func(m *failover.Master) { known += len(m.Replicas) })
		if known < len(c.sets) {
			return false
		}
	}
	return true
}

// eachShard calls f with all masters that a sentinel knows.
func (x *testSentinel) eachShard(f func(m *failover.Master)) {
	_ = x.s.do(context.Background(), func(lp *loop) {
		for i := range lp.m.Agreed().Masters {
			f(&lp.m.Agreed().Masters[i])
		}
	})
}

// all reports whether pred holds for every running node.
func (c *fakeCluster) all(pred func(*fakeNode) bool) bool {
	for _, set := range c.sets {
		set.mu.Lock()
		ok := true
		for _, n := range set.nodes {
			ok = ok && (!n.alive || pred(n))
		}
		set.mu.Unlock()
		if !ok {
			return false
		}
	}
	return true
}
