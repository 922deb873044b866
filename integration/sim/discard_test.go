package sim

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// redeploy stops a set after a failover, and starts its first master with sentinels that remember nothing. The
// others, which have newer data, follow after a delay. It returns their counter.
func (c *cluster) redeploy(delay time.Duration, meanwhile func()) int {
	c.durable()
	c.count()
	c.nodes[0].crash()
	c.await(settleTime, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
	c.count()
	newest := c.count()
	for _, s := range c.sens {
		s.wipe()
	}
	c.nodes[1].crash()
	c.nodes[2].crash()
	c.nodes[0].start("anew")
	for _, s := range c.sens {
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
		quietSet(t, *from, func(c *cluster) {
			newest := c.redeploy(delay, func() {})
			time.Sleep(5 * time.Second)
			c.wantCounter(newest)
		})
	}
}

// Writes are discarded without a failover that the loss could be attributed to.
func TestDiscardedWritesAreReported(t *testing.T) {
	for name, diverge := range map[string]func(c *cluster){
		"replica promoted by hand": func(c *cluster) {
			c.count()
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
		},
		"promoted and demoted unnoticed": func(c *cluster) {
			c.count()
			c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
			c.command(c.nodes[1].addr(), "SET", "only here", 1)
			c.command(c.nodes[1].addr(), "REPLICAOF", c.nodes[0].host.IP(), 6379)
		},
		"old master has served under new sentinels": func(c *cluster) {
			c.redeploy(15*time.Second, func() { c.count() })
		},
	} {
		t.Run(name, func(t *testing.T) {
			quietSet(t, *from, func(c *cluster) {
				diverge(c)
				time.Sleep(30 * time.Second)
				if losses := slices.DeleteFunc(c.losses(), func(n int64) bool { return n <= 0 }); len(losses) != 1 {
					c.t.Errorf("lost-bytes: %v, want one measured loss", losses)
				}
				if why := c.command(c.sens[1].addr(), "SENTINEL", "WHY", "m"); !strings.Contains(why, "Writes were lost") {
					c.t.Errorf("SENTINEL WHY: %s", why)
				}
			})
		})
	}
}

// After a power cut a replica cannot prove that the tail of its AOF is the master's, and synchronizes in full.
func TestRebootedReplicaIsNoLoss(t *testing.T) {
	quietSet(t, *from, func(c *cluster) {
		c.durable()
		c.count()
		want := c.count()
		c.nodes[1].crash()
		c.nodes[1].start("rebooted")
		c.wantCounter(want)
		time.Sleep(15 * time.Second)
		if losses := c.losses(); slices.ContainsFunc(losses, func(n int64) bool { return n != 0 }) {
			c.t.Errorf("lost-bytes: %v", losses)
		}
	})
}

// Sentinels without state cannot know what a master had before its restart, unless it has stopped gracefully.
func TestNewSentinelsReportACrash(t *testing.T) {
	for stop, want := range map[string][]int64{"crash": {-1}, "graceful": nil} {
		quietSet(t, *from, func(c *cluster) {
			c.count()
			for _, s := range c.sens {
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
			for _, s := range c.sens {
				s.start()
			}
			c.count()
			if losses := c.losses(); !slices.Equal(losses, want) {
				c.t.Errorf("%s: lost-bytes %v, want %v", stop, losses, want)
			}
		})
	}
}
