package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// withoutFullSync runs faults in no-loss mode. The servers must then converge by partial resyncs.
func withoutFullSync(t *testing.T, seed uint64, faults func(c *cluster, a *application)) {
	withReferenceTiming(t, seed, func(c *cluster, a *application) {
		count := func() int {
			return c.fullSyncsOfReplicas() + strings.Count(c.nodes[0].log.String(), "Full resync from master")
		}
		before := count()
		faults(c, a)
		c.settle()
		a.longestPause(100 * time.Millisecond)
		c.await(settleTime, "caught-up replicas", func() string { return c.checkReplication(c.node(c.currentMaster())) })
		if a.checkData(true); count() > before {
			t.Errorf("%d full syncs", count()-before)
		}
	})
}

func TestAbsentServerResyncsPartially(t *testing.T) {
	for _, tt := range [][2]string{{"shutdown n3", "start n3"}, {"crash n1", "start n1"}, {"part n3", "heal"}, {"pause n3", "resume n3"}} {
		t.Run(tt[0], func(t *testing.T) {
			withoutFullSync(t, 1, func(c *cluster, a *application) {
				c.inject(tt[0])
				a.longestPause(time.Second)
				for i := range 35 {
					c.command(c.currentMaster(), "SET", fmt.Sprint("k", i), strings.Repeat("v", 300<<10))
					time.Sleep(2 * time.Second)
				}
				c.inject(tt[1])
				if pause := a.longestPause(12 * time.Second); pause > 50*time.Millisecond {
					t.Errorf("writes paused for %v", pause)
				}
				if left := c.infoField(c.node(c.currentMaster()), "replication", "vedette_retained_bytes"); left != "0" {
					t.Errorf("%s bytes remain retained", left)
				}
			})
		})
	}
}

func TestTwoMissedFailovers(t *testing.T) {
	withoutFullSync(t, 1, func(c *cluster, a *application) {
		c.inject("crash n3")
		for _, want := range []*node{c.nodes[1], c.nodes[0]} {
			a.longestPause(3 * time.Second)
			c.inject("failover s1")
			if a.longestPause(3 * time.Second); c.currentMaster() != want.addr() {
				t.Fatalf("the master is %s", c.currentMaster())
			}
		}
		c.inject("start n3")
	})
}

// The servers stop with different amounts of PINGs and GETACKs, and start in any order.
func TestRestartOfAllServersNeedsNoFullSync(t *testing.T) {
	for i, order := range []string{"123", "132", "213", "231", "312", "321"} {
		t.Run(order, func(t *testing.T) {
			withoutFullSync(t, uint64(i), func(c *cluster, _ *application) {
				for range 20 {
					c.command(c.nodes[0].addr(), "GET", "k")
					time.Sleep(30 * time.Millisecond)
				}
				for _, n := range order {
					c.inject("crash n" + string(n))
				}
				for _, n := range order {
					time.Sleep(time.Duration(i) * 400 * time.Millisecond)
					c.inject("start n" + string(n))
				}
			})
		})
	}
}

// The master's successor has retained the stream too.
func TestAbsenceAcrossAFailover(t *testing.T) {
	for _, fault := range []string{"shutdown n1", "crash n1"} {
		t.Run(fault, func(t *testing.T) {
			withoutFullSync(t, 1, func(c *cluster, a *application) {
				write := func(times int) {
					for i := range times {
						c.command(c.currentMaster(), "SET", fmt.Sprint("k", i), strings.Repeat("v", 300<<10))
						time.Sleep(200 * time.Millisecond)
					}
				}
				c.inject("shutdown n3")
				write(25)
				c.inject(fault)
				time.Sleep(2 * time.Second)
				c.inject("start n1")
				c.inject("start n3")
				c.awaitInSync(3)
				time.Sleep(time.Minute)
				write(2)
				for _, n := range c.nodes {
					if left := c.infoField(n, "replication", "vedette_retained_bytes"); left != "0" {
						t.Errorf("%s retains %s bytes", n.addr(), left)
					}
				}
			})
		})
	}
}

// A replica outside the in-sync set is fenced too. It would otherwise get writes that the target lacks.
func TestRemovedReplicaIsFenced(t *testing.T) {
	withDurableCluster(t, func(c *cluster) {
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "ack-patience-milliseconds", 3000)
		c.inject("pause n3")
		c.awaitInSync(2)
		fences := func() int { return strings.Count(c.nodes[2].log.String(), "replicating from "+c.nodes[0].addr()) }
		before := fences()
		c.injectAll("resume n3; cut n1 s1,s2,s3")
		if c.await(settleTime, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...)); fences() == before {
			t.Error("n3 was not fenced")
		}
	})
}
