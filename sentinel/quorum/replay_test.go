package quorum

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// awaitReplay returns the masters of the first state that n hands out.
func (n *benchNode) awaitReplay() []string {
	n.b.t.Helper()
	n.b.await(time.Second, "replayed", func() bool { return len(n.seen()) > 0 })
	first := n.seen()[0]
	if first.State == nil || !first.Replayed {
		n.b.t.Fatalf("first commit after a start: %+v", first)
	}
	return first.State.Names()
}

// What was decided before a restart is no news, however long it takes to apply it: clients would
// be sent to masters of the past.
func TestSlowReplayIsNoNews(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		n := b.nodes[0]
		for _, name := range []string{"first", "last"} {
			if _, err := n.monitor(name); err != nil {
				t.Fatal(err)
			}
		}
		b.stopAll()
		n.commits = nil
		n.start()
		var state *agreedReplica
		b.await(time.Second, "started", func() bool { _, state = n.q.cluster(); return state != nil })
		<-state.order // as if the goroutine that applies got no processor
		b.nodes[1].start()
		b.nodes[2].start()
		b.introduceAll()
		time.Sleep(10 * time.Second)
		state.order <- struct{}{}
		if names := n.awaitReplay(); !slices.Contains(names, "last") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}

// A leader dies with entries that nobody else has. It does not wait for as many others when it is back.
func TestReplayOfALogThatShrinks(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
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
		node, _ := old.q.cluster()
		before := node.lastIndex()
		var proposing sync.WaitGroup
		for i := range 5 {
			proposing.Go(func() { _, _ = old.monitor(fmt.Sprint("lost", i)) })
		}
		proposing.Wait()
		if alone := node.lastIndex() - before; alone < 3 {
			t.Fatalf("it has only %d entries alone", alone)
		}
		old.kill()
		b.await(5*time.Second, "another leader", func() bool { return b.leader() != nil })
		b.net.HealAll()
		old.commits = nil
		old.start()
		b.introduceAll()
		b.await(5*time.Second, "a leader for it", func() bool { return old.q.Status().Leader != "" })
		if names := old.awaitReplay(); !slices.Contains(names, "kept") || slices.Contains(names, "lost0") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}

// The state in a snapshot knows nothing of an entry that could not be read, which a newer sentinel may
// have written. The replay does not wait for that entry.
func TestReplayOfASnapshotThatEndsUnread(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		leader, n := b.leader(), b.follower()
		if _, err := leader.monitor("kept"); err != nil {
			t.Fatal(err)
		}
		node, _ := leader.q.cluster()
		unread, _, err := node.propose([]byte("unreadable"), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		node, state := n.q.cluster()
		state.await(t.Context(), unread)
		if err := node.r.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		n.kill()
		n.commits = nil
		n.start()
		b.introduceAll()
		b.await(5*time.Second, "a leader for it", func() bool { return n.q.Status().Leader != "" })
		if names := n.awaitReplay(); !slices.Contains(names, "kept") {
			t.Errorf("the replay ends with %v", names)
		}
	})
}
