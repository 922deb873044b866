package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// wantFastDetection fails the test unless fast-detection is in effect on every sentinel.
func (c *cluster) wantFastDetection() {
	c.t.Helper()
	for _, s := range c.sentinels {
		if m, err := c.master(s); err != nil || m["silent-wait"] != "500" {
			c.t.Fatalf("%s waits %s ms for a silent master: %s (%v)", s.name, m["silent-wait"], m["fast-detection-fallback"], err)
		}
	}
}

// wantPause writes for d, and checks the longest pause and the verdict of the last failover, or "none".
func (c *cluster) wantPause(a *application, d, limit time.Duration, verdict string) {
	c.t.Helper()
	pause := a.longestPause(d)
	if c.t.Log(pause); pause > limit {
		c.t.Errorf("writes paused for %v, want at most %v", pause, limit)
	}
	c.clearFaults()
	a.longestPause(time.Second)
	got := "none"
	history, err := c.client.do(c.ctx, c.sentinels[0].addr(), "SENTINEL", "HISTORY", "m")
	c.must(err)
	for _, record := range history.Array {
		if kind, _ := record.Lookup("kind"); kind.Text() == "automatic" {
			v, _ := record.Lookup("verdict")
			got = strings.TrimPrefix(got+" "+v.Text(), "none ")
		}
	}
	if got != verdict {
		c.t.Errorf("the failovers had the verdicts %q, want %q", got, verdict)
	}
	a.checkData(true)
}

// forgetAll makes every established connection between servers and sentinels drop its packets.
func (c *cluster) forgetAll() {
	for i, a := range hostNames()[:6] {
		for _, b := range hostNames()[:i] {
			c.net.Forget(c.host(a).IP(), c.host(b).IP())
		}
	}
}

// Each fault pauses the proxy's clients for less than a second. X is the sentinel on the master's host, which is
// or is not the Raft leader.
func TestDetectionPause(t *testing.T) {
	const ms = time.Millisecond
	for i, tc := range []struct {
		faults      string
		lasts, want time.Duration
		verdict     string
	}{
		{"pause n1; pause X", time.Second, 600 * ms, "silent"},
		{"part n1; part X", time.Second, 600 * ms, "silent"}, // like a power failure
		{"part n1 X", time.Second, 600 * ms, "silent"},
		{"oneway n1,X n2,n3,s1,s2,s3,c", time.Second, 600 * ms, "silent"},
		{"cut n1 n2,n3", time.Second, 900 * ms, "isolated"},
		{"oneway n1 n2,n3", time.Second, 900 * ms, "isolated"},
		{"cut n1 n2,X", 7 * time.Second, 800 * ms, "none"},
		// Unlike TCP, memnet keeps delivering without ACKs, so a replicated hello message may restart the wait.
		{"oneway n2,n3 n1", 2 * time.Second, 2500 * ms, "isolated"},
		{"cut n1 s1,s2,s3", 4 * time.Second, 50 * ms, "none"},
		{"cut n1 s1,s2,s3", 7 * time.Second, 900 * ms, "unresponsive"},
		{"forget", 2 * time.Second, time.Second, "none"},
		{"forget; crash n2", 2 * time.Second, time.Second, "none"},
		{"forget; crash n1", 2 * time.Second, time.Second, "silent"},
		{"forget; pause n1", 2 * time.Second, time.Second, "silent"},
	} {
		for j, placement := range []string{"l", "followers"} {
			if j > 0 && !strings.Contains(tc.faults, "X") {
				continue
			}
			t.Run(fmt.Sprint(tc.faults, " X=", placement), func(t *testing.T) {
				withReferenceTiming(t, uint64(2*i+j), func(c *cluster, a *application) {
					c.wantFastDetection()
					c.command(c.nodes[0].addr(), "CONFIG", "SET", "repl-ping-replica-period", "3600") // only heartbeats may matter
					x, _, _ := strings.Cut(c.expandAlias(placement), ",")
					for line := range strings.SplitSeq(strings.ReplaceAll(tc.faults, "X", x), "; ") {
						if line == "forget" {
							c.forgetAll()
						} else {
							c.inject(line)
						}
					}
					c.wantPause(a, tc.lasts, tc.want, tc.verdict)
				})
			})
		}
	}
}

// A partition of the whole network says nothing about the master, so it does not lengthen the next wait.
func TestTotalPartitionIsNoFalseVerdict(t *testing.T) {
	for i, hosts := range []string{"n1,s1 n2,s2 n3,s3", "n1 n2 n3 s1 s2 s3", "n1 n2 n3 s1,s2,s3"} {
		t.Run(hosts, func(t *testing.T) {
			withReferenceTiming(t, uint64(i), func(c *cluster, a *application) {
				for _, lasts := range []time.Duration{1200 * time.Millisecond, 3 * time.Second} {
					groups := strings.Fields(hosts)
					for j, group := range groups {
						for _, other := range groups[:j] {
							c.inject("cut " + group + " " + other)
						}
					}
					time.Sleep(lasts)
					c.inject("heal")
					time.Sleep(3 * time.Second)
					c.wantFastDetection()
				}
			})
		})
	}
}

// All sentinels stall for long enough to enter tilt mode, and then a server fails.
func TestDetectionAfterAStall(t *testing.T) {
	for fault, verdict := range map[string]string{"crash n2": "none", "pause n2": "none", "crash n1": "exited", "pause n1": "silent"} {
		t.Run(fault, func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				for _, verb := range []string{"pause", "resume"} {
					a.longestPause(2600 * time.Millisecond)
					for _, s := range c.sentinels {
						c.inject(verb + " " + s.name)
					}
				}
				c.inject(fault)
				if c.wantPause(a, 2*time.Second, time.Second, verdict); c.events.count(0, "+tilt") < len(c.sentinels) {
					t.Error("not every sentinel entered tilt mode")
				}
			})
		})
	}
}

// Neither starved CPUs, nor commands of three seconds, nor lost packets cause a failover.
func TestDetectionRaisesNoFalseAlarm(t *testing.T) {
	long := tier.Includes(t, tier.CI)
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		c.wantFastDetection()
		c.net.Lose(0.01, 200*time.Millisecond)
		done := make(chan struct{})
		var wg sync.WaitGroup
		for i, name := range hostNames()[:6] {
			c.inject("slow " + name + " " + maxLoopDelay.String())
			wg.Go(func() { starve(c.process(name), rand.New(rand.NewPCG(3, uint64(i))), 300*time.Millisecond, done) })
		}
		rounds := 10
		if long {
			rounds = 360
		}
		for range rounds {
			a.longestPause(2 * time.Second)
			c.nodes[0].proc.gate.occupy(3 * time.Second)
		}
		a.longestPause(4 * time.Second)
		close(done)
		wg.Wait()
		c.net.Lose(0, 0)
		for _, event := range []string{"+sdown master", "+try-failover"} {
			if n := c.events.count(0, event); n > 0 {
				t.Errorf("%d unexpected %s events", n, event)
			}
		}
		c.clearFaults()
	})
}

// With the reference's timers, failovers race with the end of short faults. The history stays linearizable.
func TestDetectionSeeds(t *testing.T) {
	eachSeed(t, max(1, *noLossSeeds/10), func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 13))
		script := []fault{{0, "durable"}, {2 * time.Second, "heal"}}
		then := func(gap time.Duration, line string) {
			script = append(script, fault{script[len(script)-1].at + gap, line})
		}
		for range 3 {
			then(upTo(r, time.Second), oneOf(r, "pause m", "part m", "part m l", "part m c", "cut m replicas", "oneway m replicas", "cut m sentinels"))
			then(upTo(r, 1500*time.Millisecond), "heal")
			for _, name := range hostNames()[:3] {
				then(0, "resume "+name)
			}
		}
		start := script[len(script)-1].at
		for _, f := range generateScript(seed) {
			script = append(script, fault{start + f.at, f.line})
		}
		runNoLossWith(t, seed, script, func(c *cluster) func() {
			for _, s := range new(reference.Deployment).MasterSettings() {
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", s.Name, s.Value)
			}
			return func() {}
		}).checkLinearizable(t)
	})
}

// A shard of a supervised cluster gets the same verdicts.
func TestDetectionInAShard(t *testing.T) {
	withSharded(t, 1, supervisedNoLoss, 2, func(s *sharded) {
		s.command(s.sentinels[0].addr(), "SENTINEL", "SET", "m", "down-after-milliseconds", "5000", "fast-detection", "auto")
		time.Sleep(2 * time.Second)
		began := time.Now()
		s.nodes[0].proc.pause()
		s.until("a write on a new master", func() bool {
			_, err := s.send(s.nodes[3], "SET", tagOf(0), "v")
			if err != nil {
				_, err = s.send(s.nodes[6], "SET", tagOf(0), "v")
			}
			return err == nil
		})
		s.within(700*time.Millisecond, "the write", began)
		s.nodes[0].proc.resume()
	})
}
