package sim

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// restartFrom restarts a sentinel with its existing Raft store and the given configuration file.
func (s *sentinelNode) restartFrom(text string) {
	s.kill()
	s.c.must(os.WriteFile(s.path, []byte(text), 0o644))
	s.start()
}

// A sentinel.conf left from an earlier installation has a replica or an unused address as master, in a
// higher epoch. The real master must keep its role.
func TestOldFileDeposesNoMaster(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		for _, ip := range []string{"10.0.1.2", "10.0.1.9"} {
			withIdleCluster(t, *firstSeed, func(c *cluster) {
				s := c.sentinels[2]
				if wiped {
					s.wipe()
				}
				s.restartFrom(fmt.Sprintf(sentinelConf, ip) + "sentinel config-epoch m 5\nsentinel current-epoch 5\n" +
					"sentinel known-sentinel m 10.0.2.1 26379 " + c.replyText(c.sentinels[0].addr(), "SENTINEL MYID") + "\n")
				time.Sleep(10 * time.Second)
				if losses := c.losses(); len(losses) > 0 || c.currentMaster() != c.nodes[0].addr() {
					c.t.Errorf("wiped %t, %s: %d switches, and the master is %s", wiped, ip, len(losses), c.currentMaster())
				}
				c.await(0, "convergence", c.checkConverged)
			})
		}
	}
}

func TestMissingLinesNeedAMajority(t *testing.T) {
	withIdleCluster(t, *firstSeed, func(c *cluster) {
		whole := fmt.Sprintf(sentinelConf, c.nodes[0].host.IP()) + "sentinel no-loss m yes\n"
		for _, s := range c.sentinels {
			s.restartFrom(whole)
			time.Sleep(5 * time.Second)
		}
		truncated, _, _ := strings.Cut(whole, "sentinel failover-timeout")
		for i, want := range [][2]string{{"10000", "yes"}, {"180000", "no"}} {
			c.sentinels[i].restartFrom(truncated)
			time.Sleep(10 * time.Second)
			got := strings.Join(strings.Fields(c.command(c.sentinels[2].addr(), "SENTINEL", "MASTER", "m")), " ")
			if !strings.Contains(got, "failover-timeout "+want[0]) || strings.Contains(got, "no-loss-state safe") != (want[1] == "yes") {
				c.t.Errorf("%d truncated files: %s", i+1, got)
			}
		}
	})
}

// Two sentinels with an old cluster-secret must not fail the master over. They reach the configured
// quorum, but are a minority of the sentinels that monitor it.
func TestMinorityWithAnotherSecretDecidesNothing(t *testing.T) {
	withIdleCluster(t, *firstSeed, func(c *cluster) {
		for _, s := range c.sentinels {
			c.awaitReply(0, s.addr(), "SENTINEL CONFIG SET cluster-secret "+strings.Repeat("a", 16), "OK")
		}
		c.awaitReply(settleTime, c.sentinels[0].addr(), "SENTINEL RAFT STATUS", "required")
		extra := c.extraSentinels(4, 2, fmt.Sprintf(sentinelConf, c.nodes[0].host.IP())+"sentinel cluster-secret "+strings.Repeat("b", 16)+"\n")
		defer killSentinels(extra)
		time.Sleep(8 * time.Second)
		c.forbidReconfiguration(extra)
		c.awaitReply(0, extra[0].addr(), "SENTINEL CKQUORUM m", "NOQUORUM")
		want := c.incrCounter()
		c.nodes[0].kill()
		time.Sleep(5 * time.Second)
		c.nodes[0].start("")
		c.wantCounter(want)
	})
}
