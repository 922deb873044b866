package cluster

import (
	"flag"
	"runtime/debug"
	"testing"
	"time"
)

var (
	seeds = flag.Int("seeds", 100, "number of simulations to run")
	from  = flag.Uint64("from", 0, "the first seed")
)

// After random faults during slot migrations, fixing each open slot once makes the nodes converge, with
// every key on the right node.
func TestWorldUnderFaults(t *testing.T) {
	// Collect garbage less often: the simulation allocates many short-lived packets.
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	for seed := *from; seed < *from+uint64(*seeds); seed++ {
		w := newSimulation(t, seed, 7)
		w.bootstrap(3)
		for range 12 {
			if w.rand.IntN(2) == 0 {
				w.migrateRandomSlot()
			}
			w.injectRandomFault()
			w.run(w.ms(0, 6000))
		}
		w.heal()
		w.await(seed, "after the faults", w.healthProblem)
		for _, slot := range w.slots {
			w.fix(slot)
			w.run(100 * time.Millisecond) // let the change propagate
		}
		w.await(seed, "after fixing the slots", w.disagreement)
		if reason := w.findMisplacedKey(); reason != "" {
			w.dump()
			w.failf("seed %d: %s", seed, reason)
		}
	}
}

// await advances the simulation until problem returns "", failing the test after 30 simulated seconds.
func (w *simulation) await(seed uint64, when string, problem func() string) {
	for began := w.now; problem() != ""; w.run(100 * time.Millisecond) {
		if w.now.Sub(began) > 30*time.Second {
			w.dump()
			w.failf("seed %d, %s: %s", seed, when, problem())
		}
	}
}

// injectRandomFault applies a random crash, restart, partition, stall, full disk, manual failover or
// repair.
func (w *simulation) injectRandomFault() {
	m, other := w.nodes[w.rand.IntN(len(w.nodes))], w.nodes[w.rand.IntN(len(w.nodes))]
	if m.State == nil {
		m.start()
		return
	}
	switch w.rand.IntN(8) {
	case 0, 1:
		m.crash()
	case 2:
		m.log("is partitioned")
		for _, o := range w.nodes {
			w.partitioned[[2]int{min(m.n, o.n), max(m.n, o.n)}] = m != o
		}
	case 3:
		w.partitioned[[2]int{min(m.n, other.n), max(m.n, other.n)}] = m != other
	case 4:
		m.log("stalls")
		m.stalled = w.now.Add(w.ms(100, 8000))
	case 5:
		m.log("has a full disk")
		m.diskFull = true
	case 6:
		mode := Failover(w.rand.IntN(2))
		if m.Failover(mode) == nil {
			m.log("starts a manual failover")
		}
		m.runActions()
	case 7:
		w.clearFaults()
	}
}

// clearFaults ends all partitions and disk-full conditions.
func (w *simulation) clearFaults() {
	clear(w.partitioned)
	for _, m := range w.nodes {
		m.diskFull = false
	}
}

func (w *simulation) heal() {
	w.clearFaults()
	for _, m := range w.nodes {
		m.stalled = time.Time{}
		if m.State == nil {
			m.start()
		}
		m.log("heals")
	}
}
