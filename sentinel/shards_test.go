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

var shardCount = flag.Int("shards", 100, "how many shards TestManyShardsDie has; a tenth of their masters die")

// The sentinels take a cluster over only if all its masters promise to obey. Otherwise votes go on, and SENTINEL
// WHY names who is in the way.
func TestAllMastersPromise(t *testing.T) {
	inShards(t, 3, func(w *world, c *fakeCluster) {
		says := func(x *worldSentinel, cmd, want string) {
			t.Helper()
			if got, err := x.do(cmd); !strings.Contains(fmt.Sprint(got, err), want) {
				t.Errorf("%s: %s %v, want %s", cmd, got, err, want)
			}
		}
		free := func() bool { return c.all(func(n *fakeNode) bool { return n.obeys.log == "" }) }
		says(w.sens[0], "SENTINEL SET orders down-after-milliseconds 3000", "OK")
		says(w.sens[0], "SENTINEL SET orders colour red", "Unknown option")
		says(w.sens[0], "SENTINEL SET others quorum 2", "No such master")
		w.await(time.Second, "the same setting for all shards", func() bool {
			set := 0
			for _, x := range w.sens {
				x.eachShard(func(m *failover.Master) { set += int(m.Settings.DownAfter / (3 * time.Second)) })
			}
			return set == 9
		})
		for _, step := range [][2]string{{"PAUSE", "-1"}, {"RESUME", ""}} {
			cmd, want := step[0], step[1]
			says(w.sens[1], "SENTINEL "+cmd+" others", "No such master")
			says(w.sens[1], "SENTINEL "+cmd+" orders", "OK")
			for i := range 3 {
				if got := w.sens[1].named(failover.ShardName("orders", i+1))["failover-paused-for"]; got != want {
					t.Errorf("%s of the cluster: shard %d is paused for %q, want %q", cmd, i+1, got, want)
				}
			}
		}
		says(w.sens[1], "SENTINEL REMOVE orders", "OK")
		w.await(10*time.Second, "free nodes", free)

		silent := c.sets[2].nodes[0]
		silent.host.Freeze()
		says(w.sens[0], "SENTINEL MONITOR orders "+c.sets[0].nodes[0].ip+" 6379 2", "OK")
		for range 20 {
			time.Sleep(time.Second)
			if w.sens[0].named("orders/1")["ip"] != "" {
				t.Fatal("the cluster is led, though a master has not promised")
			}
		}
		w.await(10*time.Second, "free nodes", func() bool { silent.host.Thaw(); defer silent.host.Freeze(); return free() })
		reason := ""
		for _, x := range w.sens { // the leader knows
			got, err := x.do("SENTINEL WHY orders")
			reason += fmt.Sprint(got, err)
		}
		if want := silent.ip + ":6379 does not answer"; !strings.Contains(reason, want) {
			t.Errorf("WHY does not say that %s: %s", want, reason)
		}
		silent.host.Thaw()
		c.awaitLed(w)
		if got, err := w.sens[0].do("SENTINEL WHY orders"); err != nil || !strings.Contains(got, " of the 3 shards of orders are healthy.") {
			t.Errorf("WHY says of the cluster: %s %v", got, err)
		}
	})
}

// Many masters may need long until all have promised. The sentinels go on as long as one after the other does.
func TestMastersPromiseLate(t *testing.T) {
	inShards(t, 3, func(w *world, c *fakeCluster) {
		do := func(cmd string) {
			t.Helper()
			if _, err := w.sens[0].do(cmd); err != nil {
				t.Errorf("%s: %v", cmd, err)
			}
		}
		first := c.sets[0].nodes[0]
		change := first.obeys.change
		do("SENTINEL REMOVE orders")
		w.await(10*time.Second, "free nodes", func() bool { return c.all(func(n *fakeNode) bool { return n.obeys.log == "" }) })
		for i, set := range c.sets {
			set.nodes[0].loadFor(time.Duration(i) * promiseLimit * 4 / 5)
		}
		do("SENTINEL MONITOR orders " + first.ip + " 6379 2")
		c.awaitLed(w)
		if got := first.obeys.change; got != change+2 {
			t.Errorf("the cluster was taken over by change %d, want %d: the first try", got, change+2)
		}
	})
}

// A leader is cut off while it collects promises, and the next one takes the cluster over. When the first
// gives up, that changes nothing.
func TestFormerLeaderGivesUp(t *testing.T) {
	inShards(t, 3, func(w *world, c *fakeCluster) {
		former := w.sens[slices.IndexFunc(w.sens, func(x *worldSentinel) bool { return x.s.quorum.Status().Leading })]
		first, last := c.sets[0].nodes[0], c.sets[2].nodes[0]
		if _, err := former.do("SENTINEL REMOVE orders"); err != nil {
			t.Fatal(err)
		}
		w.await(10*time.Second, "free nodes", func() bool { return c.all(func(n *fakeNode) bool { return n.obeys.log == "" }) })
		last.loadFor(time.Hour)
		if _, err := former.do("SENTINEL MONITOR orders " + first.ip + " 6379 2"); err != nil {
			t.Fatal(err)
		}
		w.await(time.Minute, "promise", func() bool { return !c.all(func(n *fakeNode) bool { return n.obeys.log == "" }) })
		change := first.obeys.change
		w.net.Isolate(former.host.IP())
		last.loadFor(0)
		w.await(promiseLimit, "map", func() bool { return w.sens[(former.n+1)%3].named("orders/3")["ip"] == last.ip })
		for _, x := range w.sens {
			w.net.Heal(former.host.IP(), x.host.IP())
		}
		time.Sleep(2 * promiseLimit)
		w.net.HealAll()
		c.awaitLed(w)
		if !c.all(func(n *fakeNode) bool { return n.obeys.change == change }) {
			t.Errorf("the cluster is led by change %d, want %d", first.obeys.change, change)
		}
	})
}

// When many masters of a cluster die at once, all are replaced as soon as one would be: nothing waits for
// the others. Those that live are not disturbed.
func TestManyShardsDie(t *testing.T) {
	inShards(t, *shardCount, func(w *world, c *fakeCluster) {
		time.Sleep(5 * time.Second)
		want := map[string]string{} // who leads in the end
		for i, set := range c.sets {
			if want[failover.ShardName("orders", i+1)] = set.nodes[i%10/9].ip; i%10 == 9 {
				set.nodes[0].kill()
			}
		}
		took := w.await(time.Minute, "masters in the place of the dead ones", func() bool {
			ok := true
			for _, x := range w.sens {
				x.eachShard(func(m *failover.Master) { ok = ok && m.Addr.Host == want[m.Name] })
			}
			return ok
		})
		if took > testDownAfter+500*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		if !c.all(func(n *fakeNode) bool { return n != n.set.nodes[1] || n.set.nodes[0].alive == (n.master != "") }) {
			t.Error("a replica does not lead that should, or leads that should not")
		}
		t.Logf("%d of %d masters were replaced after %v", len(c.sets)/10, len(c.sets), took)
	})
}
