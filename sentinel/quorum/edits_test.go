package quorum

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// An edit to one sentinel's file is replicated to all sentinels, but stale values in that file are not.
func TestOperatorEditsReachAll(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		change := failover.Command{At: time.Now(), Body: failover.Set{Name: "m",
			Edits: []failover.Edit{{Option: "failover-timeout", Values: []string{"60000"}}}}}
		if _, err := b.nodes[0].q.Propose(t.Context(), change); err != nil {
			t.Fatal(err)
		}
		n := b.nodes[1]
		n.kill()
		n.file = fileState("m", 2, 0)
		n.file.Masters[0].Settings.ParallelSyncs = 5
		n.start()
		n.discover(b.nodes...)
		b.await(5*time.Second, "followed", func() bool {
			for _, n := range b.nodes {
				_, state := n.q.raft.current()
				if state == nil || !state.Released() || state.Clone().Master("m").Settings.ParallelSyncs != 5 {
					return false
				}
			}
			return true
		})
		_, state := n.q.raft.current()
		if s := state.Clone().Master("m").Settings; s.FailoverTimeout != time.Minute {
			t.Errorf("the file's old failover-timeout won: %v", s.FailoverTimeout)
		}
	})
}

// An operator adds a master to one sentinel.conf, but the cluster already monitors that name at another
// address. The file's other directives for the master still apply.
func TestNewMasterIsKnownElsewhere(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.nodes[1]
		n.kill()
		add := failover.Command{At: time.Now(), Body: failover.Monitor{Name: "x", Addr: failover.Addr{Host: "10.0.1.8", Port: 1}, Settings: failover.DefaultSettings(2)}}
		if _, err := b.nodes[0].q.Propose(t.Context(), add); err != nil {
			t.Fatal(err)
		}
		n.file = fileState("m", 2, 0)
		settings := failover.DefaultSettings(2)
		settings.ParallelSyncs, settings.AuthUser = 5, "bob"
		n.file.Apply(0, failover.Command{Body: failover.Monitor{Name: "x", Addr: failover.Addr{Host: "10.0.1.9", Port: 1}, Settings: settings}})
		n.start()
		n.discover(b.nodes...)
		b.await(5*time.Second, "followed", func() bool {
			_, state := b.nodes[2].q.raft.current()
			x := state.Clone().Master("x")
			return x != nil && x.Addr.Host == "10.0.1.8" && x.Settings.ParallelSyncs == 5 && x.Settings.AuthUser == "bob" && len(n.q.Edits()) == 0
		})
	})
}

// Deleting a monitor line from one file removes nothing, even across restarts. Once a majority of the
// files omit it, the master is removed and the history records the reason.
func TestRemovalNeedsMajorityOfFiles(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		add := failover.Command{At: time.Now(), Body: failover.Monitor{Name: "extra", Addr: failover.Addr{Host: "127.0.0.1", Port: 1}, Settings: failover.DefaultSettings(2)}}
		if _, err := b.nodes[0].q.Propose(t.Context(), add); err != nil {
			t.Fatal(err)
		}
		b.settle(b.nodes...)
		state := func(n *testNode) *failover.Agreed {
			_, state := n.q.raft.current()
			return state.Clone()
		}
		restart := func(n *testNode) { // restart with the master "extra" deleted from the file
			if err := n.q.SaveDirectives(DirectivesOf(state(n))); err != nil {
				t.Fatal(err)
			}
			if err := n.q.FileWritten(); err != nil {
				t.Fatal(err)
			}
			n.kill()
			n.file = fileState("m", 2, 0)
			n.start()
			n.discover(b.nodes...)
			time.Sleep(10 * time.Second)
		}
		for range 2 {
			if restart(b.nodes[1]); state(b.nodes[0]).Master("extra") == nil || len(b.nodes[1].q.Edits()) != 1 {
				t.Fatal("the removal is not pending after editing only one file")
			}
		}
		restart(b.nodes[2])
		for _, n := range b.nodes {
			a := state(n)
			if a.Master("extra") != nil || a.Master("m") == nil || len(n.q.Edits()) > 0 {
				t.Errorf("sentinel %d: %+v, edits %+v", n.n, a.Masters, n.q.Edits())
			}
			if last := a.History[len(a.History)-1]; last.Name != "extra" || !strings.HasPrefix(last.Outcome, "removed: no monitor line") {
				t.Errorf("the history ends with %+v", last)
			}
		}
	})
}

// An emptied sentinel.conf removes no masters.
func TestEmptyFileRemovesNothing(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.nodes[1]
		for quorum := 3; quorum > 1; quorum-- { // simulate two rewrites of sentinel.conf
			if err := n.q.SaveDirectives(DirectivesOf(fileState("m", quorum, 0))); err != nil {
				t.Fatal(err)
			}
		}
		for _, file := range []*failover.Agreed{{}, fileState("m", 2, 0)} { // an empty file, then the restored one
			n.kill()
			n.file = file
			n.start()
			n.discover(b.nodes...)
			time.Sleep(5 * time.Second)
			for _, n := range b.nodes {
				_, state := n.q.raft.current()
				if state == nil || !state.Released() || state.Clone().Master("m") == nil {
					t.Errorf("sentinel %d forgot its master", n.n)
				}
			}
		}
	})
}

// A new master address is saved in the Raft store before sentinel.conf is rewritten, without waiting
// for a tick.
func TestStoreIsNotBehindTheFile(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.follower()
		addr := n.q.local.State().Master("m").Addr
		for epoch := range uint64(3) { // repeat so that a coincidental tick cannot make the test pass
			next := failover.Addr{Host: addr.Host, Port: addr.Port + 1}
			adopt := failover.Adopt{Name: "m", Old: addr, Addr: next, ConfigEpoch: epoch + 1, Why: "redirect"}
			if r, err := n.q.Propose(t.Context(), failover.Command{At: time.Now(), Body: adopt}); err != nil || !r.OK() {
				t.Fatalf("%+v, %v", r, err)
			}
			if err := n.q.SaveDirectives(DirectivesOf(n.q.local.State())); err != nil {
				t.Fatal(err)
			}
			stored, err := failover.ReadSnapshot(n.q.local.Meta().Local)
			if err != nil {
				t.Fatalf("the store has no state: %v", err)
			}
			if addr = next; stored.Master("m").Addr != addr {
				t.Fatalf("the master is %v, and the store has %v", addr, stored.Master("m").Addr)
			}
		}
	})
}

// At startup, no peer has announced its Raft log format yet. That must not discard an edit that needs a recent one.
func TestEditWaitsForThePeersVersions(t *testing.T) {
	for option, value := range map[string]string{"fast-detection": "yes", "prefer-zones": "a"} {
		simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
			b.formThree()
			n, edit := b.nodes[1], failover.Edit{Option: option, Values: []string{value}}
			n.kill()
			b.addLatency()
			n.file = fileState("m", 2, 0)
			n.file.Apply(0, failover.Command{Body: failover.Set{Name: "m", Edits: []failover.Edit{edit}}})
			n.start()
			n.discover(b.nodes...)
			b.await(10*time.Second, option+" is set", func() bool {
				_, state := b.nodes[0].q.raft.current()
				return state.Clone().Master("m").Settings.Matches(edit)
			})
		})
	}
}

// After a rollback, an older version replays the Raft log, and applies a Set only up to the first option that it
// does not know. It must not miss any that it does know.
func TestOlderVersionReplaysTheOptionsThatItKnows(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		var edits []failover.Edit
		for pair := range strings.SplitSeq("fast-detection yes,no-loss yes,disk-down-after-milliseconds 900,quorum 3,fast-detection auto", ",") {
			option, value, _ := strings.Cut(pair, " ")
			edits = append(edits, failover.Edit{Option: option, Values: []string{value}})
		}
		n := b.nodes[0]
		if r, err := n.q.Propose(t.Context(), failover.Command{Body: failover.Set{Name: "m", Edits: edits}}); err != nil || !r.OK() {
			t.Fatal(r, err)
		}
		b.settle(b.nodes...)
		older := fileState("m", 2, 0)
		for _, c := range n.delivered() {
			if set, ok := c.Command.Body.(failover.Set); ok {
				unknown := slices.IndexFunc(set.Edits, func(e failover.Edit) bool { return failover.ConcernsDetection(e.Option) })
				set.Edits = set.Edits[:unknown]
				older.Apply(0, failover.Command{Body: set})
			}
		}
		if s := older.Master("m").Settings; !s.NoLoss || s.Quorum != 3 {
			t.Errorf("an older version has %+v", s)
		}
		if _, state := n.q.raft.current(); state.Clone().Master("m").Settings.FastDetection != "auto" {
			t.Error("the last value of fast-detection did not win")
		}
	})
}
