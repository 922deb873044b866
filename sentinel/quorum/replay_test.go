package quorum

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// awaitReplay returns the masters in the first state that n delivers.
func (n *testNode) awaitReplay() []string {
	n.b.t.Helper()
	n.b.await(time.Second, "replayed", func() bool { return len(n.delivered()) > 0 })
	first := n.delivered()[0]
	if first.State == nil || !first.Replayed {
		n.b.t.Fatalf("first commit after a start: %+v", first)
	}
	return first.State.Names()
}

// Entries committed before a restart are never delivered as new commits, however slow the replay.
// Otherwise clients would be redirected to former masters.
func TestSlowReplayDeliversNoOldCommits(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.nodes[0]
		node, _ := b.leader().q.raft.current()
		_, _, err := node.Propose([]byte("unreadable"), time.Second)
		check(t, err)
		for _, name := range []string{"first", "last"} {
			if _, err := n.monitor(name); err != nil {
				t.Fatal(err)
			}
		}
		b.stopAll()
		n.commits = nil
		resume := make(chan struct{})
		n.logHook = func(_ zerolog.Level, message string) {
			if message == "cannot decode a Raft log entry" {
				<-resume // simulate CPU starvation of the apply goroutine
			}
		}
		n.start()
		b.nodes[1].start()
		b.nodes[2].start()
		b.announceAll()
		time.Sleep(10 * time.Second)
		select {
		case resume <- struct{}{}:
		default:
			t.Fatal("the replay was not delayed")
		}
		if names := n.awaitReplay(); !slices.Contains(names, "last") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}

// A leader crashes with unreplicated entries that are later truncated. After the restart, its replay
// must not wait for those indexes.
func TestReplayOfTruncatedLog(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		old := b.leader()
		if _, err := old.monitor("kept"); err != nil {
			t.Fatal(err)
		}
		for _, n := range b.nodes {
			if n != old {
				b.net.Cut(old.host.IP(), n.host.IP())
			}
		}
		node, _ := old.q.raft.current()
		before := node.LastIndex()
		var proposing sync.WaitGroup
		for i := range 5 {
			proposing.Go(func() { _, _ = old.monitor(fmt.Sprint("lost", i)) })
		}
		proposing.Wait()
		if uncommitted := node.LastIndex() - before; uncommitted < 3 {
			t.Fatalf("the leader has only %d unreplicated entries", uncommitted)
		}
		old.kill()
		b.await(5*time.Second, "another leader", func() bool { return b.leader() != nil })
		b.net.HealAll()
		old.commits = nil
		old.start()
		b.announceAll()
		b.await(5*time.Second, "the restarted sentinel sees a leader", func() bool { return old.q.Status().Leader != "" })
		if names := old.awaitReplay(); !slices.Contains(names, "kept") || slices.Contains(names, "lost0") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}

// A snapshot's state does not reflect a trailing undecodable entry, such as one from a newer version.
// Replay must not wait for that entry.
func TestReplayOfSnapshotEndingInUndecodableEntry(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		leader, n := b.leader(), b.follower()
		if _, err := leader.monitor("kept"); err != nil {
			t.Fatal(err)
		}
		node, _ := leader.q.raft.current()
		unread, _, err := node.Propose([]byte("unreadable"), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		node, state := n.q.raft.current()
		state.Await(t.Context(), unread)
		if err := node.Snapshot(); err != nil {
			t.Fatal(err)
		}
		n.kill()
		n.commits = nil
		n.start()
		b.announceAll()
		b.await(5*time.Second, "the restarted sentinel sees a leader", func() bool { return n.q.Status().Leader != "" })
		if names := n.awaitReplay(); !slices.Contains(names, "kept") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}
