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

// wipe gives a sentinel an empty disk and its original file. It does not start it.
func (s *sentry) wipe() {
	s.kill()
	s.disk.Erase()
	s.configure()
}

// loseMajority wipes all sentinels but one, and brings them back in one of several ways. meanwhile runs
// while nothing can be decided.
func (c *cluster) loseMajority(r *rand.Rand, meanwhile func()) {
	i := r.IntN(3)
	survivor, lost := c.sens[i], slices.Delete(slices.Clone(c.sens), i, i+1)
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

// allSay waits until every sentinel reports these fields of the master.
func (c *cluster) allSay(want map[string]string) {
	c.t.Helper()
	c.await(30*time.Second, "agreement", func() string {
		for _, s := range c.sens {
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
		quietSet(t, n, func(c *cluster) {
			c.command(c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes", "parallel-syncs", 7)
			c.count()
			c.command(c.sens[0].addr(), "SENTINEL", "FAILOVER", "m")
			for range 2 {
				time.Sleep(quiet)
				written, records := c.count(), len(c.losses())
				c.loseMajority(r, func() {
					if i := r.IntN(4); i < 3 {
						c.note("kill " + c.nodes[i].name)
						c.nodes[i].kill()
					}
				})
				c.allSay(map[string]string{"parallel-syncs": "7"})
				if got := c.count(); got <= written {
					t.Errorf("the counter went from %d to %d", written, got)
				}
				c.calm()
				c.allSay(map[string]string{"no-loss-state": "safe"})
				if got := len(c.losses()); got < records {
					t.Errorf("%d of %d records are left", got, records)
				}
			}
		})
	})
}

// The survivor missed that a replica left the in-sync set. That replica is not promoted.
func TestOutdatedSurvivor(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		c.command(c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		c.count()
		c.kill("s1")
		c.do("cut n1 n3")
		written := c.count()
		c.sens[1].wipe()
		c.sens[2].wipe()
		c.kill("n1")
		c.do("part n2")
		for _, s := range c.sens {
			s.start()
		}
		time.Sleep(40 * time.Second)
		if c.role(c.nodes[2]) == "master" {
			t.Fatal("a replica that lacks acknowledged writes was promoted")
		}
		c.do("heal")
		if got := c.count(); got <= written {
			t.Errorf("the counter went from %d to %d", written, got)
		}
	})
}

// The same for a supervised Redis Cluster: it still fails over and migrates slots.
func TestShardSurvivorSeeds(t *testing.T) {
	eachSeed(t, *shardSeeds, func(t *testing.T, n uint64) {
		inShards(t, n, func(s *shards) {
			s.move()
			time.Sleep(quiet)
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
			s.calm()
			s.await(settleTime, "no-loss mode", s.unsafe)
			s.move()
			s.check()
		}).judge(t)
	})
}

// A sentinel takes part in a failover, is restored from a disk snapshot, and forms a majority with the one
// that missed the failover. Afterwards all name one master, and it has the newest data.
func TestRestoredSentinelSeeds(t *testing.T) {
	eachSeed(t, *memberSeeds/3, func(t *testing.T, n uint64) {
		r := rand.New(rand.NewPCG(n, 8))
		quietSet(t, n, func(c *cluster) {
			if n%2 == 0 {
				c.command(c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
			}
			c.count()
			order := r.Perm(3)
			stale, restored, witness := c.sens[order[0]], c.sens[order[1]], c.sens[order[2]]
			snapshot := restored.disk.Copy()
			c.do("part " + stale.name)
			time.Sleep(quiet)
			c.command(witness.addr(), "SENTINEL", "SET", "m", "parallel-syncs", 7)
			if r.IntN(2) == 0 {
				c.command(witness.addr(), "SENTINEL", "FAILOVER", "m")
			} else {
				c.kill("n1")
			}
			time.Sleep(quiet)
			written := c.count()
			restored.kill()
			restored.disk = snapshot
			restored.configure()
			c.do("pause " + witness.name)
			c.do("heal")
			c.do("part " + witness.name)
			c.do("resume " + witness.name)
			restored.start()
			time.Sleep(10 * time.Second)
			c.calm()
			time.Sleep(10 * time.Second)
			c.await(5*time.Second, "a set that agrees", c.disunited)
			if got := c.count(); got <= written {
				t.Errorf("the counter went from %d to %d", written, got)
			}
			m, err := c.ask.master(context.Background(), stale)
			c.must(err)
			c.allSay(map[string]string{"parallel-syncs": m["parallel-syncs"]})
			if m["parallel-syncs"] != "7" && !strings.Contains(stale.log.String(), "+decisions-lost") {
				t.Error("a setting was lost, and no event says so")
			}
		})
	})
}

// Two separated sentinels are both told to take over and to promote a replica.
func TestTwoTakeovers(t *testing.T) {
	for _, noLoss := range []string{"no", "yes"} {
		quietSet(t, 1, func(c *cluster) {
			c.command(c.sens[0].addr(), "SENTINEL", "SET", "m", "no-loss", noLoss)
			written := c.count()
			c.kill("s3")
			c.do("cut s1 s2")
			time.Sleep(quiet)
			for _, s := range c.sens[:2] {
				c.command(s.addr(), "SENTINEL", "FAILOVER", "m", "TAKEOVER", "FORCE", "ACCEPT-DATA-LOSS")
				if noLoss == "yes" { // the servers refuse the second one
					c.command(c.sens[1].addr(), "SENTINEL", "RAFT", "TAKEOVER")
					break
				}
			}
			time.Sleep(quiet)
			c.calm()
			c.await(30*time.Second, "a set that agrees", c.disunited)
			c.kill(c.called("m"))
			if got := c.count(); got <= written {
				t.Errorf("the counter went from %d to %d", written, got)
			}
		})
	}
}
