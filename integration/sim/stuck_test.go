package sim

import (
	"fmt"
	"testing"
	"time"
)

// The target of FAILOVER TO … FORCE is frozen. The other replica is promoted if it has all writes;
// otherwise the master resumes.
func TestStuckFailoverIsAborted(t *testing.T) {
	for i := range 4 {
		runParallel(t, fmt.Sprint(i), func(t *testing.T) {
			withCluster(t, uint64(i), func(c *cluster) {
				old, target, next := c.nodes[0], c.nodes[1], c.nodes[2]
				c.awaitReply(0, c.sentinels[0].addr(), "SENTINEL SET m down-after-milliseconds 2000", "OK")
				time.Sleep(11*time.Second + time.Duration(i)*500*time.Millisecond)
				target.proc.pause()
				if i == 3 {
					c.net.Cut(old.host.IP(), next.host.IP())
					next = old
				}
				c.awaitReply(0, old.addr(), "SET last acknowledged", "OK")
				c.awaitReply(0, old.addr(), "FAILOVER TO 10.0.1.2 6379 TIMEOUT 100 FORCE", "OK")
				start := time.Now()
				c.awaitReply(time.Second, old.addr(), "INFO replication", "failover-in-progress")
				c.awaitReply(7*time.Second, next.addr(), "ROLE", "master")
				c.t.Log("a master after", time.Since(start))
				c.awaitReply(3*time.Second, old.addr(), "INFO replication", "no-failover")
				c.net.HealAll()
				target.proc.resume()
				c.settle()
				c.awaitReply(0, target.addr(), "GET last", "acknowledged")
			})
		})
	}
}
