package sim

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// redeploy stops the replica set after a failover, then starts the original master with wiped
// sentinels. The other servers, which have newer data, start after delay. It returns their counter
// value.
func (c *cluster) redeploy(delay time.Duration, meanwhile func()) int {
	c.enableAOFAlways()
	c.incrCounter()
	c.nodes[0].crash()
	c.await(settleTime, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
	c.incrCounter()
	newest := c.incrCounter()
	for _, s := range c.sentinels {
		s.wipe()
	}
	c.nodes[1].crash()
	c.nodes[2].crash()
	c.nodes[0].start("anew")
	for _, s := range c.sentinels {
		s.start()
	}
	time.Sleep(delay)
	meanwhile()
	c.nodes[1].start("anew")
	c.nodes[2].start("anew")
	return newest
}

func TestNewSentinelsKeepTheNewestData(t *testing.T) {
	for _, delay := range []time.Duration{0, 4 * time.Second, 30 * time.Second} {
		withIdleCluster(t, *firstSeed, func(c *cluster) {
			newest := c.redeploy(delay, func() {})
			time.Sleep(5 * time.Second)
			c.wantCounter(newest)
		})
	}
}

// Discarded writes are reported even when no failover caused the loss.
func TestDiscardedWritesAreReported(t *testing.T) {
	for name, diverge := range map[string]func(c *cluster){
		"replica promoted by hand": func(c *cluster) {
			c.incrCounter()
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
		},
		"promoted by hand while the majority is frozen": func(c *cluster) {
			c.injectAll("pause n1; pause n3; pause s1; pause s3; 10s")
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
			c.awaitReply(5*time.Second, c.sentinels[1].addr(), "SENTINEL WHY m", "will be discarded")
			c.clearFaults()
			time.Sleep(20 * time.Second)
		},
		"promoted by hand in no-loss mode": func(c *cluster) {
			failoverVariant{noLoss: true}.prepare(c)
			c.command(c.nodes[1].addr(), "NOLOSS", "OFF")
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
		},
		"promoted by hand, and reconfigured by a failover": func(c *cluster) {
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
			c.command(c.sentinels[0].addr(), "SENTINEL", "FAILOVER", "m", "TO", c.nodes[2].host.IP(), 6379)
		},
		"promoted and demoted unnoticed": func(c *cluster) {
			c.incrCounter()
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
			c.command(c.nodes[1].addr(), "REPLICAOF", c.nodes[0].host.IP(), 6379)
		},
		"old master has served under new sentinels": func(c *cluster) {
			c.redeploy(15*time.Second, func() { c.incrCounter() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			withIdleCluster(t, *firstSeed, func(c *cluster) {
				diverge(c)
				time.Sleep(30 * time.Second)
				if losses := slices.DeleteFunc(c.losses(), func(n int64) bool { return n <= 0 }); len(losses) != 1 {
					c.t.Errorf("lost-bytes: %v, want one measured loss", losses)
				}
				if reason := c.command(c.sentinels[1].addr(), "SENTINEL", "WHY", "m"); !strings.Contains(reason, "Writes were lost") {
					c.t.Errorf("SENTINEL WHY: %s", reason)
				}
			})
		})
	}
}

// After a power cut a replica cannot prove that its AOF tail matches the master, so it does a full
// sync. That is not reported as data loss.
func TestRebootedReplicaReportsNoDataLoss(t *testing.T) {
	withIdleCluster(t, *firstSeed, func(c *cluster) {
		c.enableAOFAlways()
		c.incrCounter()
		want := c.incrCounter()
		c.nodes[1].crash()
		c.nodes[1].start("rebooted")
		c.wantCounter(want)
		time.Sleep(15 * time.Second)
		if losses := c.losses(); slices.ContainsFunc(losses, func(n int64) bool { return n != 0 }) {
			c.t.Errorf("lost-bytes: %v", losses)
		}
	})
}

// Sentinels without state cannot know what data a master had before its restart, so they report a
// possible loss unless it stopped gracefully.
func TestNewSentinelsReportACrash(t *testing.T) {
	for stop, want := range map[string][]int64{"crash": {-1}, "graceful": nil} {
		withIdleCluster(t, *firstSeed, func(c *cluster) {
			c.incrCounter()
			for _, s := range c.sentinels {
				s.wipe()
			}
			for _, n := range c.nodes {
				if stop == "crash" {
					n.crash()
				} else {
					n.shutdown("SAVE")
				}
			}
			for _, n := range c.nodes {
				n.start("")
			}
			for _, s := range c.sentinels {
				s.start()
			}
			c.incrCounter()
			if losses := c.losses(); !slices.Equal(losses, want) {
				c.t.Errorf("%s: lost-bytes %v, want %v", stop, losses, want)
			}
		})
	}
}
