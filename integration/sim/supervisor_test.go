package sim

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

func otherNameConf(ip string) string {
	return strings.ReplaceAll(fmt.Sprintf(sentinelConf, ip), " m ", " other ")
}

// forbidReconfiguration fails the test if any of the given sentinels reconfigures a server.
func (c *cluster) forbidReconfiguration(some []*sentinelNode) {
	for _, s := range some {
		s.spy.set(func(addr string, b []byte, write func([]byte) (int, error)) (int, error) {
			for _, word := range []string{"SLAVEOF", "NOLOSS", "FAILOVER", "KILL", "PAUSE"} {
				if strings.HasSuffix(addr, ":6379") && bytes.Contains(b, []byte(word)) {
					c.t.Errorf("%s sends %q to %s", s.name, b, addr)
				}
			}
			return write(b)
		})
	}
}

func TestSecondClusterStandsBy(t *testing.T) {
	a, b := strings.Repeat("a", 16), strings.Repeat("b", 16)
	for i, secrets := range [][2]string{{}, {a, a}, {a, b}} {
		for _, ip := range []string{"10.0.1.1", "10.0.1.2"} {
			runParallel(t, fmt.Sprint(ip, "-", i), func(t *testing.T) {
				withCluster(t, uint64(i), func(c *cluster) { secondCluster(c, ip, secrets) })
			})
		}
	}
}

func secondCluster(c *cluster, ip string, secrets [2]string) {
	c.throttle(time.Second)
	conf := otherNameConf(ip)
	if time.Sleep(time.Second); secrets[0] != "" {
		for _, s := range c.sentinels {
			c.awaitReply(0, s.addr(), "SENTINEL CONFIG SET cluster-secret "+secrets[0], "OK")
		}
		c.awaitReply(settleTime, c.sentinels[0].addr(), "SENTINEL RAFT STATUS", "required")
		conf += "sentinel cluster-secret " + secrets[1] + "\n"
	}
	extra := c.extraSentinels(4, 3, conf)
	defer killSentinels(extra)
	c.forbidReconfiguration(extra)
	standBy := func() {
		for _, s := range extra {
			for _, command := range []string{"CKQUORUM", "WHY", "FAILOVER"} {
				c.awaitReply(3*time.Second, s.addr(), "SENTINEL "+command+" other", "supervises these servers as m")
			}
		}
	}
	standBy()
	c.await(0, "unaffected production", c.checkConverged)
	for _, s := range append(extra[:3:3], c.sentinels...) {
		s.kill()
		s.start()
	}
	c.settle()
	standBy()
	c.nodes[0].kill()
	c.awaitEvent("failover", 2*time.Second, c.events.expect("+switch-master m"))
	time.Sleep(30 * time.Second)
	c.nodes[0].start("")
	c.settleWithin(5 * time.Second)
	standBy()
	c.awaitReply(0, extra[0].addr(), "SENTINEL REMOVE other", "OK")
	c.throttle(0)
}

func TestSecondClusterSucceedsTheFirst(t *testing.T) {
	for _, overlap := range []time.Duration{0, 5 * time.Second} {
		withUncheckedCluster(t, 1, func(c *cluster) {
			c.throttle(time.Second)
			if overlap == 0 {
				killSentinels(c.sentinels)
			}
			extra := c.extraSentinels(4, 3, otherNameConf("10.0.1.2"))
			defer killSentinels(extra)
			time.Sleep(overlap)
			killSentinels(c.sentinels)
			c.awaitReply(5*time.Second+5*overlap, extra[0].addr(), "SENTINEL CKQUORUM other", "OK 3")
			time.Sleep(time.Second)
			c.nodes[0].kill()
			c.awaitReply(2*time.Second, extra[0].addr(), "SENTINEL MASTER other", "config-epoch 1")
		})
	}
}
