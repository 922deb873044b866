package cluster

import (
	"testing"
	"time"
)

// follows tells whether a machine is a replica of another one.
func (m *machine) follows(master *machine) bool {
	return m.self.Master != nil && m.self.Master.ID == master.self.ID
}

// A master whose only replica dies gets one from the master with the most, if that keeps as many
// as cluster-migration-barrier says.
func TestReplicaMigrates(t *testing.T) {
	for barrier, want := range map[int]int{1: 1, 2: 0} {
		w := newWorld(t, 1, 7)
		w.form(3) // machines 3 and 6 follow 0, and 4 follows 1
		for _, m := range w.machines {
			c := m.conf
			c.MigrationBarrier = barrier
			m.Configure(c)
		}
		w.machines[4].crash()
		w.run(worldTimeout + orphanedFor + 5*time.Second)
		moved := 0
		for _, n := range []int{3, 6} {
			if w.machines[n].follows(w.machines[1]) {
				moved++
			}
		}
		if moved != want {
			w.failf("barrier %d: %d replicas moved, want %d", barrier, moved, want)
		}
	}
}

// A replica that has not heard its master for too long does not take its place, unless
// cluster-replica-validity-factor is 0.
func TestOldReplicaDoesNotLead(t *testing.T) {
	w := newWorld(t, 1, 6)
	w.form(3)
	master, replica := w.machines[0], w.machines[3]
	w.cut[[2]int{master.n, replica.n}] = true
	c := replica.conf
	w.run(c.ReplPingPeriod + time.Duration(c.ValidityFactor+2)*c.NodeTimeout)
	master.crash()
	w.run(10 * time.Second)
	if replica.self.IsMaster() {
		w.failf("it leads with old data")
	}
	c.ValidityFactor = 0
	replica.Configure(c)
	w.run(10 * time.Second)
	if !replica.self.IsMaster() {
		w.failf("it does not lead although no data are too old")
	}
}

// TAKEOVER works where no majority is left to vote.
func TestTakeover(t *testing.T) {
	w := newWorld(t, 1, 6)
	w.form(3)
	w.machines[0].crash()
	w.machines[1].crash()
	w.run(20 * time.Second)
	for _, m := range w.machines[3:5] {
		if m.self.IsMaster() {
			w.failf("m%d leads without votes", m.n)
		}
		m.took = true
		if err := m.Failover(Takeover); err != nil {
			w.failf("m%d: %v", m.n, err)
		}
		m.act()
	}
	w.run(5 * time.Second)
	if why := w.disagreement(); why != "" {
		w.failf("after the takeovers: %s", why)
	}
	w.machines[0].start()
	w.run(5 * time.Second)
	if !w.machines[0].follows(w.machines[3]) {
		w.failf("the old master does not follow the new one")
	}
}

func TestResetNodeDoesNotLearnItsFormerID(t *testing.T) {
	w := newWorld(t, 1, 6)
	w.form(3)
	m := w.machines[5]
	former := m.self.ID
	entry := w.machines[0].entryOf(w.machines[0].Node(former))
	if err := m.Reset(true, 0); err != nil {
		t.Fatal(err)
	}
	if m.introduced(&entry); m.Node(former) != nil {
		t.Error("it lists its former ID as another node")
	}
}
