package sentinel

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A killed master is replaced within down-after plus 300 ms, and each sentinel publishes +switch-master
// once. The other replica, and the old master after its restart, replicate from the new master.
func TestKilledMasterIsReplaced(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(5 * time.Second)
		w.set.nodes[0].kill()
		if d := w.await(5*time.Second, "switch", func() bool { return w.agree("10.0.1.1") }); d > testDownAfter+300*time.Millisecond {
			t.Errorf("sentinels took %v to agree on a new master", d)
		}
		w.await(time.Second, "one master", func() bool { return len(w.set.masters()) == 1 })
		now := w.set.masters()[0]
		w.await(5*time.Second, "+failover-end", func() bool { return w.count("+failover-end master") == 1 })
		for i, node := range w.set.nodes {
			if i > 0 && node.ip != now && w.set.masterOf(i) != now {
				t.Errorf("the other replica replicates from %q, want %q", w.set.masterOf(i), now)
			}
		}
		if n := w.count("+switch-master m 10.0.1.1 6379 " + now + " 6379"); n != 3 {
			t.Errorf("%d +switch-master, want 3\n%s", n, strings.Join(w.events(), "\n"))
		}
		for _, x := range w.sentinels {
			if m := x.master(); m["flags"] != "master" || m["config-epoch"] != "1" {
				t.Errorf("s%d: flags %q config-epoch %q", x.n, m["flags"], m["config-epoch"])
			}
		}
		w.set.nodes[0].start(t)
		if d := w.await(5*time.Second, "return", func() bool { return w.set.masterOf(0) == now }); d > 500*time.Millisecond {
			t.Errorf("demoting the old master took %v", d)
		}
	})
}

// A frozen master, whose connections stay open, is replaced as well.
func TestFrozenMasterIsReplaced(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(5 * time.Second)
		w.set.nodes[0].host.Freeze()
		if d := w.await(5*time.Second, "switch", func() bool { return w.agree("10.0.1.1") }); d > 1400*time.Millisecond {
			t.Errorf("sentinels took %v to agree on a new master", d)
		}
		time.Sleep(3 * time.Second)
		w.set.nodes[0].host.Thaw()
		w.await(2*time.Second, "demotion of the old master", func() bool { return w.set.masterOf(0) != "" })
		if m := w.set.masters(); len(m) != 1 {
			t.Errorf("masters: %v", m)
		}
	})
}

// If the failover leader crashes right after its election, another sentinel resumes the failover.
func TestFailoverLeaderCrash(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(5 * time.Second)
		w.set.nodes[0].kill()
		w.await(3*time.Second, "claim", func() bool { return w.count("+elected-leader") > 0 })
		for _, e := range w.events() {
			if strings.Contains(e, "+elected-leader") {
				w.sentinels[atoi(e[1:2])].kill()
			}
		}
		if d := w.await(10*time.Second, "switch", func() bool { return w.agree("10.0.1.1") }); d > 2500*time.Millisecond {
			t.Errorf("master switched %v after the failover leader crashed", d)
		}
		w.await(time.Second, "one master", func() bool { return len(w.set.masters()) == 1 })
	})
}

// One sentinel partitioned from the master reports SDOWN, but causes neither ODOWN nor SDOWN on its
// peers.
func TestOneSentinelPartitionedFromMaster(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(5 * time.Second)
		w.net.Cut(w.sentinels[0].host.IP(), "10.0.1.1")
		w.await(5*time.Second, "+sdown", func() bool { return w.count("s0 +sdown master") == 1 })
		time.Sleep(20 * time.Second)
		w.net.HealAll()
		w.await(5*time.Second, "-sdown", func() bool { return w.count("s0 -sdown master") == 1 })
		if n := w.count("+odown") + w.count("+switch-master") + w.count("s1 +sdown") + w.count("s2 +sdown"); n > 0 {
			t.Errorf("events:\n%s", strings.Join(w.events(), "\n"))
		}
	})
}

// After all sentinels crash and restart, they report the new master and do not publish +switch-master
// again.
func TestStateSurvivesRestart(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		w.set.nodes[0].kill()
		w.await(5*time.Second, "switch", func() bool { return w.agree("10.0.1.1") })
		w.await(5*time.Second, "+failover-end", func() bool { return w.count("+failover-end master") == 1 })
		// Give the sentinels time to save their local copy of the state. After a restart they serve
		// that copy until a Raft leader is elected.
		time.Sleep(time.Second)
		now := w.sentinels[0].master()["ip"]
		for _, x := range w.sentinels {
			x.kill()
		}
		w.log = nil
		for _, x := range w.sentinels {
			x.start()
		}
		w.await(5*time.Second, "leader", func() bool { return w.sentinels[0].s.quorum.Status().Leader != "" })
		for _, x := range w.sentinels {
			if m := x.master(); m["ip"] != now || m["num-other-sentinels"] != "2" {
				t.Errorf("s%d reports master %v and %v peers, want %s", x.n, m["ip"], m["num-other-sentinels"], now)
			}
		}
		if n := w.count("+switch-master"); n > 0 {
			t.Errorf("an old failover was announced again\n%s", strings.Join(w.events(), "\n"))
		}
	})
}

// Configuration commands sent to any sentinel are replicated to all.
func TestSettingsApplyEverywhere(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		steps := []struct{ cmd, want string }{
			{"SENTINEL SET m down-after-milliseconds 2000 parallel-syncs 3", `+"OK"`},
			{"SENTINEL MONITOR other 10.0.1.9 6379 2", `+"OK"`},
			{"SENTINEL MONITOR other 10.0.1.9 6379 2", `+"OK"`},
			{"SENTINEL CKQUORUM m", `+"OK 3 usable Sentinels. Quorum and failover authorization can be reached"`},
		}
		for i, s := range steps {
			got, err := w.sentinels[i%3].do(s.cmd)
			if err != nil || got != s.want {
				t.Errorf("%s: %s, %v", s.cmd, got, err)
			}
		}
		time.Sleep(50 * time.Millisecond)
		for _, x := range w.sentinels {
			if m := x.master(); m["down-after-milliseconds"] != "2000" || m["parallel-syncs"] != "3" {
				t.Errorf("s%d: %v", x.n, m)
			}
			if got, err := x.do("ROLE"); got != `[$"sentinel" [$"m" $"other"]]` {
				t.Errorf("s%d: ROLE %s, %v", x.n, got, err)
			}
		}
	})
}

// A healthy Raft leader that reaches fewer data nodes than its peers transfers leadership, exactly
// once.
func TestPoorlyConnectedLeaderStepsDown(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		lead := func() (leader string) {
			for _, x := range w.sentinels {
				st := x.s.quorum.Status()
				if leader != "" && st.Leader != leader {
					return ""
				}
				leader = st.Leader
			}
			return leader
		}
		w.await(5*time.Second, "leader", func() bool { return lead() != "" })
		first := lead()
		i := slices.IndexFunc(w.sentinels, func(x *testSentinel) bool { return x.s.id == first })
		w.net.Cut(w.sentinels[i].host.IP(), w.set.nodes[2].ip)
		w.await(10*time.Second, "another leader", func() bool { return lead() != "" && lead() != first })
		term := w.sentinels[i].s.quorum.Status().Term
		time.Sleep(time.Minute)
		w.net.HealAll()
		time.Sleep(time.Minute)
		if now := w.sentinels[i].s.quorum.Status().Term; now != term {
			t.Errorf("Raft term changed again, from %d to %d", term, now)
		}
		if n := w.count("+odown") + w.count("+switch-master"); n > 0 {
			t.Errorf("events:\n%s", strings.Join(w.events(), "\n"))
		}
	})
}

// An acknowledged change is visible to the client's next command, on leader and followers, even when
// the event loop is busy.
func TestReadYourWrites(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		ctx, cancel := context.WithCancel(context.Background())
		var busy sync.WaitGroup
		for _, x := range w.sentinels {
			busy.Go(func() {
				for x.s.do(ctx, func(*loop) { time.Sleep(5 * time.Millisecond) }) == nil {
				}
			})
		}
		defer busy.Wait()
		defer cancel()
		for i := range 60 {
			c := w.dial(w.sentinels[i%3])
			name := fmt.Sprintf("n%d", i)
			c.roundTrip("SENTINEL MONITOR "+name+" 10.0.1.9 6379 2\r\n", "+OK\r\n")
			c.roundTrip("SENTINEL SET "+name+" quorum 3\r\n", "+OK\r\n")
			c.roundTrip("SENTINEL REMOVE "+name+"\r\n", "+OK\r\n")
			c.roundTrip("SENTINEL SET "+name+" quorum 3\r\n", "-ERR No such master with that name\r\n")
		}
	})
}

// A restarted sentinel catches up to exactly the committed state, even for proposals that followers
// forwarded over connections whose buffers have since been reused.
func TestLateSentinelCatchesUp(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		w.sentinels[2].kill()
		time.Sleep(2 * time.Second) // wait for a leader election
		for i := range 20 {
			cmd := fmt.Sprintf("SENTINEL SET m parallel-syncs %d", i+1)
			if got, err := w.sentinels[i%2].do(cmd); err != nil || got != `+"OK"` {
				t.Fatalf("%s: %s, %v", cmd, got, err)
			}
		}
		w.sentinels[2].start()
		w.await(10*time.Second, "the same state", func() bool { return w.sentinels[2].snapshot() == w.sentinels[0].snapshot() })
	})
}

// A cluster member that restarts while partitioned from its peers must not adopt a new master from INFO
// or hello messages. It waits for the Raft log.
func TestPartitionedMemberKeepsMaster(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		isolated := w.sentinels[2]
		isolated.kill()
		w.set.nodes[0].kill()
		w.await(5*time.Second, "+failover-end", func() bool { return w.count("+failover-end master") == 1 })
		w.set.nodes[0].start(t)
		w.await(5*time.Second, "return", func() bool { return w.set.masterOf(0) != "" })
		for _, x := range w.sentinels[:2] {
			w.net.Cut(x.host.IP(), isolated.host.IP())
		}
		isolated.start()
		time.Sleep(10 * time.Second)
		if m := isolated.master(); m["ip"] != "10.0.1.1" || m["config-epoch"] != "0" {
			t.Errorf("partitioned sentinel reports %s in config-epoch %s", m["ip"], m["config-epoch"])
		}
		w.net.HealAll()
		w.await(5*time.Second, "agreement", func() bool { return w.agree("10.0.1.1") })
	})
}

// A pending SENTINEL FAILOVER does not delay shutdown.
func TestShutdownDuringFailoverRequest(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, x := range w.sentinels[1:] {
			w.net.Cut(w.sentinels[0].host.IP(), x.host.IP())
		}
		var asked sync.WaitGroup
		asked.Go(func() { _, _ = w.sentinels[0].do("SENTINEL FAILOVER m") })
		time.Sleep(100 * time.Millisecond)
		start := time.Now()
		w.sentinels[0].kill()
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("stopping took %v", took)
		}
		asked.Wait()
	})
}
