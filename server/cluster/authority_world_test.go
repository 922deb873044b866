package cluster

import (
	"runtime/debug"
	"testing"
	"time"
)

// Sentinels repeatedly take and give up control of failovers, under host and network faults. The nodes
// must converge with and without them, and keys may be lost only through asynchronous replication at a
// failover.
func TestWorldChangesAuthority(t *testing.T) {
	// Collect garbage less often: the simulation allocates many short-lived packets.
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	for seed := *from; seed < *from+uint64(*seeds)/2; seed++ {
		w := newSimulation(t, seed, 7)
		w.bootstrap(3)
		c := newSimSentinels(w)
		for range 2 {
			c.startSupervision()
			w.injectFaults(3)
			if c.phase == collecting && w.rand.IntN(2) == 0 { // abort before the slot map is committed
				c.endSupervision()
			} else {
				w.heal()
				w.await(seed, "supervised", c.convergenceProblem)
				w.injectFaults(4)
				w.heal()
				w.await(seed, "supervised, after more faults", c.convergenceProblem)
				c.endSupervision()
			}
			w.injectFaults(3)
			w.heal()
			w.await(seed, "unsupervised", c.convergenceProblem)
			w.injectFaults(3)
			w.heal()
			w.await(seed, "unsupervised, after more faults", w.disagreement)
		}
		if reason := w.findMisplacedKey(); reason != "" {
			w.dump()
			w.failf("seed %d: %s", seed, reason)
		}
	}
}

func (w *simulation) injectFaults(times int) {
	for range times {
		w.injectRandomFault()
		w.run(w.ms(0, 4000))
	}
}

// With two of three masters down, no election can succeed, but the sentinels fail over both shards.
func TestSentinelsReplaceMajorityOfMasters(t *testing.T) {
	w := newSimulation(t, 1, 6)
	w.bootstrap(3)
	c := newSimSentinels(w)
	c.startSupervision()
	w.await(1, "supervised", c.convergenceProblem)
	w.nodes[0].crash()
	w.nodes[1].crash()
	died := w.now
	for _, n := range []int{3, 4} {
		for m := w.nodes[n]; m.self.slots == 0 || !m.Up(); w.run(10 * time.Millisecond) {
			if w.now.Sub(died) > 2*time.Second {
				w.failf("m%d was not promoted", n)
			}
		}
	}
	w.run(time.Minute)
	for _, m := range w.nodes[2:] {
		if !m.Up() {
			w.failf("m%d is down", m.n)
		}
	}
}

// A replica that the cluster forgets while it is down learns that when it returns, and keeps knowing it once its master
// is dead. No other node takes itself for forgotten.
func TestForgottenReplicaKnowsIt(t *testing.T) {
	for seed := range uint64(5) {
		w := newSimulation(t, seed, 6)
		w.bootstrap(3)
		master, replica := w.nodes[0], w.nodes[3]
		id := replica.self.ID
		expect := func(when string, want *simNode) {
			w.run(10 * time.Second)
			for _, m := range w.nodes[1:] {
				if m.Forgotten() != (m == want) {
					w.failf("seed %d, %s: m%d has Forgotten %v", seed, when, m.n, m.Forgotten())
				}
			}
		}
		expect("at first", nil)
		replica.crash()
		if err := master.Forget(id); err != nil {
			t.Fatal(err)
		}
		master.runActions()
		w.run(2 * forgetTTL)
		replica.start()
		expect("after its return", replica)
		master.crash()
		expect("after the death of its master", replica)
	}
}
