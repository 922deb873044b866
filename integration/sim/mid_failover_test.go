package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// Tests of faults during a failover. resume_test.go covers crashes of the failover leader.

// The network delays a command from the failover leader, which then freezes. Another sentinel completes
// the failover, a second failover follows, and only then is the command released. It has no effect,
// because assigning a role to a server also kills the connections that could carry stale commands.
func TestLateCommands(t *testing.T) {
	for _, w := range failoverVariants() {
		t.Run(w.name, func(t *testing.T) {
			for _, p := range w.recordFaultPoints(t) {
				command, _, _ := strings.Cut(p.name, " to ")
				if p.after || p.nth > 1 || !slices.Contains([]string{"MULTI", "FAILOVER", "CLIENT PAUSE", "CLIENT UNPAUSE"}, command) {
					continue // delaying MULTI also delays the rest of its transaction
				}
				t.Run(p.String(), func(t *testing.T) {
					withCluster(t, 1, func(c *cluster) { w.delayCommand(c, p) })
				})
			}
		})
	}
}

func (w failoverVariant) delayCommand(c *cluster, p faultPoint) {
	leader := c.leader()
	injector := c.injectAt(p, func(failoverLeader *sentinelNode) {
		for _, n := range c.nodes {
			c.net.CutOneWay(failoverLeader.host().IP(), n.host.IP())
		}
	})
	w.trigger(c)
	var frozen *sentinelNode
	select {
	case frozen = <-injector.triggered:
	case <-time.After(5 * time.Second):
		w.missed(c, p)
		return
	}
	time.Sleep(time.Millisecond) // let the command enter the network
	frozen.host().Freeze()
	others := slices.DeleteFunc(slices.Clone(c.sentinels), func(s *sentinelNode) bool { return s == frozen })
	c.await(maxElectionTime+maxResumeTime, "end of the failover", c.failoverDone(others...))
	for _, n := range c.nodes {
		if leader != frozen {
			c.net.Heal(leader.host().IP(), n.host.IP())
		}
		c.startProcess(n.name, "")
	}
	c.await(5*time.Second, "agreement", func() string { return c.checkRoles(others) })
	first := c.currentMaster()
	w.request(c, others[0])
	c.await(5*time.Second, "second switch", c.switchedFrom(first, others...))
	c.await(5*time.Second, "second agreement", func() string { return c.checkRoles(others) })
	master := c.currentMaster()

	for _, n := range c.nodes {
		c.net.Heal(frozen.host().IP(), n.host.IP())
	}
	frozen.host().Thaw()
	injector.end()
	for range 150 {
		time.Sleep(20 * time.Millisecond)
		if reason := c.checkRoles(others); reason != "" {
			c.t.Fatalf("after the late command: %s", reason)
		}
	}
	if now := c.currentMaster(); now != master {
		c.t.Errorf("after the late command %s is the master, not %s", now, master)
	}
}

// checkRoles returns "" if the given sentinels agree on a writable master and the other servers
// replicate from it. Otherwise it describes the mismatch.
func (c *cluster) checkRoles(sentinels []*sentinelNode) string {
	if reason := c.switchedFrom("", sentinels...)(); reason != "" {
		return reason
	}
	master := c.currentMaster()
	for _, n := range c.nodes {
		want := "slave of " + master + " connected"
		if n.addr() == master {
			want = "master"
		}
		if got := c.role(n); got != want {
			return fmt.Sprintf("%s has role %q, want %q", n.name, got, want)
		}
	}
	v, err := c.client.do(context.Background(), master, "SET", "obeyed", "yes")
	if err != nil {
		return fmt.Sprintf("%s rejects writes: %v %v", master, v, err)
	}
	return ""
}

// A replica dies while being reconfigured for the new master. The failover completes without it, and
// the replica is reconfigured when it returns.
func TestReplicaLostDuringReconfiguration(t *testing.T) {
	for _, step := range []string{"+switch-master", "+slave-reconf-sent", "+slave-reconf-inprog"} {
		t.Run(step, func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				c.addLatency()
				time.Sleep(quietPeriod)
				event := c.events.expect(step)
				c.inject("kill n1")
				c.awaitEvent(step, 5*time.Second, event)
				faultAt := time.Now()
				for _, n := range c.nodes[1:] {
					if n.addr() != c.currentMaster() {
						n.kill()
					}
				}
				c.await(10*time.Second, "end of the failover", c.failoverDone(c.sentinels...))
				c.within(1500*time.Millisecond, "the failover ended", faultAt)
				c.clearFaults()
			})
		})
	}
}

// The new master dies right after its promotion. The remaining replica is promoted without extra delay,
// and no data is lost.
func TestSecondMasterLost(t *testing.T) {
	for _, step := range []string{"+promoted-slave", "+switch-master", "+slave-reconf-sent", "+failover-end"} {
		t.Run(step, func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				c.addLatency()
				time.Sleep(quietPeriod)
				event := c.events.expect(step)
				c.inject("kill n1")
				e := c.awaitEvent(step, 5*time.Second, event)
				next := c.node(c.currentMaster())
				if step == "+promoted-slave" {
					next = c.node(strings.Fields(e.text)[2])
				}
				faultAt := time.Now()
				next.kill()
				c.await(10*time.Second, "second switch", func() string {
					now := c.currentMaster()
					if now == next.addr() || now == c.nodes[0].addr() {
						return now + " is still reported as master"
					}
					return c.switchedFrom(next.addr(), c.sentinels...)()
				})
				c.within(2*time.Second, "the last replica is the master", faultAt)
				time.Sleep(quietPeriod)
				c.clearFaults()
			})
		})
	}
}

// The sentinels lose their majority at each failover step. The master does not change until the
// majority returns, and then the failover resumes automatically.
func TestQuorumLostAndRegained(t *testing.T) {
	lose := map[string]func(c *cluster, failoverLeader *sentinelNode){
		"the other sentinels die": func(c *cluster, failoverLeader *sentinelNode) {
			for _, s := range c.sentinels {
				if s != failoverLeader {
					s.kill()
				}
			}
		},
		"the failover leader and another sentinel die": func(c *cluster, failoverLeader *sentinelNode) {
			failoverLeader.kill()
			c.liveSentinels()[0].kill()
		},
		"all sentinels are partitioned": func(c *cluster, _ *sentinelNode) {
			c.inject("cut s1 s2")
			c.inject("cut s2 s3")
			c.inject("cut s1 s3")
		},
	}
	for _, step := range []string{"+odown", "+try-failover", "+selected-slave", "+promoted-slave", "+switch-master", "+slave-reconf-sent"} {
		for name, lose := range lose {
			runParallel(t, step+" "+name, func(t *testing.T) {
				withCluster(t, 1, func(c *cluster) {
					c.addLatency()
					time.Sleep(quietPeriod)
					event := c.events.expect(step)
					c.inject("kill n1")
					e := c.awaitEvent(step, 5*time.Second, event)
					lose(c, c.sentinel(e.from))
					time.Sleep(time.Second) // let in-flight entries commit
					before := c.currentMaster()
					time.Sleep(5 * time.Second)
					if now := c.currentMaster(); now != before {
						t.Errorf("without a quorum the master became %s", now)
					}
					restoredAt := time.Now()
					c.net.HealAll()
					for _, s := range c.sentinels {
						c.startProcess(s.name, "")
					}
					c.await(20*time.Second, "end of the failover", c.failoverDone(c.sentinels...))
					c.within(maxElectionTime+maxResumeTime, "the failover ended", restoredAt)
					c.clearFaults()
				})
			})
		}
	}
}

// A master that restarts empty is failed over before its replicas sync the empty dataset, provided that
// empty-master-guard is on or the master reports its missing RDB file.
func TestMasterRestartsEmpty(t *testing.T) {
	for _, guard := range []bool{true, false} {
		t.Run(fmt.Sprint("guard ", guard), func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				n, err := c.nodes[0], error(nil)
				if guard {
					_, err = c.client.do(context.Background(), c.sentinels[0].addr(), "SENTINEL", "SET", "m", "empty-master-guard", "yes")
				} else {
					_, err = c.client.do(context.Background(), n.addr(), "SAVE")
				}
				c.must(err)
				time.Sleep(12 * time.Second) // let the sentinels see keys in the master's INFO
				n.kill()
				c.must(os.Remove(filepath.Join(n.dir, "dump.rdb")))
				if guard {
					_ = os.Remove(filepath.Join(n.dir, "vedette-data"))
				}
				n.configure()
				conf, err := os.ReadFile(n.confPath())
				c.must(err)
				c.must(os.WriteFile(n.confPath(), append(conf, "repl-diskless-sync-delay 5\n"...), 0o644))
				time.Sleep(300 * time.Millisecond)
				n.start("")
				c.await(5*time.Second, "switch", c.switchedFrom(n.addr(), c.sentinels...))
				records, err := c.records(c.sentinels[0])
				c.must(err)
				if got := records[0]["trouble"].Text(); got != "empty" {
					t.Errorf("recorded fault is %q, want empty", got)
				}
			})
		})
	}
}

// A planned failover is rolled back if its target does not catch up in time. The old master resumes
// accepting writes, and the history records the abort.
func TestPlannedFailoverRolledBack(t *testing.T) {
	for _, w := range []failoverVariant{{name: "handover", manual: true}, {name: "paused", manual: true, pauses: true}} {
		t.Run(w.name, func(t *testing.T) {
			withCluster(t, 1, func(c *cluster) {
				time.Sleep(quietPeriod)
				s, target := c.leader(), c.nodes[1]
				if w.pauses {
					_, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "SET", "m", "rename-command", "FAILOVER", "NONE")
					c.must(err)
				}
				c.inject("cut n1 n2")
				cut := time.Now()
				c.await(time.Second, "write", func() string {
					if !c.writer.ackedSince(cut) {
						return "no write since the target was partitioned"
					}
					return ""
				})
				asked := time.Now()
				_, err := c.client.doWithin(context.Background(), 3*time.Second, s.addr(),
					"SENTINEL", "FAILOVER", "m", "TO", target.host.IP(), 6379, "TIMEOUT", 500)
				c.must(err)
				c.await(5*time.Second, "end", func() string {
					records, err := c.records(s)
					if err != nil || len(records) == 0 || !strings.HasPrefix(records[0]["outcome"].Text(), "aborted") {
						return fmt.Sprint("not rolled back yet: ", records, err)
					}
					return ""
				})
				c.within(time.Second, "the failover was rolled back", asked)
				restoredAt := time.Now()
				c.await(time.Second, "write", func() string {
					if !c.writer.ackedSince(restoredAt) {
						return "no write acknowledged since the rollback"
					}
					return ""
				})
				if now := c.currentMaster(); now != c.nodes[0].addr() {
					t.Errorf("%s is the master", now)
				}
				c.clearFaults()
			})
		})
	}
}

// The Raft leader is partitioned from all data servers but not from the other sentinels. Those fail
// over, Raft leadership moves, and the new leader demotes the old master when it returns.
func TestLeaderPartitionedFromDataServers(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		leader := c.leader()
		for _, n := range c.nodes {
			c.inject("cut " + leader.name + " " + n.name)
		}
		killed := time.Now()
		c.inject("kill n1")
		c.await(5*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.within(1500*time.Millisecond, "all sentinels report a new master", killed)
		c.await(5*time.Second, "another leader", func() string {
			if c.leader() == leader {
				return leader.name + " is still the Raft leader"
			}
			return c.checkRaftLeader()
		})
		restoredAt := time.Now()
		c.inject("start n1 anew")
		c.awaitDemotion(c.nodes[0], time.Second, restoredAt)
		c.clearFaults()
	})
}
