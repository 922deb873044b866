package sim

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

type interrupted struct{ killed }

func (interrupted) Received() syscall.Signal { return syscall.SIGINT }

// awaitInSync waits until the in-sync set has the given size.
func (c *cluster) awaitInSync(size int) {
	c.t.Helper()
	c.await(settleTime, "in-sync set", func() string {
		if m, _ := c.master(c.sentinels[0]); strings.Count(m["no-loss-copies"], "=") != size {
			return "the members are " + m["no-loss-copies"]
		}
		return ""
	})
}

// However a server is stopped, clients do not wait for its final save.
func TestPlannedStop(t *testing.T) {
	for i, role := range []string{"master", "replica"} {
		for how, stop := range map[string]func(*node){
			"SIGTERM": func(n *node) { n.proc.cancel(killed{}) },
			"SIGINT":  func(n *node) { n.proc.cancel(interrupted{}) },
			"SHUTDOWN": func(n *node) {
				_, _ = n.c.client.doWithin(context.Background(), time.Millisecond, n.addr(), "SHUTDOWN")
			},
		} {
			t.Run(role+" "+how, func(t *testing.T) {
				withReferenceTiming(t, 1, func(c *cluster, a *application) {
					n := c.nodes[i]
					c.command(c.nodes[0].addr(), "EVAL", "for i = 1, 100 do redis.call('SET', i, i) end", 0)
					c.command(n.addr(), "CONFIG", "SET", "save", "3600 1", "rdb-key-save-delay", 10_000, "shutdown-on-sigterm", "default")
					stop(n)
					pause := a.longestPause(2 * time.Second)
					if t.Log(pause); pause > 50*time.Millisecond {
						t.Errorf("writes paused for %v", pause)
					}
					<-n.proc.done
					if !strings.Contains(c.node(c.currentMaster()).log.String(), "is shutting down") {
						t.Error("the master did not release the server")
					}
					n.kill()
					c.awaitInSync(2)
					c.clearFaults()
				})
			})
		}
	}
}

func TestPlannedStopWithoutSentinels(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, _ *application) {
		for _, s := range c.sentinels {
			s.kill()
		}
		c.command(c.nodes[1].addr(), "CONFIG", "SET", "shutdown-on-sigterm", "default")
		began := time.Now()
		c.nodes[1].terminate()
		c.within(1100*time.Millisecond, "the replica stopped", began)
		c.clearFaults()
	})
}

// A replica that has left the in-sync set, but cannot save and so keeps running, joins again.
func TestFailedStopRejoins(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		n := c.nodes[1]
		rdb := filepath.Join(n.dir, "dump.rdb")
		c.must(os.RemoveAll(rdb))
		c.must(os.MkdirAll(filepath.Join(rdb, "obstacle"), 0o755))
		c.client.drop(n.addr())
		if v, err := c.client.doWithin(c.ctx, settleTime, n.addr(), "SHUTDOWN", "SAVE"); v.Err() == nil {
			t.Fatalf("SHUTDOWN did not fail: %v", err)
		}
		c.must(os.RemoveAll(rdb))
		c.command(n.addr(), "SAVE")
		a.longestPause(time.Second)
		c.awaitInSync(3)
	})
}

// A planned failover does not wait for a client that leaves its replies unread.
func TestPlannedFailoverWithUnreadReplies(t *testing.T) {
	eachSeed(t, max(2, *noLossSeeds/10), func(t *testing.T, seed uint64) {
		withReferenceTiming(t, seed, func(c *cluster, a *application) {
			const replyBytes = 64 << 10
			idle := newApplication(c, "idle")
			for range 64 {
				idle.expected = append(idle.expected, expectedReply{text: strings.Repeat("v", replyBytes)})
				c.must(idle.conn.Send("GETRANGE", "large", 1, replyBytes))
			}
			idle.send("G")
			a.longestPause(200 * time.Millisecond)
			if seed%2 == 0 {
				c.inject("failover s1")
			} else {
				c.nodes[0].proc.cancel(killed{})
			}
			pause := a.longestPause(time.Second)
			if t.Log(pause); pause > 100*time.Millisecond || c.currentMaster() == c.nodes[0].addr() {
				t.Errorf("writes paused for %v, and the master is %s", pause, c.currentMaster())
			}
			c.must(idle.receive(true))
			c.nodes[0].kill()
			c.clearFaults()
		})
	})
}
