package quorum

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// formPrompt forms a cluster with a master in no-loss mode.
func (b *testCluster) formPrompt() {
	b.formAll()
	set := failover.Set{Name: "m", Edits: []failover.Edit{{Option: "no-loss", Values: []string{"yes"}}}}
	if r, err := b.leader().q.Propose(context.Background(), failover.Command{At: time.Now(), Body: set}); err != nil || !r.OK() {
		b.t.Fatal(r, err)
	}
	time.Sleep(3 * time.Second)
}

func (b *testCluster) eachPair(do func(from, to string)) {
	for _, from := range b.nodes {
		for _, to := range b.nodes {
			do(from.host.IP(), to.host.IP())
		}
	}
}

// A proposal that a follower has forwarded to a frozen leader is committed by its successor in time for
// the removal of a silent replica. In odd cases, only one follower has the leader's last entry.
func TestSilentLeaderIsReplacedPromptly(t *testing.T) {
	for i := range 8 {
		simulate(t, 3+i&2, 2, func(t *testing.T, b *testCluster) {
			b.formPrompt()
			b.eachPair(func(from, to string) { b.net.Delay(from, to, 200*time.Microsecond, time.Millisecond) })
			for _, n := range b.nodes {
				n.disk.SetDelay(3 * time.Millisecond)
			}
			time.Sleep(time.Duration(i) * 37 * time.Millisecond)
			old, follower := b.leader(), b.follower()
			if i&1 != 0 {
				b.net.Cut(old.host.IP(), follower.host.IP())
				if _, err := old.monitor("last"); err != nil {
					t.Fatal(err)
				}
			}
			b.isolate(old)
			if took := b.awaitCommit(follower, 5*time.Second); took > time.Duration(450+150*(i&1))*time.Millisecond {
				t.Errorf("case %d: the commit took %v", i, took)
			}
		})
	}
}

// Slow disks, long round trips and one follower's broken link cause no early election.
func TestPromptLeaderKeepsItsRole(t *testing.T) {
	for name, fault := range map[string]func(b *testCluster){
		"slow disks": func(b *testCluster) {
			for _, n := range b.nodes {
				n.disk.SetDelay(time.Second)
			}
		},
		"WAN": func(b *testCluster) {
			b.eachPair(func(from, to string) { b.net.Delay(from, to, 60*time.Millisecond, 30*time.Millisecond) })
		},
		"one link": func(b *testCluster) { b.net.Cut(b.leader().host.IP(), b.follower().host.IP()) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
				b.formPrompt()
				leader := b.leader()
				term := leader.q.Status().Term
				fault(b)
				for i := range 10 {
					_, _ = leader.monitor(fmt.Sprint("m", i)) // only the load matters
					time.Sleep(2 * time.Second)
				}
				if st := leader.q.Status(); !st.Leading || st.Term != term {
					t.Errorf("after term %d: %+v", term, st)
				}
			})
		})
	}
}

// If a firewall forgets all connections, the leader opens new ones before its lease expires.
func TestForgottenConnections(t *testing.T) {
	for i := range 6 {
		simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
			b.formPrompt()
			leader, follower := b.leader(), b.follower()
			term := leader.q.Status().Term
			if _, err := follower.monitor("pooled"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Duration(i) * 23 * time.Millisecond)
			b.eachPair(b.net.Forget)
			time.Sleep(250 * time.Millisecond)
			if took := b.awaitCommit(follower, 10*time.Second); took > 50*time.Millisecond || leader.q.Status().Term != term {
				t.Errorf("the commit took %v, after term %d: %+v", took, term, leader.q.Status())
			}
		})
	}
}

// A transfer to a frozen sentinel does not hold up proposals, and a successful one is recognized.
func TestTransferChecksItsTarget(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formPrompt()
		leader, frozen := b.leader(), b.follower()
		b.isolate(frozen)
		go func() { _ = leader.q.HandOver(frozen.id) }()
		time.Sleep(10 * time.Millisecond)
		if took := b.awaitCommit(leader, 5*time.Second); took > 10*time.Millisecond {
			t.Errorf("the commit took %v", took)
		}
		next := b.nodes[slices.IndexFunc(b.nodes, func(n *testNode) bool { return n != leader && n != frozen })]
		if err := leader.q.HandOver(next.id); err != nil {
			t.Fatal(err)
		}
		b.await(time.Second, "an appointed leader", func() bool { return next.q.Status().Appointed })
	})
}

// A transfer whose reply is lost causes one election, and its target still knows that it was appointed.
func TestTransferWhoseReplyIsLost(t *testing.T) {
	for _, oneWay := range []time.Duration{time.Millisecond, 5 * time.Millisecond, 15 * time.Millisecond} {
		for _, ledBefore := range []bool{false, true} { // a former leader has pooled connections
			simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
				b.formAll()
				b.eachPair(func(from, to string) { b.net.Delay(from, to, oneWay, oneWay/10) })
				for _, n := range b.nodes {
					n.disk.SetDelay(time.Millisecond)
				}
				time.Sleep(time.Second)
				leader, next := b.leader(), b.follower()
				if ledBefore {
					check(t, leader.q.HandOver(next.id))
					time.Sleep(2 * time.Second)
					leader, next = next, leader
				}
				term := leader.q.Status().Term
				target, _ := next.q.raft.current()
				go func() { _ = leader.q.HandOver(next.id) }()
				for deadline := time.Now().Add(time.Second); !target.AppointedIn(term + 1); time.Sleep(oneWay / 10) {
					if time.Now().After(deadline) {
						t.Fatal("the transfer did not reach its target")
					}
				}
				leader.host.Reset()
				time.Sleep(4 * time.Second)
				if st := next.q.Status(); !st.Appointed || st.Term != term+1 {
					t.Errorf("delay %v, led before %t: appointed is %t, and the term rose from %d to %d", oneWay, ledBefore, st.Appointed, term, st.Term)
				}
			})
		}
	}
}

// A sentinel whose disk hangs still replies to heartbeats. A transfer to it must not hold up proposals either.
func TestTransferToAHungDisk(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formPrompt()
		leader, hung := b.leader(), b.follower()
		hung.disk.SetDelay(5 * time.Second)
		defer hung.disk.SetDelay(0)
		if _, err := leader.monitor("unwritten"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
		go func() { _ = leader.q.HandOver(hung.id) }()
		time.Sleep(10 * time.Millisecond)
		if took := b.awaitCommit(leader, 5*time.Second); took > 10*time.Millisecond {
			t.Errorf("the commit took %v", took)
		}
	})
}
