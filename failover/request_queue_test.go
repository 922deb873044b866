package failover

import (
	"strings"
	"testing"
	"time"
)

// requestScenario drives the deployment of requestSetup step by step.
type requestScenario struct {
	*simulation
	t *testing.T
}

func newRequestScenario(t *testing.T, settings ...string) requestScenario {
	s := requestScenario{newSimulation(0), t}
	s.do(append(strings.Split(strings.TrimSpace(requestSetup), "\n"), settings...)...)
	s.deploy()
	s.runFor(3 * time.Second)
	return s
}

func (s requestScenario) do(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		if err := s.line(line, new(time.Duration)); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s requestScenario) runFor(d time.Duration) { s.runUntil(s.now.Sub(s.start) + d) }

func (s requestScenario) await(sentinel string, holds func(*watch) bool) {
	s.t.Helper()
	for limit := s.now.Add(time.Minute); !holds(s.sentinel(sentinel).m.watch("m")); s.runFor(100 * time.Microsecond) {
		if s.now.After(limit) {
			s.t.Fatalf("timed out:\n%s", strings.Join(s.out, "\n"))
		}
	}
}

// wantRejected checks the only reply, and the number of failovers.
func (s requestScenario) wantRejected(code string, failovers int) {
	s.t.Helper()
	s.runFor(40 * time.Second)
	replies, switches := grepLines(s.out, " answer "), grepLines(s.out, "s1 publish +switch-master")
	if len(replies) != 1 || !strings.Contains(replies[0], code) || len(switches) != failovers {
		s.t.Errorf("replies %q and failovers %q, want %s and %d", replies, switches, code, failovers)
	}
}

func TestQueuedRequestSparesTheNewMaster(t *testing.T) {
	for name, catchUp := range map[string]func(requestScenario, *simSentinel){
		"entries": requestScenario.catchUp,
		"entries without a Raft leader": func(s requestScenario, follower *simSentinel) {
			leaderless := s.quorum()
			leaderless.Leader = ""
			s.step(follower, leaderless)
			s.catchUp(follower)
			s.step(follower, s.quorum())
		},
		"snapshot": func(s requestScenario, follower *simSentinel) {
			follower.applied = len(s.log)
			s.step(follower, Restored{At: s.now, State: s.agreed.Clone()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newRequestScenario(t)
			s.do("kill 10.0.0.1:6379")
			s.await("s2", (*watch).attemptUndecided)
			s.do("failover s2")
			follower := s.sentinel("s2")
			applied := follower.applied
			follower.applied = 1 << 30 // it receives no entries
			s.runFor(1200 * time.Millisecond)
			follower.applied = applied
			catchUp(s, follower)
			s.wantRejected("INPROG", 1)
		})
	}
}

// The sentinel with the request cannot reach the master, so it would not pause its writes.
func TestQueuedRequestSparesAMasterThatReturned(t *testing.T) {
	s := newRequestScenario(t)
	s.do("freeze 10.0.0.1:6379", "cut s2 10.0.0.1:6379")
	s.await("s1", func(w *watch) bool { return w.ODown })
	s.do("thaw 10.0.0.1:6379")
	s.await("s2", (*watch).attemptUndecided)
	s.do("failover s2")
	s.wantRejected("INPROG", 0)
}

func TestQueuedRequestExpiresDuringAStall(t *testing.T) {
	s := newRequestScenario(t, "set exclude-zones b")
	s.do("kill 10.0.0.1:6379")
	s.await("s2", func(w *watch) bool { return w.Agreed.Failed == 3 && w.attemptUndecided() }) // the next follows the stall
	s.do("failover s2 zone=b accept", "freeze s2")
	s.runFor(4200 * time.Millisecond)
	follower := s.sentinel("s2")
	follower.frozen = false
	s.catchUp(follower)
	s.thawSentinel(follower)
	s.wantRejected("NOQUORUM", 0)
}

func TestQueuedRequestGivesUpOnAnUndecidedAttempt(t *testing.T) {
	s := newRequestScenario(t, "set exclude-zones b")
	s.do("kill 10.0.0.1:6379")
	s.await("s2", (*watch).attemptUndecided)
	s.sentinel("s2").applied = 1 << 30 // it receives no entries
	s.do("failover s2 zone=b")
	s.wantRejected("INPROG", 0)
}

func TestAbortedRequestsDoNotLengthenTheBackoff(t *testing.T) {
	for _, masterChanges := range []bool{false, true} {
		s := newRequestScenario(t)
		s.do("node 10.0.0.2:6379 lag=100000", "node 10.0.0.3:6379 lag=100000")
		for range 4 {
			s.runFor(time.Second)
			s.do("failover s1 coordinated timeout=100ms")
		}
		s.await("s1", func(w *watch) bool { return w.Agreed.Failed == 4 })
		s.do("kill 10.0.0.1:6379")
		if masterChanges {
			s.await("s1", func(w *watch) bool { return w.Agreed.Failed == 0 && w.Claim() == nil })
		}
		s.do("kill 10.0.0.2:6379", "node 10.0.0.3:6379 priority=0")
		leader := s.sentinel("s1").m.watch("m")
		for _, want := range []time.Duration{time.Second, 2 * time.Second} {
			before := leader.Agreed.Failed
			s.await("s1", func(w *watch) bool { return w.Agreed.Failed > before })
			if got := leader.seq.BackoffEnd().Sub(leader.seq.LastEnded()); got != want {
				t.Errorf("master changes: %t: backoff = %v, want %v", masterChanges, got, want)
			}
		}
	}
}
