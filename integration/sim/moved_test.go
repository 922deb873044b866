package sim

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// The in-sync set is the master and one replica. Both crash, and the master returns at a new address, told to
// follow its old one. The replica's copy cannot be verified unless the sentinels find the master.
func TestMovedMasterIsFound(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		way{noLoss: true}.prepare(c)
		c.durable()
		c.do("kill n3")
		want, old := c.count(), c.nodes[0]
		c.do("crash n2")
		old.crash()
		conf := nodeConf + c.moreConf + "dir " + old.dir + "\nreplicaof " + old.host.IP() + " 6379\n"
		c.must(os.WriteFile(old.confPath(), []byte(conf), 0o644))
		old.host.PowerOff()
		old.host = c.net.Host("10.0.5.1")
		c.calm()
		if got := c.count(); got != want+1 {
			c.t.Errorf("the counter is %d, want %d", got, want+1)
		}
	})
}

// A planned failover proves nothing if the master that hands over has restarted with older data since it began.
func TestPlannedFailoverAcrossAFullStop(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		for _, n := range c.nodes {
			c.command(n.addr(), "SAVE")
		}
		c.count()
		c.do("cut n1 n2,n3")
		c.command(c.nodes[0].addr(), "INCR", "counter") // so that the target has to catch up
		c.command(c.sens[0].addr(), "SENTINEL", "FAILOVER", "m")
		time.Sleep(100 * time.Millisecond)
		for _, s := range c.sens {
			s.kill()
		}
		c.do("heal")
		for _, n := range c.nodes {
			n.crash()
		}
		for _, n := range c.nodes {
			n.start("")
		}
		time.Sleep(2 * time.Second)
		c.calm()
		c.wantCounter(0)
		c.wantLossReported()
	})
}

// A durable copy keeps its ID at a new address. The in-sync set has to follow, or the positions that are
// recorded by address would be taken for those of another copy.
func TestInSyncSetFollowsAddresses(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		way{noLoss: true}.prepare(c)
		c.durable()
		c.count()
		c.do("crash n2")
		c.do("crash n3")
		c.nodes[1].swap(c.nodes[2])
		c.calm()
		c.count()
		for _, n := range c.nodes {
			want := n.addr() + "=" + info.Map(c.command(n.addr(), "INFO", "replication"))["noloss_copy"]
			if m, _ := c.master(c.sens[0]); !strings.Contains(m["no-loss-copies"], want) {
				c.t.Errorf("the in-sync set %s lacks %s", m["no-loss-copies"], want)
			}
		}
	})
}
