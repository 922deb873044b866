package sim

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// withDurableCluster runs f against an idle replica set in no-loss mode with appendfsync always.
func withDurableCluster(t *testing.T, f func(c *cluster)) {
	withIdleCluster(t, 1, func(c *cluster) {
		c.inject("durable")
		failoverVariant{noLoss: true}.prepare(c)
		c.incrCounter()
		time.Sleep(2 * time.Second)
		f(c)
	})
}

// writeUnacknowledged partitions n1 from the other servers, and makes it execute a write.
func (c *cluster) writeUnacknowledged() {
	c.command(c.nodes[0].addr(), "PING")
	c.inject("cut n1 n2,n3")
	if _, err := c.client.doWithin(c.ctx, 50*time.Millisecond, c.nodes[0].addr(), "SET", "tail", 1); err == nil {
		c.t.Fatal("the write was acknowledged")
	}
}

func TestRescueWaiver(t *testing.T) {
	failover := func(c *cluster, options ...any) {
		old := c.currentMaster()
		c.command(c.sentinels[0].addr(), append([]any{"SENTINEL", "FAILOVER", "m"}, options...)...)
		c.await(settleTime, "switch", c.switchedFrom(old, c.sentinels...))
		time.Sleep(5 * time.Second)
	}
	for name, tc := range map[string]struct {
		fault     string
		meanwhile func(*cluster)
		files     int
	}{
		"frozen":                                 {"pause n1", func(*cluster) {}, 0},
		"killed":                                 {"crash n1", func(*cluster) {}, 0},
		"two failovers":                          {"crash n1", func(c *cluster) { failover(c) }, 0},
		"loss accepted before the last failover": {"crash n1", func(c *cluster) { failover(c, "ACCEPT-DATA-LOSS"); failover(c) }, 1},
		"served alone": {"part n1", func(c *cluster) {
			c.command(c.nodes[0].addr(), "NOLOSS", "OFF")
			c.command(c.nodes[0].addr(), "SET", "acknowledged", 1)
		}, 1},
		"mode enabled again": {"crash n1", func(c *cluster) {
			for _, value := range []string{"no", "yes"} {
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", value)
				time.Sleep(3 * time.Second)
			}
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableCluster(t, func(c *cluster) {
				old := c.nodes[0]
				c.writeUnacknowledged()
				c.inject(tc.fault)
				c.await(settleTime, "switch", c.switchedFrom(old.addr(), c.sentinels...))
				time.Sleep(3 * time.Second)
				tc.meanwhile(c)
				c.clearFaults()
				c.awaitInSync(3)
				files, _ := filepath.Glob(filepath.Join(old.dir, "*.alone-*"))
				if logged := strings.Contains(old.log.String(), "without a rescue file"); len(files) != tc.files || logged != (tc.files == 0) {
					t.Errorf("rescue files: %v, want %d; discard logged: %t", files, tc.files, logged)
				}
			})
		})
	}
}

// After a crash, the replicas load for four seconds.
func TestAllServersLoad(t *testing.T) {
	const keys, replicaLoad = 200, 4 * time.Second
	for name, tc := range map[string]struct {
		crashed           string
		masterLoad, limit time.Duration
		replaced          bool
	}{
		"all processes":                      {"n1 n2 n3 s1 s2 s3", 5 * time.Second, 5500 * time.Millisecond, false},
		"all servers":                        {"n1 n2 n3", 5 * time.Second, 5500 * time.Millisecond, false},
		"a faster master":                    {"n1 n2 n3 s1 s2 s3", 3 * time.Second, 4500 * time.Millisecond, false},
		"a very slow master":                 {"n1 n2 n3", 15 * time.Second, 7 * time.Second, true},
		"an unsent write":                    {"n1 n2 n3 s1 s2 s3", 5 * time.Second, 6 * time.Second, false},
		"an unsent write on a faster master": {"n1 n2 n3 s1 s2 s3", 3 * time.Second, 4800 * time.Millisecond, false},
		"only the master":                    {"n1", 5 * time.Second, 500 * time.Millisecond, true},
	} {
		t.Run(name, func(t *testing.T) {
			withDurableCluster(t, func(c *cluster) {
				c.command(c.nodes[0].addr(), "FLUSHALL")
				c.command(c.nodes[0].addr(), "EVAL", fmt.Sprintf("for i = 1, %d do redis.call('SET', i, i) end", keys), 0)
				for i, load := range []time.Duration{tc.masterLoad, replicaLoad, replicaLoad} {
					c.command(c.nodes[i].addr(), "CONFIG", "SET", "key-load-delay", load.Microseconds()/keys)
					c.command(c.nodes[i].addr(), "CONFIG", "REWRITE")
					c.command(c.nodes[i].addr(), "BGREWRITEAOF")
				}
				time.Sleep(2 * time.Second)
				c.incrCounter()
				if strings.HasPrefix(name, "an unsent write") {
					c.writeUnacknowledged()
				}
				for name := range strings.FieldsSeq(tc.crashed) {
					c.inject(map[byte]string{'n': "crash ", 's': "kill "}[name[0]] + name)
				}
				c.inject("heal")
				for name := range strings.FieldsSeq(tc.crashed) {
					c.inject("start " + name)
				}
				var master *node
				t.Log(c.await(tc.limit, "write", func() string {
					for _, master = range c.nodes {
						if _, err := c.client.do(c.ctx, master.addr(), "INCR", "probe"); err == nil {
							return ""
						}
					}
					return "no write was acknowledged"
				}))
				if replaced := master != c.nodes[0]; replaced != tc.replaced {
					t.Errorf("the master was replaced: %t", replaced)
				}
				c.awaitInSync(3)
				if !strings.Contains(c.command(master.addr(), "INFO", "stats"), "sync_full:0") {
					t.Error("a replica needed a full sync")
				}
				if files, _ := filepath.Glob(filepath.Join(c.nodes[0].dir, "*.alone-*")); len(files) > 0 {
					t.Errorf("rescue files: %v", files)
				}
			})
		})
	}
}

// An operator enables no-loss mode in the configuration files of an asynchronous set, which name an earlier master.
// The servers then refuse REPLICAOF, and no term exists yet.
func TestFirstTermAfterRestart(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		c.command(c.sentinels[0].addr(), "SENTINEL", "FAILOVER", "m")
		c.await(settleTime, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.settle()
		c.command(c.currentMaster(), "SET", "kept", 1)
		c.settle()
		c.extraConf += "no-loss yes\n"
		for _, n := range c.nodes {
			n.kill()
		}
		for _, n := range c.nodes {
			n.start("anew")
		}
		time.Sleep(500 * time.Millisecond)
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		c.awaitInSync(3)
		if got := c.command(c.currentMaster(), "GET", "kept"); got != "1" {
			t.Errorf("GET kept = %s", got)
		}
	})
}
