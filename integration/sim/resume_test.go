package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// failoverVariant describes how a failover is triggered and run.
type failoverVariant struct {
	name       string
	manual     bool
	byFollower bool // the failover leader is a Raft follower
	pauses     bool // the old master is paused with CLIENT PAUSE instead of handing over with FAILOVER
	noLoss     bool // no-loss mode is on
}

func failoverVariants() []failoverVariant {
	return []failoverVariant{
		{name: "automatic"},
		{name: "automatic by a follower", byFollower: true},
		{name: "handover", manual: true},
		{name: "handover by a follower", manual: true, byFollower: true},
		{name: "paused", manual: true, pauses: true},
	}
}

// interruption is a sentinel crash during a failover.
type interruption struct {
	name      string
	leader    bool // kill the Raft leader instead of the failover leader
	restart   bool // restart the victim after restartTime
	allPoints bool // also test fault points that change no state
}

func (w failoverVariant) interruptions() []interruption {
	m := []interruption{{name: "the failover leader dies", allPoints: true}, {name: "the failover leader restarts", restart: true}}
	if w.byFollower {
		m = append(m, interruption{name: "the Raft leader dies", leader: true})
	}
	return m
}

// A first run records every Raft entry and command that the failover leader sends. Further runs kill
// the failover leader or the Raft leader just before or after each of them. Once a Raft leader exists,
// the failover must complete promptly, with the same target, no data loss and no leftover state.
// Below the tier ci, only every fourth point is tested.
func TestResume(t *testing.T) {
	everyPoint := tier.Includes(t, tier.CI)
	for _, w := range failoverVariants() {
		t.Run(w.name, func(t *testing.T) {
			all, seen := w.recordFaultPoints(t), 0
			for _, m := range w.interruptions() {
				t.Run(m.name, func(t *testing.T) {
					for _, p := range all {
						if !p.changesState() && (p.after || !m.allPoints) {
							continue
						}
						seen++
						if !everyPoint && seen%4 != 0 {
							continue
						}
						t.Run(p.String(), func(t *testing.T) {
							withCluster(t, 1, func(c *cluster) { w.runInterrupted(c, m, p) })
						})
					}
				})
			}
		})
	}
}

// In no-loss mode, too, a failover completes if its leader dies at any step.
func TestResumeInNoLossMode(t *testing.T) {
	for _, w := range []failoverVariant{{name: "automatic", noLoss: true}, {name: "manual", manual: true, noLoss: true}} {
		t.Run(w.name, func(t *testing.T) {
			for _, p := range w.recordFaultPoints(t) {
				if p.changesState() {
					t.Run(p.String(), func(t *testing.T) {
						withCluster(t, 1, func(c *cluster) { w.runInterrupted(c, interruption{name: "the failover leader dies"}, p) })
					})
				}
			}
		})
	}
}

// prepare enables no-loss mode if the variant requires it.
func (w failoverVariant) prepare(c *cluster) {
	if !w.noLoss {
		return
	}
	c.t.Helper()
	_, err := c.client.doWithin(context.Background(), 5*time.Second, c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
	c.must(err)
	c.settleWithin(5 * time.Second)
}

// recordFaultPoints runs an undisturbed failover and returns its fault points.
func (w failoverVariant) recordFaultPoints(t *testing.T) (all []faultPoint) {
	withCluster(t, 1, func(c *cluster) {
		w.prepare(c)
		injector := c.injectAt(faultPoint{}, nil)
		w.trigger(c)
		c.await(10*time.Second, "end of the failover", c.failoverDone(c.sentinels...))
		all = injector.end()
		c.clearFaults()
	})
	return all
}

// trigger starts the failover.
func (w failoverVariant) trigger(c *cluster) {
	leader := c.leader()
	by := leader
	if w.byFollower {
		by = c.sentinels[(slices.Index(c.sentinels, leader)+1)%len(c.sentinels)]
	}
	switch {
	case w.manual:
		w.request(c, by)
	case w.byFollower:
		for _, n := range c.nodes {
			c.inject("cut " + leader.name + " " + n.name)
		}
		c.inject("kill n1")
	default:
		c.inject("kill n1")
	}
}

// request sends SENTINEL FAILOVER, retrying until the sentinel sees that the replicas are in sync.
func (w failoverVariant) request(c *cluster, s *sentinelNode) {
	c.t.Helper()
	if w.pauses {
		_, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "SET", "m", "rename-command", "FAILOVER", "NONE")
		c.must(err)
	}
	c.await(5*time.Second, "failover", func() string {
		_, err := c.client.doWithin(context.Background(), 3*time.Second, s.addr(), "SENTINEL", "FAILOVER", "m")
		if err != nil && strings.HasPrefix(err.Error(), "NOGOODSLAVE") {
			return err.Error()
		}
		return "" // accepted, or the sentinel is dead by now
	})
}

const (
	// maxElectionTime bounds a Raft election. Followers detect a lost leader within 750 ms, and the
	// vote may split.
	maxElectionTime = 2 * time.Second
	// maxResumeTime bounds the rest of a failover once there is a Raft leader.
	maxResumeTime = 2 * time.Second
	// restartTime is the downtime of an automatically restarted sentinel.
	restartTime = 100 * time.Millisecond
)

// runInterrupted runs a failover, injects the sentinel crash m at point p, and checks that the failover
// completes.
func (w failoverVariant) runInterrupted(c *cluster, m interruption, p faultPoint) {
	w.prepare(c)
	victim := c.leader()
	injector := c.injectAt(p, func(failoverLeader *sentinelNode) {
		if !m.leader {
			victim = failoverLeader
		}
		victim.crashNow()
	})
	w.trigger(c)
	var failoverLeader *sentinelNode
	select {
	case failoverLeader = <-injector.triggered:
	case <-time.After(5 * time.Second):
		w.missed(c, p)
		return
	}
	faultAt := time.Now()
	victim.kill()
	if m.restart {
		time.Sleep(restartTime)
		victim.start()
	}
	c.await(maxElectionTime, "leader", c.checkRaftLeader)
	electedAt := time.Now()
	if w.manual && !m.leader && p == (faultPoint{"claim", 1, false}) {
		time.Sleep(maxResumeTime) // the request never reached another sentinel
		if c.currentMaster() != injector.old && !m.restart {
			c.t.Error("failover happened although its claim was never sent")
		}
	} else if !w.manual || m.leader || p != (faultPoint{"claim", 1, true}) || c.keepsClaim() {
		c.await(maxResumeTime, "end of the failover", c.failoverDone(c.liveSentinels()...))
		c.t.Logf("Raft leader elected %v after the fault; failover ended %v later", electedAt.Sub(faultAt), time.Since(electedAt))
		w.checkRecord(c, injector, p, failoverLeader == victim)
	}
	ended := time.Now()
	c.await(time.Second, "write", func() string {
		if !c.writer.ackedSince(ended) {
			return "no write acknowledged since the failover ended"
		}
		return ""
	})
	injector.end()
	c.clearFaults()
}

// keepsClaim reports whether the new Raft leader has a claim that was sent to only one follower. Such an
// entry is not committed: the other follower wins if its vote request arrives first, and the manual request
// is then lost, as its client's error says.
func (c *cluster) keepsClaim() bool {
	time.Sleep(100 * time.Millisecond) // for the leader to commit its log
	v, err := c.client.do(context.Background(), c.leader().addr(), "SENTINEL", "MASTER", "m")
	c.must(err)
	flags, _ := v.Lookup("flags")
	epoch, _ := v.Lookup("config-epoch")
	return strings.Contains(flags.Text(), "failover_in_progress") || epoch.Text() != "0"
}

// missed ends a run that never reached p. That is acceptable for incidental commands, whose timing
// varies, and for a repeated entry, which may be batched with the next one.
func (w failoverVariant) missed(c *cluster, p faultPoint) {
	c.t.Helper()
	if p.changesState() && p.nth == 1 {
		c.t.Error("the fault point was never reached")
	}
	c.clearFaults()
}

// checkRecord verifies the history record of a failover that was interrupted at p.
func (w failoverVariant) checkRecord(c *cluster, injector *faultInjector, p faultPoint, failoverLeaderDied bool) {
	c.t.Helper()
	records, err := c.records(c.liveSentinels()[0])
	c.must(err)
	records = slices.DeleteFunc(records, func(r map[string]resp.Value) bool {
		return r["kind"].Text() == "refused" // the replicas were not in sync yet
	})
	if len(records) != 1 {
		c.t.Fatalf("got %d history records, want 1", len(records))
	}
	r := records[0]
	text := func(name string) string { return r[name].Text() }
	kind := "automatic"
	if w.manual {
		kind = "manual"
	}
	if text("kind") != kind || text("old") != injector.old || text("new") != c.currentMaster() {
		c.t.Errorf("the record is of a %s failover from %s to %s, now the master is %s",
			text("kind"), text("old"), text("new"), c.currentMaster())
	}
	steps, takeovers, resumed := c.stepsOf(r)
	if want := []string{"claimed", "selected " + text("new"), "switched " + text("new"), "done"}; !slices.Equal(steps, want) {
		c.t.Errorf("the record has steps %q, want %q", steps, want)
	}
	if fmt.Sprint(takeovers) != text("takeovers") {
		c.t.Errorf("%s takeovers, %d of them in the steps", text("takeovers"), takeovers)
	}
	if !failoverLeaderDied {
		return
	}
	selectionLost := p == faultPoint{"select", 1, false} // the selection was never replicated
	if injector.target != "" && injector.target != text("new") && !selectionLost {
		c.t.Errorf("the dead failover leader had selected %s, but %s was promoted", injector.target, text("new"))
	}
	if p.name != "claim" && p.name != "end" && takeovers+resumed == 0 {
		c.t.Error("the record does not say that the failover was resumed")
	}
}

// stepsOf returns the steps of a history record. Takeovers and resumptions are counted instead of
// listed.
func (c *cluster) stepsOf(r map[string]resp.Value) (steps []string, takeovers, resumed int) {
	last := int64(0)
	for _, step := range r["steps"].Array {
		f := fieldsOf(step)
		what := f["what"].Text()
		if at, _ := f["at"].Int64(); at < last {
			c.t.Errorf("step %q is out of time order", what)
		} else {
			last = at
		}
		switch what {
		case "taken over":
			takeovers++
		case "resumed":
			resumed++
		case "old master back": // may occur before or after the failover ends
		default:
			steps = append(steps, strings.TrimSpace(what+" "+f["detail"].Text()))
		}
	}
	return steps, takeovers, resumed
}

// checkRaftLeader returns "" if a live sentinel is the Raft leader, or else the problem.
func (c *cluster) checkRaftLeader() string {
	for _, s := range c.liveSentinels() {
		v, err := c.client.do(context.Background(), s.addr(), "INFO", "raft")
		if err == nil && strings.Contains(v.Text(), "raft_leading:1") {
			return ""
		}
	}
	return "no Raft leader"
}

// failoverDone returns an await condition: all given sentinels record the latest failover as done.
func (c *cluster) failoverDone(sentinels ...*sentinelNode) func() string {
	return func() string {
		for _, s := range sentinels {
			records, err := c.records(s)
			if err != nil {
				return fmt.Sprintf("%s: %v", s.name, err)
			}
			if len(records) == 0 {
				return s.name + " has no record"
			}
			if got := records[0]["outcome"].Text(); got != "done" {
				return fmt.Sprintf("%s reports outcome %q", s.name, got)
			}
		}
		return ""
	}
}

// records returns s's SENTINEL HISTORY, newest first.
func (c *cluster) records(s *sentinelNode) (records []map[string]resp.Value, err error) {
	v, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "HISTORY", "m")
	for _, r := range v.Array {
		records = append(records, fieldsOf(r))
	}
	return records, err
}

// fieldsOf converts a flat RESP2 field-value array to a map.
func fieldsOf(v resp.Value) map[string]resp.Value {
	m := map[string]resp.Value{}
	for i := 0; i+1 < len(v.Array); i += 2 {
		m[v.Array[i].Text()] = v.Array[i+1]
	}
	return m
}
