package quorum

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// A leader with a full disk steps down, reports the fault and keeps serving its last state. It applies
// nothing that it could not write, and recovers once space is freed.
func TestLeaderWithFullDiskStepsDown(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		old := b.leader()
		old.disk.SetFull(true)
		go func() { _, _ = old.monitor("a write that fails") }()
		others := slices.DeleteFunc(slices.Clone(b.nodes), func(n *testNode) bool { return n == old })
		b.await(4*time.Second, "a new leader", func() bool {
			return slices.ContainsFunc(others, func(n *testNode) bool { return n.q.Status().Leading })
		})
		if r, err := others[0].monitor("meanwhile"); err != nil || !r.OK() {
			t.Errorf("proposal on a healthy sentinel: %+v, %v", r, err)
		}
		time.Sleep(10 * time.Second)
		st := old.q.Status()
		if st.Leading || st.Store.Kind != raftstore.Failing || !strings.Contains(st.Store.Text, "no space left") || st.Health() != HealthNoQuorum {
			t.Errorf("status with a full disk: %+v, %s", st, st.Health())
		}
		if names := old.names(); !slices.Contains(names, "m") || slices.Contains(names, "meanwhile") {
			t.Errorf("masters known with a full disk: %v", names)
		}
		old.disk.SetFull(false)
		b.await(12*time.Second, "caught up", func() bool {
			return slices.Contains(old.names(), "meanwhile") && old.q.Status().Health() == HealthOK
		})
		if r, err := old.monitor("again"); err != nil || !r.OK() {
			t.Errorf("after freeing space: %+v, %v", r, err)
		}
	})
}

// If all disks are full, nothing is committed but the sentinels keep running, even through elections,
// which must persist a term.
func TestAllDisksFull(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		for _, n := range b.nodes {
			n.disk.SetFull(true)
		}
		start := time.Now()
		if r, err := b.nodes[0].monitor("refused"); !errors.Is(err, ErrNoQuorum) || time.Since(start) > 2*time.Second {
			t.Errorf("with full disks: %+v, %v after %v", r, err, time.Since(start))
		}
		time.Sleep(time.Minute)
		for _, n := range b.nodes {
			if st := n.q.Status(); !st.Formed || !slices.Contains(n.names(), "m") {
				t.Errorf("%d: %+v, %v", n.n, st, n.names())
			}
		}
		for _, n := range b.nodes {
			n.disk.SetFull(false)
		}
		b.await(15*time.Second, "a decision", func() bool {
			r, err := b.nodes[0].monitor("granted")
			return err == nil && r.OK()
		})
	})
}

// A sentinel shuts down promptly even if it cannot write.
func TestShutdownWithFullDisk(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		n := b.leader()
		n.disk.SetFull(true)
		go func() { _, _ = n.monitor("a write that fails") }()
		time.Sleep(3 * time.Second)
		start := time.Now()
		n.life.End()
		n.stop()
		<-n.done
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("shutdown took %v", took)
		}
	})
}

// A sentinel that is in no cluster yet and has a full disk returns ENOSPC and keeps running.
func TestFullDiskUnformed(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, b *testCluster) {
		n := b.nodes[0]
		n.start()
		n.disk.SetFull(true)
		if _, err := n.monitor("refused"); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("MONITOR = %v", err)
		}
		time.Sleep(time.Minute)
		if st := n.q.Status(); st.Store.Kind != raftstore.Failing {
			t.Errorf("%+v", st)
		}
		n.disk.SetFull(false)
		if r, err := n.monitor("granted"); err != nil || !r.OK() {
			t.Errorf("MONITOR = %+v, %v", r, err)
		}
		if st := n.q.Status(); st.Store.Kind != "" {
			t.Errorf("%+v", st)
		}
	})
}
