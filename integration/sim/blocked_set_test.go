package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// In these tests, overlapping faults leave the master with too few replicas, and give it the signs of isolation.

// wantWritesWithin checks that writes resume in time while the faults last, and that none is lost.
func (c *cluster) wantWritesWithin(a *application, limit time.Duration) {
	c.t.Helper()
	if pause := a.longestPause(time.Second); pause > limit {
		c.t.Errorf("writes resumed after %v, want at most %v", pause, limit)
	}
	c.clearFaults()
	a.checkData(true)
}

// growToFive adds n4 and n5, and requires two replicas for each write.
func (c *cluster) growToFive() {
	for size := 4; size <= 5; size++ {
		c.addNode("")
		c.awaitInSync(size)
		time.Sleep(2 * time.Second)
	}
	c.command(c.leader().addr(), "SENTINEL", "SET", "m", "min-ack-replicas", 2)
	time.Sleep(2 * time.Second)
}

// Writes are blocked, because one replica is down and the other is partitioned from the master. They resume when the
// first one returns, although the master has shown signs of isolation all that time.
func TestReplicaReturnsDuringPartition(t *testing.T) {
	seed := uint64(0)
	for _, outage := range [][2]string{{"shutdown n2", ""}, {"crash n2", ""}, {"crash n2", "wiped"}} {
		for _, partition := range []string{"cut n1 n3", "cut n1 n3,X", "oneway n1 n3", "oneway n3 n1"} {
			for _, master := range []string{"0s", "crash n1; start n1", "shutdown n1; start n1", "pause n1; 1s; resume n1"} {
				seed++
				seed, faults := seed, outage[0]+"; 1s; "+partition+"; 5s; "+master+"; 3s"
				t.Run(faults+"; start "+outage[1], func(t *testing.T) {
					withReferenceTiming(t, seed, func(c *cluster, a *application) {
						c.injectAll(strings.ReplaceAll(faults, "X", c.leader().name))
						c.nodes[1].start(outage[1])
						c.wantWritesWithin(a, 2*time.Second)
					})
				})
			}
		}
	}
}

// One working replica is not enough for the master, so it does not prevent the failover, whenever it joins.
func TestReplicaReturnsDuringDegradedLinks(t *testing.T) {
	for _, delay := range []time.Duration{0, 800 * time.Millisecond, 1200 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				c.growToFive()
				c.nodes[4].crash()
				time.Sleep(time.Second)
				for _, n := range c.nodes[1:4] {
					c.net.Degrade(c.nodes[0].host.IP(), n.host.IP(), memnet.Degradation{MTU: 1400})
				}
				a.queueValue(3000)
				a.send("I")
				time.Sleep(delay)
				c.nodes[4].start("")
				c.wantWritesWithin(a, 5*time.Second)
			})
		})
	}
}

// The isolated master asks to add one replica and to remove n2, which is the only one that may be promoted.
func TestReturningReplicaDisplacesNoSuccessor(t *testing.T) {
	for delay := 1100 * time.Millisecond; delay <= 1400*time.Millisecond; delay += 100 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				c.growToFive()
				for _, n := range c.nodes[2:] {
					c.command(n.addr(), "CONFIG", "SET", "replica-priority", 0)
					c.command(n.addr(), "CONFIG", "REWRITE")
				}
				c.command(c.leader().addr(), "SENTINEL", "SET", "m", "silent-down-after-milliseconds", 2000)
				c.nodes[4].crash()
				time.Sleep(3 * time.Second)
				for _, n := range c.nodes[1:4] {
					c.net.Cut(c.nodes[0].host.IP(), n.host.IP())
				}
				a.send("I")
				time.Sleep(delay)
				c.nodes[4].start("")
				c.wantWritesWithin(a, 10*time.Second)
			})
		})
	}
}

func TestSiteSwitchWhileWritesAreBlocked(t *testing.T) {
	withSites(t, func(s sites, a *application) {
		s.injectAll("crash n2; 1s; cut n1 n3; 5s")
		s.command(s.leader().addr(), "SENTINEL", "FAILOVER", "m", "ZONE", "west")
		s.wantWritesWithin(a, 5*time.Second)
	})
}

// The returning replica cannot reach the master either, so it has never received a heartbeat whose absence it could report.
func TestReplicaReturnsToIsolatedMaster(t *testing.T) {
	for faults, how := range map[string]string{
		"crash n2; 1s; cut n1 n2,n3; 1s":       "",
		"shutdown n2; 1s; oneway n1 n2,n3; 9s": "",
		"cut n1 n2,n3; 300ms; crash n2":        "",
		"crash n2; 1s; cut n1 n2,n3; 2s":       "wiped",
	} {
		t.Run(faults, func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				c.injectAll(faults)
				c.nodes[1].start(how)
				c.wantPause(a, time.Second, 8*time.Second, "isolated")
			})
		})
	}
}
