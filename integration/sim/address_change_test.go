package sim

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// The in-sync set is the master and one replica. Both crash, and the master restarts at a new address
// as a replica of its old address. The sentinels must find the master to verify the replica's data.
func TestMovedMasterIsFound(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		c.enableAOFAlways()
		c.inject("kill n3")
		want, old := c.incrCounter(), c.nodes[0]
		c.inject("crash n2")
		old.crash()
		conf := nodeConf + c.extraConf + "dir " + old.dir + "\nreplicaof " + old.host.IP() + " 6379\n"
		c.must(os.WriteFile(old.confPath(), []byte(conf), 0o644))
		old.host.PowerOff()
		old.host = c.net.Host("10.0.5.1")
		c.clearFaults()
		if got := c.incrCounter(); got != want+1 {
			c.t.Errorf("the counter is %d, want %d", got, want+1)
		}
	})
}

// A planned failover must not be recorded as lossless if the old master restarted with older data while
// it was in progress.
func TestPlannedFailoverAcrossAFullStop(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		for _, n := range c.nodes {
			c.command(n.addr(), "SAVE")
		}
		c.incrCounter()
		c.inject("cut n1 n2,n3")
		c.command(c.nodes[0].addr(), "INCR", "counter") // so that the target has to catch up
		c.command(c.sentinels[0].addr(), "SENTINEL", "FAILOVER", "m")
		time.Sleep(100 * time.Millisecond)
		for _, s := range c.sentinels {
			s.kill()
		}
		c.inject("heal")
		for _, n := range c.nodes {
			n.crash()
		}
		for _, n := range c.nodes {
			n.start("")
		}
		time.Sleep(2 * time.Second)
		c.clearFaults()
		c.wantCounter(0)
		c.wantLossReported()
	})
}

// A server with durable data keeps its identity in the in-sync set (its copy ID) at a new address. The
// set must track the new address, or offsets recorded by address would be attributed to the wrong
// server.
func TestInSyncSetFollowsAddresses(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		c.enableAOFAlways()
		c.incrCounter()
		c.inject("crash n2")
		c.inject("crash n3")
		c.nodes[1].swap(c.nodes[2])
		c.clearFaults()
		c.incrCounter()
		for _, n := range c.nodes {
			want := n.addr() + "=" + info.Map(c.command(n.addr(), "INFO", "replication"))["noloss_copy"]
			if m, _ := c.master(c.sentinels[0]); !strings.Contains(m["no-loss-copies"], want) {
				c.t.Errorf("the in-sync set %s lacks %s", m["no-loss-copies"], want)
			}
		}
	})
}
