package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// quietPeriod is how long a deployment runs undisturbed before a fault.
const quietPeriod = 3 * time.Second

// switchedFrom returns an await condition: the given sentinels agree on a master other than old.
func (c *cluster) switchedFrom(old string, sentinels ...*sentinelNode) func() string {
	return func() string {
		name := ""
		for _, s := range sentinels {
			m, err := c.master(s)
			if err != nil {
				return fmt.Sprintf("%s: %v", s.name, err)
			}
			addr := m["ip"] + ":" + m["port"]
			if addr == old || name != "" && addr != name {
				return fmt.Sprintf("%s reports %s", s.name, addr)
			}
			name = addr
		}
		return ""
	}
}

// addLatency adds network and disk latency, so that failover steps occur at distinct virtual times.
func (c *cluster) addLatency() {
	for _, s := range c.sentinels {
		c.inject("disk " + s.name + " 5ms")
		for _, n := range c.nodes {
			c.inject("delay " + s.name + " " + n.name + " 10ms")
		}
	}
}

// liveSentinels returns the running sentinels.
func (c *cluster) liveSentinels() (sentinels []*sentinelNode) {
	for _, s := range c.sentinels {
		if s.proc != nil {
			sentinels = append(sentinels, s)
		}
	}
	return sentinels
}

// within fails the test if more than limit has elapsed since the given time.
func (c *cluster) within(limit time.Duration, what string, since time.Time) {
	c.t.Helper()
	if took := time.Since(since); took > limit {
		c.t.Errorf("%s: %v after the fault, want %v", what, took, limit)
	}
}

// awaitDemotion waits until old is a replica, and fails the test if that took longer than limit.
func (c *cluster) awaitDemotion(old *node, limit time.Duration, since time.Time) {
	c.t.Helper()
	c.await(10*time.Second, "demotion", func() string {
		if role := c.role(old); !strings.HasPrefix(role, "slave") {
			return "the old master has role " + role
		}
		return ""
	})
	c.within(limit, "the old master is a replica", since)
}

// A killed master is replaced within down-after-milliseconds plus 300 ms, and writes resume soon after.
// When it restarts, it is demoted within a second.
func TestMasterKilled(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		killed := time.Now()
		c.inject("kill n1")
		c.await(10*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.within(1350*time.Millisecond, "all sentinels report a new master", killed)
		c.await(10*time.Second, "write", func() string {
			if c.writer.ackedSince(killed.Add(time.Millisecond)) {
				return ""
			}
			return "no write was acknowledged"
		})
		c.within(1500*time.Millisecond, "a write was acknowledged", killed)
		time.Sleep(quietPeriod)
		restoredAt := time.Now()
		c.inject("start n1 anew")
		c.awaitDemotion(c.nodes[0], time.Second, restoredAt)
	})
}

// The failover leader is killed at each step, and the other sentinels resume the failover from that
// step.
func TestFailoverLeaderKilled(t *testing.T) {
	for _, step := range []string{
		"+try-failover", "+selected-slave", "+failover-state-wait-promotion", "+promoted-slave",
		"+switch-master", "+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done",
	} {
		t.Run(step, func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				c.addLatency()
				time.Sleep(quietPeriod)
				killed, event := time.Now(), c.events.expect(step)
				c.inject("kill n1")
				c.inject("kill " + c.awaitEvent(step, 5*time.Second, event).from)
				c.await(20*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.liveSentinels()...))
				c.within(3500*time.Millisecond, "the surviving sentinels report a new master", killed)
				time.Sleep(quietPeriod)
				c.clearFaults()
			})
		})
	}
}

// The master, one sentinel and the clients are partitioned from the rest. The majority promotes a
// replica and never reports the old master again. When the partition heals, the old master is demoted.
func TestPartition(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		cut := time.Now()
		c.inject("part n1 s1 c")
		c.await(10*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels[1:]...))
		c.within(2500*time.Millisecond, "the majority reports a new master", cut)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if reason := c.switchedFrom(c.nodes[0].addr(), c.sentinels[1:]...)(); reason != "" {
				t.Error("after the switch " + reason)
			}
		}
		if m, err := c.master(c.sentinels[0]); err != nil || m["config-epoch"] != "0" {
			t.Errorf("partitioned s1 reports %v, %v", m, err)
		}
		healed := time.Now()
		c.inject("heal")
		c.awaitDemotion(c.nodes[0], 2*time.Second, healed)
	})
}

// All sentinels restart simultaneously. This triggers no failover, and a failover in progress resumes.
func TestAllSentinelsRestart(t *testing.T) {
	restart := func(c *cluster) {
		for _, s := range c.sentinels {
			s.kill()
		}
		time.Sleep(500 * time.Millisecond)
		for _, s := range c.sentinels {
			s.start()
		}
	}
	t.Run("steady state", func(t *testing.T) {
		withCluster(t, 1, func(c *cluster) {
			time.Sleep(quietPeriod)
			restart(c)
			c.settleWithin(10 * time.Second)
			time.Sleep(10 * time.Second)
			if n := c.events.count(0, "+sdown master") + c.events.count(0, "+switch-master"); n > 0 {
				t.Errorf("%d unexpected failover events", n)
			}
		})
	})
	for _, step := range []string{"+elected-leader", "+selected-slave", "+promoted-slave", "+switch-master"} {
		t.Run(step, func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				c.addLatency()
				time.Sleep(quietPeriod)
				event := c.events.expect(step)
				c.inject("kill n1")
				c.awaitEvent(step, 5*time.Second, event)
				faultAt := time.Now()
				restart(c)
				c.await(20*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
				c.within(5*time.Second, "all sentinels report a new master", faultAt)
				time.Sleep(quietPeriod)
				c.clearFaults()
			})
		})
	}
}

// The selected replica dies before promotion. The other replica is promoted immediately, even if the
// first one restarts, with or without data.
func TestTargetLost(t *testing.T) {
	for _, then := range []string{"", "anew", "empty"} {
		t.Run(strings.TrimSpace("restarts "+then), func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				c.addLatency()
				time.Sleep(quietPeriod)
				event := c.events.expect("+selected-slave")
				c.inject("kill n1")
				e := c.awaitEvent("+selected-slave", 5*time.Second, event)
				target := c.node(strings.Fields(e.text)[2])
				killed := time.Now()
				target.kill()
				if then != "" {
					target.start(then)
				}
				c.await(20*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
				c.within(time.Second, "all sentinels report a new master", killed)
				if c.currentMaster() == target.addr() {
					t.Errorf("%s was promoted although it had died", target.name)
				}
				time.Sleep(quietPeriod)
				c.clearFaults()
			})
		})
	}
}

// The old master restarts empty after a failover and syncs from the new master.
func TestOldMasterReturnsEmpty(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		c.inject("kill n1")
		c.await(10*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.nodes[0].start("empty")
	})
}

// The promoted master restarts with its original configuration, which makes it a replica of its own
// replica.
func TestMasterReturnsAsReplica(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		c.inject("kill n1")
		c.await(10*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.inject("start n1")
		c.settle()
		now := c.node(c.currentMaster())
		now.kill()
		time.Sleep(300 * time.Millisecond)
		now.start("anew")
	})
}
