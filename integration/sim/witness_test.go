package sim

import (
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// useWitnessLayout removes n3 from a durable replica set in no-loss mode, and sets no-loss-prefer consistency.
func (c *cluster) useWitnessLayout() {
	c.inject("kill n3")
	c.nodes = c.nodes[:2]
	c.awaitInSync(2)
	c.command(c.sentinels[0].addr(), "SENTINEL", "RESET", "m")
	time.Sleep(time.Second)
	c.settle()
	c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss-prefer", "consistency")
	time.Sleep(3 * time.Second)
	c.awaitMasterFields(map[string]string{"no-loss-state": "safe"})
}

func withWitness(t *testing.T, f func(c *cluster)) {
	withDurableCluster(t, func(c *cluster) {
		c.useWitnessLayout()
		f(c)
	})
}

// injectAll injects faults that are separated by semicolons. A duration is a pause.
func (c *cluster) injectAll(faults string) {
	for line := range strings.SplitSeq(faults, "; ") {
		if d, err := time.ParseDuration(line); err == nil {
			time.Sleep(d)
		} else {
			c.inject(line)
		}
	}
}

func (c *cluster) wantNoWrites(n *node) {
	c.t.Helper()
	c.client.drop(n.addr())
	if _, err := c.client.do(c.ctx, n.addr(), "INCR", "probe"); err == nil {
		c.t.Fatalf("%s acknowledged a write", n.name)
	}
}

// Under any faults that spare the disks, the history is linearizable and writes resume.
func TestWitnessSeeds(t *testing.T) {
	eachSeed(t, *noLossSeeds/3, func(t *testing.T, seed uint64) {
		r, script := rand.New(rand.NewPCG(seed, 13)), generateScript(seed)
		for i := range script {
			stop := oneOf(r, "crash", "kill")
			line := strings.ReplaceAll(script[i].line, "n3", "n2")
			script[i].line = strings.NewReplacer("kill n", stop+" n", "kill m", stop+" m", " anew", "").Replace(line)
		}
		runNoLossWith(t, seed, script, func(c *cluster) func() {
			c.inject("durable")
			c.useWitnessLayout()
			if seed%3 > 0 {
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "fast-detection", "auto")
			}
			return c.useCrashTimeoutIf(seed%3 > 0)
		}).checkLinearizable(t)
	})
}

// No single fault stops writes for long, even if it includes the Raft leader l.
func TestWitnessPause(t *testing.T) {
	const tilt = "pause s1; pause s2; pause s3; 3s; resume s1; resume s2; resume s3; 2s; "
	for faults, limitMs := range map[string]time.Duration{
		"crash n1; kill l":  100,
		"pause n1; pause l": 600,
		"part n1 l":         600,
		"crash n2; kill l":  600,
		"pause n2; pause l": 600,
		"part n2 l":         600,
		"cut n1 n2":         1250,
		"failover l":        40,
		tilt + "pause n1":   600,
		tilt + "crash n2":   600,
	} {
		t.Run(faults, func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				c.useWitnessLayout()
				c.injectAll(strings.ReplaceAll(faults, " l", " "+c.leader().name))
				pause := a.longestPause(2 * time.Second)
				if t.Log(pause); pause > limitMs*time.Millisecond {
					t.Errorf("writes paused for %v, want at most %d ms", pause, limitMs)
				}
				c.clearFaults()
				c.awaitInSync(2)
			})
		})
	}
}

// A planned stop does not wait for ack-patience-milliseconds.
func TestWitnessPlannedStop(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		c.useWitnessLayout()
		c.configureAll("shutdown-on-sigterm", "default")
		for _, n := range []*node{c.nodes[1], c.nodes[0]} {
			n.proc.cancel(killed{})
			if pause := a.longestPause(2 * time.Second); pause > 50*time.Millisecond {
				t.Errorf("stopping %s paused writes for %v", n.name, pause)
			}
			c.awaitInSync(1)
			c.injectAll("kill " + n.name + "; start " + n.name + "; 3s")
			c.awaitInSync(2)
		}
	})
}

// The replica misses writes, and then the master fails. The set waits for the master, and loses nothing.
func TestWitnessNeverPromotesStaleServer(t *testing.T) {
	for _, tc := range [][2]string{
		{"crash n2", "crash n1; start n2"},
		{"shutdown n2", "pause n1; start n2"},
		{"cut n1 n2", "part n1"},
	} {
		withWitness(t, func(c *cluster) {
			alone, redundant := c.events.expect("+no-loss-one-copy"), c.events.expect("-no-loss-one-copy")
			c.inject(tc[0])
			c.awaitEvent("+no-loss-one-copy", settleTime, alone)
			want := c.incrCounter()
			c.awaitReply(time.Second, c.sentinels[0].addr(), "SENTINEL WHY m", "only one copy")
			c.injectAll(tc[1] + "; 25s")
			c.wantNoWrites(c.nodes[1])
			c.awaitReply(time.Second, c.sentinels[0].addr(), "SENTINEL WHY m", "--accept-data-loss")
			c.clearFaults()
			c.awaitEvent("-no-loss-one-copy", settleTime, redundant)
			c.wantCounter(want)
		})
	}
}

// The only surviving Raft store still lists the stale replica as in sync.
func TestWitnessWithOutdatedSentinel(t *testing.T) {
	withWitness(t, func(c *cluster) {
		c.injectAll("kill s3; cut n1 n2; 3s")
		want := c.incrCounter()
		c.inject("crash n1")
		c.sentinels[0].wipe()
		c.sentinels[1].wipe()
		c.injectAll("start s3; 3s")
		c.command(c.sentinels[2].addr(), "SENTINEL", "RAFT", "TAKEOVER")
		time.Sleep(25 * time.Second)
		c.wantNoWrites(c.nodes[1])
		c.clearFaults()
		if got := c.counter(c.awaitWritable("probe", c.nodes...)); got != want {
			t.Errorf("the master has %d writes, want %d", got, want)
		}
	})
}

// A master that loses its connection just before it fails does not remove its successor.
func TestWitnessDyingMaster(t *testing.T) {
	withWitness(t, func(c *cluster) {
		c.inject("cut n1 n2")
		c.command(c.nodes[0].addr(), "CLIENT", "KILL", "TYPE", "replica")
		c.injectAll("400ms; crash n1")
		c.awaitWritable("probe", c.nodes[1])
	})
}

func TestWitnessNeedsDurableDisk(t *testing.T) {
	for survivor, fault := range []string{"crash n2", "crash n1"} {
		withWitness(t, func(c *cluster) {
			n := c.nodes[survivor]
			c.command(n.addr(), "CONFIG", "SET", "appendfsync", "everysec")
			c.injectAll(fault + "; 6s")
			c.wantNoWrites(n)
			c.command(n.addr(), "CONFIG", "SET", "appendfsync", "always")
			c.awaitWritable("probe", n)
		})
	}
}

func TestWitnessSettings(t *testing.T) {
	withWitness(t, func(c *cluster) {
		set := func(options, want string) { c.awaitReply(0, c.sentinels[0].addr(), "SENTINEL SET m "+options, want) }
		set("no-loss-other-zone yes", "no-loss-other-zone forbids")
		set("no-loss-prefer safety", "OK")
		c.configureAll("appendfsync", "everysec")
		time.Sleep(11 * time.Second)
		set("no-loss-prefer consistency", "has appendfsync everysec")
		c.configureAll("appendfsync", "always")
		c.injectAll("crash n1; kill s2; 11s")
		c.wantNoWrites(c.nodes[1])
		set("no-loss-prefer consistency", "OK") // during the outage
		c.awaitWritable("probe", c.nodes[1])
		set("no-loss-prefer safety", "All writes would stop")
	})
}

// The guarantee applies again as soon as an operator has given up the lone master's writes.
func TestWitnessAcceptedLoss(t *testing.T) {
	withWitness(t, func(c *cluster) {
		c.injectAll("crash n2; 2s")
		c.incrCounter()
		c.injectAll("crash n1; start n2; 5s")
		c.awaitReply(settleTime, c.sentinels[0].addr(), "SENTINEL FAILOVER m ACCEPT-DATA-LOSS", "OK")
		c.incrCounter()
		want := c.incrCounter()
		c.injectAll("crash n2; start n1; 30s")
		c.wantNoWrites(c.nodes[0])
		c.clearFaults()
		c.wantCounter(want)
		c.wantLossReported()
		if files, _ := filepath.Glob(filepath.Join(c.nodes[0].dir, "*.alone-*")); len(files) != 1 {
			t.Errorf("rescue files: %v", files)
		}
	})
}

// After a crash, no second disk verifies a lone master. Its predecessor must then save a rescue file.
func TestWitnessRescueWaiver(t *testing.T) {
	for meanwhile, want := range map[string]int{"1s": 0, "shutdown n2; start n2": 0, "crash n2; start n2": 1} {
		withWitness(t, func(c *cluster) {
			c.writeUnacknowledged()
			c.inject("crash n1")
			c.incrCounter()
			c.injectAll(meanwhile)
			c.incrCounter()
			c.clearFaults()
			c.awaitInSync(2)
			if files, _ := filepath.Glob(filepath.Join(c.nodes[0].dir, "*.alone-*")); len(files) != want {
				t.Errorf("%s: rescue files %v, want %d", meanwhile, files, want)
			}
		})
	}
}

// A lone master that returns without its latest writes needs an operator.
func TestWitnessLostDisk(t *testing.T) {
	for _, how := range []string{"wiped", "rolled-back"} {
		withWitness(t, func(c *cluster) {
			c.injectAll("backup n1; crash n2; 2s")
			c.incrCounter()
			c.injectAll("2s; crash n1; start n2; start n1 " + how + "; 20s")
			c.wantNoWrites(c.nodes[0])
			c.wantNoWrites(c.nodes[1])
		})
	}
}
