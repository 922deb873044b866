package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// live lets time pass while hellos go round.
func (b *bench) live(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(2*time.Second, time.Until(end))) {
		b.introduceRunning()
	}
}

// renew gives a dead sentinel another identity and an empty disk.
func (n *benchNode) renew(round int) {
	n.id = fmt.Sprintf("%x%x%s", n.n, round, strings.Repeat("b", 38))
	n.disk.Erase()
	n.file = fileState("m", n.quorum, 0)
}

// decides says what keeps the sentinels that run from being the voters of one cluster that
// takes a command, "" if nothing does within a second.
func (b *bench) decides(name string) string {
	var up []*benchNode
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

// Sentinels without a disk and without an identity are replaced one after the other: at
// their addresses, or at new ones, the old one or the new one first. The set decides all
// the time.
func TestReplacedOneByOne(t *testing.T) {
	const between = 6 * time.Second
	for name, replace := range map[string]func(b *bench, n, spare *benchNode, round int){
		"same address": func(b *bench, n, _ *benchNode, round int) {
			n.kill()
			n.renew(round)
			n.start()
			b.live(between)
		},
		"new address, the old one first": func(b *bench, n, spare *benchNode, round int) {
			n.kill()
			b.live(between)
			spare.renew(round)
			spare.start()
			b.live(between)
		},
		"new address, the new one first": func(b *bench, n, spare *benchNode, round int) {
			spare.renew(round)
			spare.start()
			b.live(between)
			n.kill()
			b.live(between)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 12, 2, func(t *testing.T, b *bench) {
				for _, n := range b.nodes[:3] {
					n.start()
				}
				b.live(5 * time.Second)
				if why := b.decides("first"); why != "" {
					t.Fatal(why)
				}
				for i := range 9 {
					n, spare := b.nodes[i], b.nodes[i+3]
					if name == "same address" {
						n, spare = b.nodes[i%3], nil
					}
					replace(b, n, spare, i)
					if why := b.decides(fmt.Sprint("after", i)); why != "" {
						t.Fatalf("after %d: %s", i, why)
					}
				}
			})
		})
	}
}

// Two of three lose identity and disk at once: what they were can never vote again, so the
// third and they form a new cluster, with all that was known.
func TestMostLoseTheirStores(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		if r, err := b.nodes[2].monitor("extra"); err != nil || !r.OK() {
			t.Fatal(r, err)
		}
		time.Sleep(3 * time.Second)
		for i, n := range b.nodes[:2] {
			n.kill()
			n.renew(i)
		}
		for _, n := range b.nodes[:2] {
			n.start()
		}
		b.live(20 * time.Second)
		if why := b.decides("again"); why != "" {
			t.Fatal(why)
		}
		for _, n := range b.nodes {
			b.await(time.Second, "known to all", func() bool { return fmt.Sprint(n.names()) == "[again extra m]" })
		}
	})
}

// An operator has the last one of three go on. A newcomer joins it, and so do the lost ones
// when they come back after all, though they are a majority of the old cluster.
func TestTakeOver(t *testing.T) {
	simulate(t, 4, 2, func(t *testing.T, b *bench) {
		for _, n := range b.nodes[:3] {
			n.start()
		}
		b.live(5 * time.Second)
		if why := b.decides("extra"); why != "" {
			t.Fatal(why)
		}
		left := b.nodes[0]
		b.nodes[1].kill()
		b.nodes[2].kill()
		b.live(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := left.q.TakeOver(ctx); err != nil {
			t.Fatal(err)
		}
		if !left.q.Await(ctx) {
			t.Fatalf("%+v", left.q.Status())
		}
		if why := b.decides("alone"); why != "" {
			t.Fatal(why)
		}
		b.nodes[3].start()
		b.live(5 * time.Second)
		if why := b.decides("two"); why != "" {
			t.Fatal(why)
		}
		b.nodes[1].start()
		b.nodes[2].start()
		b.live(15 * time.Second)
		if why := b.decides("four"); why != "" {
			t.Fatal(why)
		}
		b.await(time.Second, "known to one of the lost", func() bool {
			return fmt.Sprint(b.nodes[2].names()) == "[alone extra four m two]"
		})
	})
}

// Two of five are stopped for good and one more dies: after RESET on those that are left,
// which forgets the dead, the last two still decide.
func TestResetTakesTheDeadOut(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.live(8 * time.Second)
		if why := b.decides("five"); why != "" {
			t.Fatal(why)
		}
		b.nodes[3].kill()
		b.nodes[4].kill()
		b.live(2 * time.Second)
		for _, n := range b.nodes[:3] {
			if err := n.q.RemoveAbsent(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if why := b.decides("three"); why != "" {
			t.Fatal(why)
		}
		b.nodes[0].kill()
		b.live(4 * time.Second)
		if r, err := b.nodes[1].monitor("two"); err != nil || !r.OK() {
			t.Fatal(r, err)
		}
		for _, n := range b.nodes {
			if n.q == nil {
				n.start()
			}
		}
		b.live(20 * time.Second)
		if why := b.decides("again"); why != "" {
			t.Fatal(why)
		}
	})
}

// Two clusters that each have masters of their own stay apart, and say which masters both watch.
func TestTwoClusters(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *bench) {
		b.nodes[0].file, b.nodes[4].file = fileState("left", 2, 0), fileState("right", 2, 0)
		b.startAll()
		first, second := b.nodes[:3], b.nodes[3:]
		for _, set := range [][]*benchNode{first, second} {
			for _, n := range set {
				n.meet(set...)
			}
		}
		b.await(5*time.Second, "two clusters", func() bool { return formed(first...) && formed(second...) })
		if s := first[0].q.Status(); len(s.Contested) != 0 {
			t.Errorf("before they meet: %v", s.Contested)
		}
		time.Sleep(5 * time.Second)
		first[0].meet(second...)
		time.Sleep(3 * time.Second)
		if s := first[0].q.Status(); !slices.Equal(s.Contested, []string{"m"}) || !formed(first...) || !formed(second...) {
			t.Errorf("%+v", s)
		}
	})
}

// A sentinel that lost its store comes back as a new voter in place of the old one.
func TestLostStore(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.introduceAll()
		b.await(3*time.Second, "formed", func() bool { return formed(b.nodes...) })
		n := b.nodes[1]
		old := n.q.readMeta().serverID()
		n.kill()
		n.disk.Erase()
		n.start()
		n.meet(b.nodes...)
		b.await(30*time.Second, "complete again", func() bool { return formed(b.nodes...) })
		for _, m := range b.nodes[0].q.Status().Members {
			if m.ServerID == old {
				t.Errorf("the lost incarnation still votes: %+v", b.nodes[0].q.Status().Members)
			}
		}
		time.Sleep(5 * time.Second)
		if _, said := b.warned.Load("a sentinel is gone: it has no vote any more"); said {
			t.Error("the log calls the sentinel gone that has just come back")
		}
		before := n.strangers.Load()
		time.Sleep(time.Minute)
		if more := n.strangers.Load() - before; more > 0 {
			t.Errorf("the lost incarnation is still looked for, %d times a minute", more)
		}
		for _, other := range b.nodes {
			if len(other.q.complain) > 0 {
				t.Errorf("sentinel %d complains: %v", other.n, other.q.complain)
			}
		}
	})
}

// A founder that has lost its store is called into its old cluster like any other sentinel, and
// hears nothing more for a while. If it began a log of its own, that would replace the others'.
func TestFounderLosesItsStore(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.startAll()
		b.introduceAll()
		b.await(5*time.Second, "formed", func() bool { return formed(b.nodes...) })
		if why := b.decides("before"); why != "" {
			t.Fatal(why)
		}
		meta := b.leader().q.readMeta()
		founder := b.nodes[slices.IndexFunc(b.nodes, func(n *benchNode) bool { return n.id == meta.Founder })]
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
			Need: meta.Need, Ready: true, Server: founder.q.readMeta().serverID()})
		check(t, err)
		_, err = founder.q.join(t.Context(), call)
		check(t, err)
		for _, when := range []string{"once it has joined", "after a restart", "after another one"} {
			b.live(2 * time.Second)
			if node, _ := founder.q.cluster(); node.leading() || node.lastIndex() > 0 {
				t.Errorf("%s it has %d entries of its own; it leads: %v", when, node.lastIndex(), node.leading())
			}
			founder.kill()
			founder.start()
		}
		withOthers(b.net.Heal)
		b.live(10 * time.Second)
		if why := b.decides("after"); why != "" {
			t.Fatal(why)
		}
		for _, n := range b.nodes {
			b.await(time.Second, "all masters known", func() bool { return len(n.names()) == 3 })
		}
	})
}
