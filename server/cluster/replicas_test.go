package cluster

import (
	"testing"
	"time"
)

func (m *simNode) isReplicaOf(master *simNode) bool {
	return m.self.Master != nil && m.self.Master.ID == master.self.ID
}

// An orphaned master receives a replica from the master with the most replicas, subject to
// cluster-migration-barrier.
func TestReplicaMigrates(t *testing.T) {
	for barrier, want := range map[int]int{1: 1, 2: 0} {
		w := newSimulation(t, 1, 7)
		w.bootstrap(3) // nodes 3 and 6 replicate node 0; node 4 replicates node 1
		for _, m := range w.nodes {
			c := m.conf
			c.MigrationBarrier = barrier
			m.Configure(c)
		}
		w.nodes[4].crash()
		w.run(simNodeTimeout + replicaMigrationDelay + 5*time.Second)
		moved := 0
		for _, n := range []int{3, 6} {
			if w.nodes[n].isReplicaOf(w.nodes[1]) {
				moved++
			}
		}
		if moved != want {
			w.failf("barrier %d: %d replicas moved, want %d", barrier, moved, want)
		}
	}
}

// A replica that has been disconnected from its master for too long does not fail over, unless
// cluster-replica-validity-factor is 0.
func TestStaleReplicaIsNotPromoted(t *testing.T) {
	w := newSimulation(t, 1, 6)
	w.bootstrap(3)
	master, replica := w.nodes[0], w.nodes[3]
	w.partitioned[[2]int{master.n, replica.n}] = true
	c := replica.conf
	w.run(c.ReplPingPeriod + time.Duration(c.ValidityFactor+2)*c.NodeTimeout)
	master.crash()
	w.run(10 * time.Second)
	if replica.self.IsMaster() {
		w.failf("a replica with stale data was promoted")
	}
	c.ValidityFactor = 0
	replica.Configure(c)
	w.run(10 * time.Second)
	if !replica.self.IsMaster() {
		w.failf("the replica was not promoted with validity factor 0")
	}
}

// TAKEOVER works where no majority is left to vote.
func TestTakeover(t *testing.T) {
	w := newSimulation(t, 1, 6)
	w.bootstrap(3)
	w.nodes[0].crash()
	w.nodes[1].crash()
	w.run(20 * time.Second)
	for _, m := range w.nodes[3:5] {
		if m.self.IsMaster() {
			w.failf("m%d was promoted without a majority", m.n)
		}
		m.usedTakeover = true
		if err := m.Failover(Takeover); err != nil {
			w.failf("m%d: %v", m.n, err)
		}
		m.runActions()
	}
	w.run(5 * time.Second)
	if reason := w.disagreement(); reason != "" {
		w.failf("after the takeovers: %s", reason)
	}
	w.nodes[0].start()
	w.run(5 * time.Second)
	if !w.nodes[0].isReplicaOf(w.nodes[3]) {
		w.failf("the old master is not a replica of the new master")
	}
}

func TestResetNodeDoesNotLearnItsFormerID(t *testing.T) {
	w := newSimulation(t, 1, 6)
	w.bootstrap(3)
	m := w.nodes[5]
	former := m.self.ID
	entry := w.nodes[0].gossipEntry(w.nodes[0].Node(former))
	if err := m.Reset(true, 0); err != nil {
		t.Fatal(err)
	}
	if m.addFromGossip(&entry); m.Node(former) != nil {
		t.Error("the node added its former ID as a peer")
	}
}
