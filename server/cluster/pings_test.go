package cluster

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

const defaultTimeout = 15 * time.Second

// idleSimulation returns a cluster with the default timeout in which nothing has happened for a minute. A positive
// interval fixes the ping rate.
func idleSimulation(t *testing.T, seed uint64, nodes int, interval time.Duration) *simulation {
	w := newSimulation(t, seed, nodes)
	w.bootstrap(nodes / 2)
	for _, m := range w.nodes {
		conf := m.conf
		conf.NodeTimeout, conf.PingInterval = defaultTimeout, interval
		m.Configure(conf)
	}
	w.run(time.Minute + w.ms(0, 7500))
	return w
}

func TestIdleClusterSendsFewPackets(t *testing.T) {
	w := idleSimulation(t, 1, 20, 0)
	sent := func() (packets int64) {
		for _, m := range w.nodes {
			packets += m.stats.Sent[wire.Ping] + m.stats.Sent[wire.Pong]
		}
		return packets
	}
	before := sent()
	w.run(time.Minute)
	// The packet rate of an idle node must stay low, although it has 19 peers.
	if rate := float64(sent()-before) / 20 / 60; rate > 6 {
		t.Errorf("a node sends %.1f packets per second", rate)
	}
}

// A partitioned master is replaced, and stops accepting writes, as early as if every node pinged all others
// every second.
func TestIdleRateDelaysNoFailover(t *testing.T) {
	const seeds = 8
	mean := func(nodes int, interval time.Duration) (replaced, fenced time.Duration) {
		const step = 10 * time.Millisecond
		for seed := range uint64(seeds) {
			w := idleSimulation(t, seed, nodes, interval)
			for n := range nodes {
				w.partitioned[[2]int{0, n}] = true
			}
			for range (defaultTimeout + 2*time.Second) / step {
				w.run(step)
				if w.nodes[nodes/2].self.slots == 0 {
					replaced += step
				}
				if w.nodes[0].Up() {
					fenced += step
				}
			}
		}
		return replaced / seeds, fenced / seeds
	}
	for _, nodes := range []int{6, 12} {
		replaced, fenced := mean(nodes, 0)
		wantReplaced, wantFenced := mean(nodes, time.Second)
		t.Log(nodes, "nodes:", replaced, fenced, "at a fixed rate:", wantReplaced, wantFenced)
		if replaced > wantReplaced || fenced > wantFenced || replaced < defaultTimeout {
			t.Errorf("%d nodes: replaced after %v and fenced after %v, want at most %v and %v", nodes, replaced, fenced, wantReplaced, wantFenced)
		}
	}
}

func TestSupervisedClusterToleratesALatePong(t *testing.T) {
	w := idleSimulation(t, 1, 6, 0)
	m := w.nodes[0]
	peer := m.Node(w.nodes[1].self.ID)
	for _, tc := range []struct {
		supervisor string
		late       time.Duration
		overdue    bool
	}{{"", 100 * time.Millisecond, true}, {testSupervisor, 100 * time.Millisecond, false}, {testSupervisor, 300 * time.Millisecond, true}} {
		m.authority.supervisor = tc.supervisor
		peer.PingSent = m.State.now.Add(-tc.late)
		peer.roundTrip = 0
		if got := m.overdue(peer); got != tc.overdue {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
