package sentinel

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

var shardCount = flag.Int("shards", 100, "number of shards in TestManyShardsDie; a tenth of the masters are killed")

// Supervision of a Redis Cluster starts only if every master accepts CLUSTER OBEY. Otherwise native
// elections remain active, and SENTINEL WHY names the blocking master.
func TestSupervisionRequiresAllMasters(t *testing.T) {
	withShards(t, 3, func(w *testEnv, c *fakeCluster) {
		expect := func(x *testSentinel, cmd, want string) {
			t.Helper()
			if got, err := x.do(cmd); !strings.Contains(fmt.Sprint(got, err), want) {
				t.Errorf("%s: %s %v, want %s", cmd, got, err, want)
			}
		}
		released := func() bool { return c.all(func(n *fakeNode) bool { return n.supervision.log == "" }) }
		expect(w.sentinels[0], "SENTINEL SET orders down-after-milliseconds 3000", "OK")
		expect(w.sentinels[0], "SENTINEL SET orders colour red", "Unknown option")
		expect(w.sentinels[0], "SENTINEL SET others quorum 2", "No such master")
		w.await(time.Second, "the same setting for all shards", func() bool {
			set := 0
			for _, x := range w.sentinels {
				x.eachShard(func(m *failover.Master) { set += int(m.Settings.DownAfter / (3 * time.Second)) })
			}
			return set == 9
		})
		for _, step := range [][2]string{{"PAUSE", "-1"}, {"RESUME", ""}} {
			cmd, want := step[0], step[1]
			expect(w.sentinels[1], "SENTINEL "+cmd+" others", "No such master")
			expect(w.sentinels[1], "SENTINEL "+cmd+" orders", "OK")
			for i := range 3 {
				if got := w.sentinels[1].masterNamed(failover.ShardName("orders", i+1))["failover-paused-for"]; got != want {
					t.Errorf("%s of the cluster: shard %d is paused for %q, want %q", cmd, i+1, got, want)
				}
			}
		}
		expect(w.sentinels[1], "SENTINEL REMOVE orders", "OK")
		w.await(10*time.Second, "release of all nodes", released)

		frozen := c.sets[2].nodes[0]
		frozen.host.Freeze()
		expect(w.sentinels[0], "SENTINEL MONITOR orders "+c.sets[0].nodes[0].ip+" 6379 2", "OK")
		for range 20 {
			time.Sleep(time.Second)
			if w.sentinels[0].masterNamed("orders/1")["ip"] != "" {
				t.Fatal("the cluster is supervised although a master has not accepted CLUSTER OBEY")
			}
		}
		w.await(10*time.Second, "release of all nodes", func() bool { frozen.host.Thaw(); defer frozen.host.Freeze(); return released() })
		reason := ""
		// Ask every sentinel, because only the Raft leader knows why supervision failed.
		for _, x := range w.sentinels {
			got, err := x.do("SENTINEL WHY orders")
			reason += fmt.Sprint(got, err)
		}
		if want := frozen.ip + ":6379 does not respond"; !strings.Contains(reason, want) {
			t.Errorf("WHY does not say that %s: %s", want, reason)
		}
		frozen.host.Thaw()
		c.awaitSupervised(w)
		if got, err := w.sentinels[0].do("SENTINEL WHY orders"); err != nil || !strings.Contains(got, " of the 3 shards of orders are healthy.") {
			t.Errorf("SENTINEL WHY orders = %s %v", got, err)
		}
	})
}

// Each master that accepts CLUSTER OBEY resets promiseTimeout, so slow but steady progress succeeds.
func TestSupervisionWaitsForSlowMasters(t *testing.T) {
	withShards(t, 3, func(w *testEnv, c *fakeCluster) {
		do := func(cmd string) {
			t.Helper()
			if _, err := w.sentinels[0].do(cmd); err != nil {
				t.Errorf("%s: %v", cmd, err)
			}
		}
		first := c.sets[0].nodes[0]
		change := first.supervision.change
		do("SENTINEL REMOVE orders")
		w.await(10*time.Second, "release of all nodes", func() bool { return c.all(func(n *fakeNode) bool { return n.supervision.log == "" }) })
		for i, set := range c.sets {
			set.nodes[0].loadFor(time.Duration(i) * promiseTimeout * 4 / 5)
		}
		do("SENTINEL MONITOR orders " + first.ip + " 6379 2")
		c.awaitSupervised(w)
		if got := first.supervision.change; got != change+2 {
			t.Errorf("change number = %d, want %d (success on the first attempt)", got, change+2)
		}
	})
}

// A Raft leader is partitioned while sending CLUSTER OBEY, and its successor establishes supervision.
// The old leader's late abort must have no effect.
func TestStaleLeaderAbortIsIgnored(t *testing.T) {
	withShards(t, 3, func(w *testEnv, c *fakeCluster) {
		former := w.sentinels[slices.IndexFunc(w.sentinels, func(x *testSentinel) bool { return x.s.quorum.Status().Leading })]
		first, last := c.sets[0].nodes[0], c.sets[2].nodes[0]
		if _, err := former.do("SENTINEL REMOVE orders"); err != nil {
			t.Fatal(err)
		}
		w.await(10*time.Second, "release of all nodes", func() bool { return c.all(func(n *fakeNode) bool { return n.supervision.log == "" }) })
		last.loadFor(time.Hour)
		if _, err := former.do("SENTINEL MONITOR orders " + first.ip + " 6379 2"); err != nil {
			t.Fatal(err)
		}
		w.await(time.Minute, "promise", func() bool { return !c.all(func(n *fakeNode) bool { return n.supervision.log == "" }) })
		change := first.supervision.change
		w.net.Isolate(former.host.IP())
		last.loadFor(0)
		w.await(promiseTimeout, "map", func() bool { return w.sentinels[(former.n+1)%3].masterNamed("orders/3")["ip"] == last.ip })
		for _, x := range w.sentinels {
			w.net.Heal(former.host.IP(), x.host.IP())
		}
		time.Sleep(2 * promiseTimeout)
		w.net.HealAll()
		c.awaitSupervised(w)
		if !c.all(func(n *fakeNode) bool { return n.supervision.change == change }) {
			t.Errorf("change number = %d, want %d", first.supervision.change, change)
		}
	})
}

// When many shard masters fail simultaneously, the failovers run in parallel and take no longer than
// one. Healthy shards are unaffected.
func TestManyShardsDie(t *testing.T) {
	withShards(t, *shardCount, func(w *testEnv, c *fakeCluster) {
		time.Sleep(5 * time.Second)
		want := map[string]string{} // expected master IP per shard
		for i, set := range c.sets {
			if want[failover.ShardName("orders", i+1)] = set.nodes[i%10/9].ip; i%10 == 9 {
				set.nodes[0].kill()
			}
		}
		took := w.await(time.Minute, "failover of all killed masters", func() bool {
			ok := true
			for _, x := range w.sentinels {
				x.eachShard(func(m *failover.Master) { ok = ok && m.Addr.Host == want[m.Name] })
			}
			return ok
		})
		if took > testDownAfter+500*time.Millisecond {
			t.Errorf("failovers took %v", took)
		}
		if !c.all(func(n *fakeNode) bool { return n != n.set.nodes[1] || n.set.nodes[0].alive == (n.master != "") }) {
			t.Error("exactly the replicas of killed masters should have been promoted")
		}
		t.Logf("%d of %d masters were replaced after %v", len(c.sets)/10, len(c.sets), took)
	})
}

// Only the next shard's name registers a shard. Any other is that of an ordinary master, as before.
func TestMonitorRegistersAnEmptyShard(t *testing.T) {
	withShards(t, 3, func(w *testEnv, c *fakeCluster) {
		x := w.sentinels[0]
		if _, err := x.do("SENTINEL MONITOR orders/4 " + c.sets[1].nodes[0].ip + " 6379 2"); !strings.Contains(fmt.Sprint(err), "belongs to the shard") {
			t.Errorf("the master of another shard: %v", err)
		}
		for _, arguments := range []string{"orders/9 10.9.9.9 6379 2", "orders/4 10.9.9.4 6379 2"} {
			if _, err := x.do("SENTINEL MONITOR " + arguments); err != nil {
				t.Fatal(err)
			}
		}
		w.await(time.Second, "one shard without slots", func() bool {
			var empty []string
			x.eachShard(func(m *failover.Master) {
				if m.Shard != nil && m.Shard.Slots == "" {
					empty = append(empty, m.Name)
				}
			})
			return slices.Equal(empty, []string{"orders/4"})
		})
	})
}
