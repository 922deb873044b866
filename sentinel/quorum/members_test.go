package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// runFor advances time by d while delivering hello messages periodically.
func (b *testCluster) runFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(2*time.Second, time.Until(end))) {
		b.announceRunning()
	}
}

// resetIdentity gives a stopped sentinel a new myid and an empty disk.
func (n *testNode) resetIdentity(round int) {
	n.id = fmt.Sprintf("%x%x%s", n.n, round, strings.Repeat("b", 38))
	n.disk.Erase()
	n.file = fileState("m", n.quorum, 0)
}

// checkCommits checks that the running sentinels form one cluster within a second and can commit a
// command. It returns a description of the failure, or "".
func (b *testCluster) checkCommits(name string) string {
	var up []*testNode
	for _, n := range b.nodes {
		if n.q != nil {
			up = append(up, n)
		}
	}
	for end := time.Now().Add(time.Second); !formed(up...); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			return "not formed"
		}
	}
	if r, err := up[0].monitor(name); err != nil || !r.OK() {
		return fmt.Sprintf("%+v, %v", r, err)
	}
	return ""
}

// Sentinels are replaced one at a time with an empty disk and a new myid, at the same or a new address,
// stopping the old one before or after starting the new one. The cluster must stay able to commit.
func TestReplacedOneByOne(t *testing.T) {
	const between = 6 * time.Second
	for name, replace := range map[string]func(b *testCluster, n, spare *testNode, round int){
		"same address": func(b *testCluster, n, _ *testNode, round int) {
			n.kill()
			n.resetIdentity(round)
			n.start()
			b.runFor(between)
		},
		"new address, the old one first": func(b *testCluster, n, spare *testNode, round int) {
			n.kill()
			b.runFor(between)
			spare.resetIdentity(round)
			spare.start()
			b.runFor(between)
		},
		"new address, the new one first": func(b *testCluster, n, spare *testNode, round int) {
			spare.resetIdentity(round)
			spare.start()
			b.runFor(between)
			n.kill()
			b.runFor(between)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 12, 2, func(t *testing.T, b *testCluster) {
				for _, n := range b.nodes[:3] {
					n.start()
				}
				b.runFor(5 * time.Second)
				if reason := b.checkCommits("first"); reason != "" {
					t.Fatal(reason)
				}
				for i := range 9 {
					n, spare := b.nodes[i], b.nodes[i+3]
					if name == "same address" {
						n, spare = b.nodes[i%3], nil
					}
					replace(b, n, spare, i)
					if reason := b.checkCommits(fmt.Sprint("after", i)); reason != "" {
						t.Fatalf("after %d: %s", i, reason)
					}
				}
			})
		})
	}
}

// Two of three sentinels lose their myid and disk simultaneously. The old voters can never return, so
// the three form a new cluster that keeps the survivor's state.
func TestMajorityLosesStores(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		if r, err := b.nodes[2].monitor("extra"); err != nil || !r.OK() {
			t.Fatal(r, err)
		}
		time.Sleep(3 * time.Second)
		for i, n := range b.nodes[:2] {
			n.kill()
			n.resetIdentity(i)
		}
		for _, n := range b.nodes[:2] {
			n.start()
		}
		b.runFor(20 * time.Second)
		if reason := b.checkCommits("again"); reason != "" {
			t.Fatal(reason)
		}
		for _, n := range b.nodes {
			b.await(time.Second, "known to all", func() bool { return fmt.Sprint(n.names()) == "[again extra m]" })
		}
	})
}

// An operator runs a takeover on the last of three sentinels. A new sentinel joins it, and so do the
// two lost ones when they return, although they are a majority of the old cluster.
func TestTakeOver(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes[:3] {
			n.start()
		}
		b.runFor(5 * time.Second)
		if reason := b.checkCommits("extra"); reason != "" {
			t.Fatal(reason)
		}
		survivor := b.nodes[0]
		b.nodes[1].kill()
		b.nodes[2].kill()
		b.runFor(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := survivor.q.TakeOver(ctx); err != nil {
			t.Fatal(err)
		}
		if !survivor.q.Await(ctx) {
			t.Fatalf("%+v", survivor.q.Status())
		}
		if reason := b.checkCommits("alone"); reason != "" {
			t.Fatal(reason)
		}
		b.nodes[3].start()
		b.runFor(5 * time.Second)
		if reason := b.checkCommits("two"); reason != "" {
			t.Fatal(reason)
		}
		b.nodes[1].start()
		b.nodes[2].start()
		b.runFor(15 * time.Second)
		if reason := b.checkCommits("four"); reason != "" {
			t.Fatal(reason)
		}
		b.await(time.Second, "state replicated to a returned sentinel", func() bool {
			return fmt.Sprint(b.nodes[2].names()) == "[alone extra four m two]"
		})
	})
}

// Two of five sentinels are stopped and removed by SENTINEL RESET. After a third one dies, the
// remaining two still have a quorum.
func TestResetRemovesDeadMembers(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.runFor(8 * time.Second)
		if reason := b.checkCommits("five"); reason != "" {
			t.Fatal(reason)
		}
		b.nodes[3].kill()
		b.nodes[4].kill()
		b.runFor(2 * time.Second)
		for _, n := range b.nodes[:3] {
			if err := n.q.RemoveAbsent(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if reason := b.checkCommits("three"); reason != "" {
			t.Fatal(reason)
		}
		b.nodes[0].kill()
		b.runFor(4 * time.Second)
		if r, err := b.nodes[1].monitor("two"); err != nil || !r.OK() {
			t.Fatal(r, err)
		}
		for _, n := range b.nodes {
			if n.q == nil {
				n.start()
			}
		}
		b.runFor(20 * time.Second)
		if reason := b.checkCommits("again"); reason != "" {
			t.Fatal(reason)
		}
	})
}

// Two clusters that each monitor a master the other does not stay separate, and report the masters they
// share.
func TestTwoClusters(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		b.nodes[0].file, b.nodes[4].file = fileState("left", 2, 0), fileState("right", 2, 0)
		b.startAll()
		first, second := b.nodes[:3], b.nodes[3:]
		for _, set := range [][]*testNode{first, second} {
			for _, n := range set {
				n.discover(set...)
			}
		}
		b.await(5*time.Second, "two clusters", func() bool { return formed(first...) && formed(second...) })
		if s := first[0].q.Status(); len(s.Contested) != 0 {
			t.Errorf("contested masters before discovery: %v", s.Contested)
		}
		time.Sleep(5 * time.Second)
		first[0].discover(second...)
		time.Sleep(3 * time.Second)
		if s := first[0].q.Status(); !slices.Equal(s.Contested, []string{"m"}) || !formed(first...) || !formed(second...) {
			t.Errorf("%+v", s)
		}
	})
}

// A sentinel that lost its store comes back as a new voter in place of the old one.
func TestLostStore(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		for _, n := range b.nodes {
			n.logHook = func(level zerolog.Level, message string) {
				if level == zerolog.ErrorLevel {
					t.Errorf("sentinel %d logged an error: %s", n.n, message)
				}
			}
		}
		b.startAll()
		b.announceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
		n := b.nodes[1]
		old := n.q.local.Meta().ServerID()
		n.kill()
		n.disk.Erase()
		n.start()
		n.discover(b.nodes...)
		b.await(30*time.Second, "complete again", func() bool { return formed(b.nodes...) })
		for _, m := range b.nodes[0].q.Status().Members {
			if m.ServerID == old {
				t.Errorf("the lost incarnation still votes: %+v", b.nodes[0].q.Status().Members)
			}
		}
		time.Sleep(5 * time.Second)
		if _, logged := b.warned.Load("removed an unresponsive sentinel from the Raft configuration"); logged {
			t.Error("the returned sentinel was logged as unresponsive")
		}
		before := n.rejectedConns.Load()
		time.Sleep(time.Minute)
		if more := n.rejectedConns.Load() - before; more > 0 {
			t.Errorf("the old server ID is still dialed %d times per minute", more)
		}
	})
}

// The sentinel that bootstrapped the cluster loses its store, is asked to join that cluster again, and
// is then partitioned. It must not bootstrap again, because its new Raft log would overwrite those of
// the other members.
func TestFounderLosesItsStore(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.startAll()
		b.announceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if reason := b.checkCommits("before"); reason != "" {
			t.Fatal(reason)
		}
		meta := b.leader().q.local.Meta()
		founder := b.nodes[slices.IndexFunc(b.nodes, func(n *testNode) bool { return n.id == meta.Founder })]
		withOthers := func(change func(a, b string)) {
			for _, n := range b.nodes {
				if n != founder {
					change(founder.host.IP(), n.host.IP())
				}
			}
		}
		founder.kill()
		founder.disk.Erase()
		withOthers(b.net.Cut)
		founder.start()
		call, err := json.Marshal(joinRequest{Cluster: meta.Cluster, Key: meta.Key, Founder: meta.Founder,
			Need: meta.Need, Ready: true, Server: founder.q.local.Meta().ServerID()})
		check(t, err)
		_, err = founder.q.lifecycle.handleJoin(t.Context(), call)
		check(t, err)
		for _, when := range []string{"after joining", "after a restart", "after a second restart"} {
			b.runFor(2 * time.Second)
			if node, _ := founder.q.raft.current(); node.IsLeader() || node.LastIndex() > 0 {
				t.Errorf("%s: the founder has %d log entries, leader=%v; want an empty follower", when, node.LastIndex(), node.IsLeader())
			}
			founder.kill()
			founder.start()
		}
		withOthers(b.net.Heal)
		b.runFor(10 * time.Second)
		if reason := b.checkCommits("after"); reason != "" {
			t.Fatal(reason)
		}
		for _, n := range b.nodes {
			b.await(time.Second, "all masters known", func() bool { return len(n.names()) == 3 })
		}
	})
}

// A wiped sentinel whose configured master is down has no link, so it neither knows its own address nor
// receives hello messages. Only the members that find it at the old address can reach it.
func TestReplacementWithoutAnAddressIsKept(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.nodes[2]
		n.kill()
		n.disk.Erase()
		n.id, n.addrUnknown = strings.Repeat("e", 40), true
		n.start()
		time.Sleep(10 * time.Second)
		if got := b.nodes[0].q.peers.AddrOf(n.q.local.Meta().ServerID()); got != n.addr() {
			t.Errorf("the replacement's address is %q", got)
		}
	})
}
