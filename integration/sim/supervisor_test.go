package sim

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

func otherNameConf(ip string) string {
	return strings.ReplaceAll(fmt.Sprintf(sentryConf, ip), " m ", " other ")
}

// forbidOrders fails the test if one of the sentinels reconfigures a server.
func (c *cluster) forbidOrders(some []*sentry) {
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
			t.Run(fmt.Sprint(ip, "-", i), func(t *testing.T) {
				t.Parallel()
				inCluster(t, uint64(i), func(c *cluster) { secondCluster(c, ip, secrets) })
			})
		}
	}
}

func secondCluster(c *cluster, ip string, secrets [2]string) {
	c.seldom(time.Second)
	conf := otherNameConf(ip)
	if time.Sleep(time.Second); secrets[0] != "" {
		for _, s := range c.sens {
			c.awaitReply(0, s.addr(), "SENTINEL CONFIG SET cluster-secret "+secrets[0], "OK")
		}
		c.awaitReply(settleTime, c.sens[0].addr(), "SENTINEL RAFT STATUS", "required")
		conf += "sentinel cluster-secret " + secrets[1] + "\n"
	}
	extra := c.extraSentinels(4, 3, conf)
	defer killSentinels(extra)
	c.forbidOrders(extra)
	standBy := func() {
		for _, s := range extra {
			for _, command := range []string{"CKQUORUM", "WHY", "FAILOVER"} {
				c.awaitReply(3*time.Second, s.addr(), "SENTINEL "+command+" other", "supervises these servers as m")
			}
		}
	}
	standBy()
	c.await(0, "unaffected production", c.settled)
	for _, s := range append(extra[:3:3], c.sens...) {
		s.kill()
		s.start()
	}
	c.await(settleTime, "restart", c.settled)
	standBy()
	c.nodes[0].kill()
	c.heed("failover", 2*time.Second, c.heard.expect("+switch-master m"))
	time.Sleep(30 * time.Second)
	c.nodes[0].start("")
	c.await(5*time.Second, "repair", c.settled)
	standBy()
	c.awaitReply(0, extra[0].addr(), "SENTINEL REMOVE other", "OK")
	c.seldom(0)
}

func TestSecondClusterSucceedsTheFirst(t *testing.T) {
	for _, overlap := range []time.Duration{0, 5 * time.Second} {
		inUnchecked(t, 1, func(c *cluster) {
			c.seldom(time.Second)
			if overlap == 0 {
				killSentinels(c.sens)
			}
			extra := c.extraSentinels(4, 3, otherNameConf("10.0.1.2"))
			defer killSentinels(extra)
			time.Sleep(overlap)
			killSentinels(c.sens)
			c.awaitReply(5*time.Second+5*overlap, extra[0].addr(), "SENTINEL CKQUORUM other", "OK 3")
			time.Sleep(time.Second)
			c.nodes[0].kill()
			c.awaitReply(2*time.Second, extra[0].addr(), "SENTINEL MASTER other", "config-epoch 1")
		})
	}
}
