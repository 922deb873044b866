package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// wipe stops a sentinel, erases its disk and restores its original configuration.
func (s *sentinelNode) wipe() {
	s.kill()
	s.disk.Erase()
	s.configure()
}

// loseMajority wipes all sentinels but one, then recovers the sentinel cluster in a randomly chosen
// way. It calls the meanwhile function while there is no quorum.
func (c *cluster) loseMajority(r *rand.Rand, meanwhile func()) {
	i := r.IntN(3)
	survivor, lost := c.sentinels[i], slices.Delete(slices.Clone(c.sentinels), i, i+1)
	how := oneOf(r, "automatic", "takeover", "late survivor")
	c.note("# " + survivor.name + " survives: " + how)
	for _, s := range lost {
		s.wipe()
	}
	meanwhile()
	time.Sleep(time.Duration(r.IntN(3)) * time.Second)
	switch how {
	case "takeover":
		time.Sleep(2 * time.Second)
		c.command(survivor.addr(), "SENTINEL", "RAFT", "TAKEOVER")
	case "late survivor":
		survivor.kill()
		defer survivor.start()
	}
	for _, s := range lost {
		s.start()
	}
	time.Sleep(5 * time.Second)
}

// awaitMasterFields waits until every sentinel reports the given SENTINEL MASTER fields.
func (c *cluster) awaitMasterFields(want map[string]string) {
	c.t.Helper()
	c.await(30*time.Second, "agreement", func() string {
		for _, s := range c.sentinels {
			m, err := c.master(s)
			for field, value := range want {
				if m[field] != value {
					return fmt.Sprintf("%s: %s is %q, want %q (%v)", s.name, field, m[field], value, err)
				}
			}
		}
		return ""
	})
}

// Two of three sentinels lose their disks, twice, and a server may die meanwhile. Settings, history and
// no-loss mode carry over, and writes resume without an operator.
func TestSurvivorSeeds(t *testing.T) {
	eachSeed(t, *memberSeeds/3, func(t *testing.T, n uint64) {
		r := rand.New(rand.NewPCG(n, 7))
		withIdleCluster(t, n, func(c *cluster) {
			c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes", "parallel-syncs", 7)
			c.incrCounter()
			c.command(c.sentinels[0].addr(), "SENTINEL", "FAILOVER", "m")
			for range 2 {
				time.Sleep(quietPeriod)
				written, records := c.incrCounter(), len(c.losses())
				c.loseMajority(r, func() {
					if i := r.IntN(4); i < 3 {
						c.note("kill " + c.nodes[i].name)
						c.nodes[i].kill()
					}
				})
				c.awaitMasterFields(map[string]string{"parallel-syncs": "7"})
				if got := c.incrCounter(); got <= written {
					t.Errorf("the counter went from %d to %d", written, got)
				}
				c.clearFaults()
				c.awaitMasterFields(map[string]string{"no-loss-state": "safe"})
				if got := len(c.losses()); got < records {
					t.Errorf("%d of %d records are left", got, records)
				}
			}
		})
	})
}

// The surviving sentinel missed a replica's removal from the in-sync set. That replica must not be
// promoted.
func TestOutdatedSurvivor(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		c.incrCounter()
		c.kill("s1")
		c.inject("cut n1 n3")
		written := c.incrCounter()
		c.sentinels[1].wipe()
		c.sentinels[2].wipe()
		c.kill("n1")
		c.inject("part n2")
		for _, s := range c.sentinels {
			s.start()
		}
		time.Sleep(40 * time.Second)
		if c.role(c.nodes[2]) == "master" {
			t.Fatal("a replica that lacks acknowledged writes was promoted")
		}
		c.inject("heal")
		if got := c.incrCounter(); got <= written {
			t.Errorf("the counter went from %d to %d", written, got)
		}
	})
}

// A supervised Redis Cluster still fails over and migrates slots after two of three sentinels lose
// their disks.
func TestShardSurvivorSeeds(t *testing.T) {
	eachSeed(t, *shardSeeds, func(t *testing.T, n uint64) {
		withShards(t, n, func(s *shards) {
			s.migrate()
			time.Sleep(quietPeriod)
			shard := 1 + s.r.IntN(2)
			old, early := s.master(shard), s.r.IntN(2) == 0
			s.loseMajority(s.r, func() {
				if early {
					old.kill()
				}
			})
			old.kill()
			s.await(30*time.Second, "failover", func() string {
				if n := s.master(shard); n == nil || n == old {
					return old.name + " is not replaced"
				}
				return ""
			})
			s.clearFaults()
			s.settle()
			s.migrate()
			s.check()
		}).checkLinearizable(t)
	})
}

// A sentinel takes part in a failover, is restored from an older disk snapshot, and forms a majority
// with the sentinel that missed the failover. In the end all must report one master, which has the
// newest data.
func TestRestoredSentinelSeeds(t *testing.T) {
	eachSeed(t, *memberSeeds/3, func(t *testing.T, n uint64) {
		r := rand.New(rand.NewPCG(n, 8))
		withIdleCluster(t, n, func(c *cluster) {
			if n%2 == 0 {
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
			}
			c.incrCounter()
			order := r.Perm(3)
			stale, restored, witness := c.sentinels[order[0]], c.sentinels[order[1]], c.sentinels[order[2]]
			snapshot := restored.disk.Copy()
			c.inject("part " + stale.name)
			time.Sleep(quietPeriod)
			c.command(witness.addr(), "SENTINEL", "SET", "m", "parallel-syncs", 7)
			if r.IntN(2) == 0 {
				c.command(witness.addr(), "SENTINEL", "FAILOVER", "m")
			} else {
				c.kill("n1")
			}
			time.Sleep(quietPeriod)
			written := c.incrCounter()
			restored.kill()
			restored.disk = snapshot
			restored.configure()
			c.inject("pause " + witness.name)
			c.inject("heal")
			c.inject("part " + witness.name)
			c.inject("resume " + witness.name)
			restored.start()
			time.Sleep(10 * time.Second)
			c.clearFaults()
			time.Sleep(10 * time.Second)
			c.await(5*time.Second, "agreement", c.checkAgreement)
			if got := c.incrCounter(); got <= written {
				t.Errorf("the counter went from %d to %d", written, got)
			}
			m, err := c.client.master(context.Background(), stale)
			c.must(err)
			c.awaitMasterFields(map[string]string{"parallel-syncs": m["parallel-syncs"]})
			if m["parallel-syncs"] != "7" && !strings.Contains(stale.log.String(), "+decisions-lost") {
				t.Error("a setting was lost without a +decisions-lost event")
			}
		})
	})
}

// An operator forces a takeover and a failover on each of two partitioned sentinels.
func TestTwoTakeovers(t *testing.T) {
	for _, noLoss := range []string{"no", "yes"} {
		withIdleCluster(t, 1, func(c *cluster) {
			c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", noLoss)
			written := c.incrCounter()
			c.kill("s3")
			c.inject("cut s1 s2")
			time.Sleep(quietPeriod)
			for _, s := range c.sentinels[:2] {
				c.command(s.addr(), "SENTINEL", "FAILOVER", "m", "TAKEOVER", "FORCE", "ACCEPT-DATA-LOSS")
				if noLoss == "yes" { // the servers would reject a second failover
					c.command(c.sentinels[1].addr(), "SENTINEL", "RAFT", "TAKEOVER")
					break
				}
			}
			time.Sleep(quietPeriod)
			c.clearFaults()
			c.await(30*time.Second, "agreement", c.checkAgreement)
			c.kill(c.expandAlias("m"))
			if got := c.incrCounter(); got <= written {
				t.Errorf("the counter went from %d to %d", written, got)
			}
		})
	}
}
