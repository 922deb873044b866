package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// These tests measure how much is lost where docs/concepts/guarantees.md allows a loss.

// An ackedWrite is a key that a server acknowledged.
type ackedWrite struct {
	key string
	at  time.Time
}

// writeFor sends a new key to n every 50 ms for d, whatever the sentinels say. It returns the acknowledged
// writes, and the error of the last attempt.
func (c *cluster) writeFor(n *node, prefix string, d time.Duration) (acked []ackedWrite, err error) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		key := fmt.Sprint(prefix, time.Since(c.start))
		if _, err = c.client.do(context.Background(), n.addr(), "SET", key, key); err == nil {
			acked = append(acked, ackedWrite{key, time.Now()})
		}
	}
	return acked, err
}

// wantKept fails the test unless n has exactly want of the writes, and those are the oldest.
func (c *cluster) wantKept(n *node, writes []ackedWrite, want int) {
	c.t.Helper()
	if len(writes) == 0 {
		c.t.Fatal("no write was acknowledged")
	}
	for i, w := range writes {
		if has := c.command(n.addr(), "GET", w.key) == w.key; has != (i < want) {
			c.t.Fatalf("%s has write %d of %d: %v; want it to have the first %d", n.name, i+1, len(writes), has, want)
		}
	}
}

// awaitWritable returns the first of the nodes that acknowledges a write.
func (c *cluster) awaitWritable(key string, nodes ...*node) (writable *node) {
	c.t.Helper()
	c.await(settleTime, "write", func() string {
		for _, writable = range nodes {
			c.client.drop(writable.addr()) // a role change closes connections
			if _, err := c.client.do(context.Background(), writable.addr(), "SET", key, key); err == nil {
				return ""
			}
		}
		return "no write was acknowledged"
	})
	return writable
}

const minReplicasMaxLag = 2 * time.Second

// withMinReplicas runs f with min-replicas-to-write 1, after writes that reached all servers.
func withMinReplicas(t *testing.T, f func(c *cluster, replicated []ackedWrite)) {
	withIdleCluster(t, 1, func(c *cluster) {
		c.configureAll("min-replicas-to-write", "1")
		c.configureAll("min-replicas-max-lag", fmt.Sprint(minReplicasMaxLag.Seconds()))
		replicated, err := c.writeFor(c.nodes[0], "early", quietPeriod)
		c.must(err)
		f(c, replicated)
	})
}

// The setting does not make replies wait for replicas. The new master accepts writes as soon as the
// remaining replica has connected.
func TestMinReplicasMasterCrash(t *testing.T) {
	withMinReplicas(t, func(c *cluster, replicated []ackedWrite) {
		c.inject("cut n1 n2,n3")
		unreplicated, err := c.writeFor(c.nodes[0], "late", 100*time.Millisecond)
		c.must(err)
		crashed := time.Now()
		c.inject("crash n1")
		master := c.awaitWritable("probe", c.nodes[1:]...)
		c.within(1500*time.Millisecond, "a write was acknowledged", crashed)
		c.wantKept(master, append(replicated, unreplicated...), len(replicated))
	})
}

// The lag is measured in whole seconds, so writes continue for up to a second longer than the setting.
func TestMinReplicasMasterPartitioned(t *testing.T) {
	withMinReplicas(t, func(c *cluster, replicated []ackedWrite) {
		cut := time.Now()
		c.inject("part n1")
		master := c.awaitWritable("probe", c.nodes[1:]...)
		c.within(2500*time.Millisecond, "a write was acknowledged", cut)
		isolated, err := c.writeFor(c.nodes[0], "late", 10*time.Second)
		if err == nil || !strings.HasPrefix(err.Error(), "NOREPLICAS") {
			t.Fatalf("the last write to the isolated master returned %v", err)
		}
		if n := len(isolated); n == 0 || isolated[n-1].at.Sub(cut) > minReplicasMaxLag+time.Second {
			t.Errorf("the master was isolated at %v, and acknowledged %v", cut, isolated)
		}
		c.clearFaults()
		c.settle()
		c.wantKept(master, append(replicated, isolated...), len(replicated))
	})
}

// The old master keeps its replica and loses everything that it accepts. The new one has no replica, so it
// refuses writes until the partition heals.
func TestMinReplicasMasterPartitionedWithReplica(t *testing.T) {
	withMinReplicas(t, func(c *cluster, replicated []ackedWrite) {
		old, promoted := c.nodes[0], c.nodes[2]
		c.inject("part n1 n2")
		isolated, err := c.writeFor(old, "late", 10*time.Second)
		c.must(err)
		acked, err := c.writeFor(promoted, "refused", time.Second)
		if c.currentMaster() != promoted.addr() || len(acked) > 0 || !strings.HasPrefix(err.Error(), "NOREPLICAS") {
			t.Fatalf("the master is %s; %s acknowledged %d writes, and returned %v", c.currentMaster(), promoted.name, len(acked), err)
		}
		c.clearFaults()
		c.settle()
		c.wantKept(c.awaitWritable("probe", c.nodes...), append(replicated, isolated...), len(replicated))
	})
}

func TestMinReplicasAllReplicasFail(t *testing.T) {
	withMinReplicas(t, func(c *cluster, replicated []ackedWrite) {
		master := c.nodes[0]
		c.inject("kill n2")
		c.inject("kill n3")
		time.Sleep(time.Millisecond)
		if acked, err := c.writeFor(master, "refused", 10*time.Second); len(acked) > 0 || !strings.HasPrefix(err.Error(), "NOREPLICAS") {
			t.Fatalf("without replicas, the master acknowledged %d writes, and returned %v", len(acked), err)
		}
		returned := time.Now()
		c.inject("start n2")
		c.awaitWritable("probe", master)
		c.within(time.Second, "a write was acknowledged", returned)
		c.wantKept(master, replicated, len(replicated))
	})
}

// Without appendfsync always, nothing resumes after all servers crash until an operator accepts the loss.
// The replica set then has exactly what was on the chosen server's disk.
func TestNoLossCrashWithoutFsync(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		chosen := c.nodes[0]
		saved, err := c.writeFor(chosen, "saved", time.Second)
		c.must(err)
		for _, n := range c.nodes {
			c.command(n.addr(), "SAVE")
		}
		unsaved, err := c.writeFor(chosen, "unsaved", time.Second)
		c.must(err)
		for _, n := range c.nodes {
			n.crash()
		}
		c.clearFaults()
		for _, n := range c.nodes {
			if acked, _ := c.writeFor(n, "refused", 10*time.Second); len(acked) > 0 {
				t.Fatalf("%s acknowledged a write before the loss was accepted", n.name)
			}
		}
		c.command(c.sentinels[0].addr(), "SENTINEL", "ACCEPT-DATA", "m", chosen.host.IP(), 6379)
		c.wantKept(c.awaitWritable("probe", chosen), append(saved, unsaved...), len(saved))
	})
}

// A partitioned master of a Redis Cluster stops accepting writes, and its replica takes over, after about
// cluster-node-timeout.
func TestPartitionedShardMasterLosesBoundedWrites(t *testing.T) {
	const nodeTimeout = 3 * time.Second
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		old, replica, tag := s.nodes[0], s.nodes[3], tagOf(0)
		replicated, err := s.writeFor(old, tag+"early", time.Second)
		s.must(err)
		for _, n := range s.nodes[1:] {
			s.net.Cut(old.host.IP(), n.host.IP())
		}
		cut := time.Now()
		isolated, _ := s.writeFor(old, tag+"late", nodeTimeout+300*time.Millisecond)
		s.awaitWritable(tag+"probe", replica)
		s.within(nodeTimeout+500*time.Millisecond, "the replica acknowledged a write", cut)
		if late, err := s.writeFor(old, tag+"refused", 5*time.Second); len(late) > 0 || !strings.HasPrefix(err.Error(), "CLUSTERDOWN") {
			t.Errorf("the isolated master acknowledged %d more writes, and returned %v", len(late), err)
		}
		s.wantKept(replica, append(replicated, isolated...), len(replicated))
	})
}
