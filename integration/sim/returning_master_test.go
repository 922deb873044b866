package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// keepWriting sends n1 a write every millisecond without awaiting the replies, so that its stream grows
// whenever it runs. The returned function stops that.
func (c *cluster) keepWriting() (stop func()) {
	conn, err := c.net.Host(observerIP).Dial(c.ctx, "tcp", c.nodes[0].addr())
	c.must(err)
	var wg sync.WaitGroup
	wg.Go(func() {
		for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
			_, err = conn.Write([]byte("INCR unacknowledged\r\n"))
		}
	})
	return func() { conn.Close(); wg.Wait() }
}

func (c *cluster) infoField(n *node, section, field string) string {
	return info.Map(c.command(n.addr(), "INFO", section))[field]
}

// wantNoFullSyncOfReplicas fails the test if n2 or n3 has loaded a snapshot since the given number of them.
func (c *cluster) wantNoFullSyncOfReplicas(before int) {
	c.t.Helper()
	if c.fullSyncsOfReplicas() > before {
		c.t.Error("an in-sync replica needed a full sync")
	}
}

func (c *cluster) fullSyncsOfReplicas() int {
	return strings.Count(c.nodes[1].log.String()+c.nodes[2].log.String(), "Full resync from master")
}

// A frozen master returns at some instant of its failover, and takes writes again. Only that server may need a
// full sync. If it returns before the claim is committed, it keeps its role.
func TestReturningMasterSeeds(t *testing.T) {
	triggers := []string{"+odown", "+try-failover", "+selected-slave", "+promoted-slave", "+switch-master"}
	eachSeed(t, *noLossSeeds/3, func(t *testing.T, seed uint64) {
		withReferenceTiming(t, seed, func(c *cluster, a *application) {
			r := rand.New(rand.NewPCG(seed, 14))
			latency := oneOf(r, time.Millisecond, 4*time.Millisecond, 10*time.Millisecond)
			for i, x := range hostNames()[:6] {
				for _, y := range hostNames()[:i] {
					c.delay(x, y, upTo(r, latency).String())
				}
			}
			trigger, lag, commit := triggers[seed%uint64(len(triggers))], upTo(r, 3*latency), upTo(r, 2*latency)
			if trigger == "+odown" {
				lag, commit = 0, 40*time.Millisecond
			}
			for _, s := range c.sentinels {
				c.inject(fmt.Sprint("disk ", s.name, " ", commit))
			}
			t.Logf("latency up to %v, commits %v, return %v after %s", latency, commit, lag, trigger)
			a.longestPause(200 * time.Millisecond)
			syncs, event := c.fullSyncsOfReplicas(), c.events.expect(trigger)
			c.inject("pause n1")
			var wg sync.WaitGroup
			wg.Go(func() {
				select {
				case <-event:
				case <-time.After(triggerTimeout):
				}
				time.Sleep(lag)
				c.nodes[0].proc.resume()
				defer c.keepWriting()()
				time.Sleep(300 * time.Millisecond)
			})
			pause := a.longestPause(1500 * time.Millisecond)
			if wg.Wait(); pause > time.Second {
				t.Errorf("writes paused for %v", pause)
			}
			c.wantNoFullSyncOfReplicas(syncs)
			if trigger == "+odown" && c.currentMaster() != c.nodes[0].addr() {
				t.Error("the master was replaced although it had returned before the claim")
			}
			c.clearFaults()
			a.checkData(true)
		})
	})
}

// The target falls behind after its selection, and stays there, so the other replica is promoted instead.
func TestTargetFallsBehind(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		for _, s := range c.sentinels {
			c.inject("disk " + s.name + " 20ms")
		}
		// The selection is proposed with the claim's event. Among equal offsets, the run ID decides.
		target, other := c.nodes[1], c.nodes[2]
		if c.infoField(other, "server", "run_id") < c.infoField(target, "server", "run_id") {
			target, other = other, target
		}
		syncs, claimed := c.fullSyncsOfReplicas(), c.events.expect("+try-failover")
		c.inject("pause n1")
		c.awaitEvent("claim", time.Second, claimed)
		c.inject("cut n1 " + target.name)
		c.inject("resume n1")
		defer c.keepWriting()()
		if pause := a.longestPause(time.Second); pause > 500*time.Millisecond || c.currentMaster() != other.addr() {
			t.Errorf("writes paused for %v, and the master is %s", pause, c.currentMaster())
		}
		c.wantNoFullSyncOfReplicas(syncs)
		c.clearFaults()
		a.checkData(true)
	})
}

// The only eligible replica crashes after the other was fenced. The failover aborts, and once the replica is
// back, the fenced one replicates again.
func TestAbortAfterFencing(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		c.command(c.nodes[2].addr(), "CONFIG", "SET", "replica-priority", "0")
		for _, s := range c.sentinels {
			c.delay(s.name, "n3", "10ms")
		}
		selected, aborted := c.events.expect("+selected-slave"), c.events.expect("-failover-abort-no-good-slave")
		c.inject("pause n1")
		c.awaitEvent("selection", time.Second, selected)
		c.inject("crash n2")
		c.inject("resume n1")
		c.awaitEvent("abort", 5*time.Second, aborted)
		if link := c.infoField(c.nodes[2], "replication", "master_link_status"); link != "down" {
			t.Errorf("the link of the fenced replica is %s", link)
		}
		c.clearFaults()
		c.settleWithin(10 * time.Second)
		a.longestPause(100 * time.Millisecond)
		a.checkData(true)
	})
}

// A full sync that writes wait for interrupts a background snapshot, which runs again afterwards. Any other
// full sync waits.
func TestFullSyncPreemptsSnapshot(t *testing.T) {
	for command, running := range map[string]string{"BGSAVE": "rdb_bgsave_in_progress", "BGREWRITEAOF": "aof_rewrite_in_progress"} {
		t.Run(command, func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				n1 := c.nodes[0]
				successes := func() int {
					return strings.Count(n1.log.String(), "Background saving terminated with success") +
						strings.Count(n1.log.String(), "Background AOF rewrite terminated with success")
				}
				before := successes()
				c.command(n1.addr(), "CONFIG", "SET", "rdb-key-save-delay", "60000000", "repl-diskless-sync-delay", "0")
				c.command(n1.addr(), command)
				time.Sleep(200 * time.Millisecond)
				c.command(n1.addr(), "CONFIG", "SET", "rdb-key-save-delay", "0")
				c.inject("crash n2")
				c.inject("start n2 wiped")
				a.longestPause(3 * time.Second)
				if replicas := c.command(n1.addr(), "INFO", "replication"); !strings.Contains(replicas, "wait_bgsave") ||
					c.infoField(n1, "persistence", running) != "1" {
					t.Fatalf("the full sync does not wait, although writes continue:\n%s", replicas)
				}
				c.inject("crash n3")
				if pause := a.longestPause(2 * time.Second); pause > 2*time.Second {
					t.Errorf("writes paused for %v", pause)
				}
				if time.Sleep(time.Second); successes() != before+1 {
					t.Errorf("%d snapshots completed, want 1", successes()-before)
				}
				c.clearFaults()
				a.checkData(true)
			})
		})
	}
}
