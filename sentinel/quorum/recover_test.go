package quorum

import (
	"slices"
	"testing"
	"time"
)

// recover runs an offline recovery on the store of a stopped sentinel.
func (n *testNode) recover(alone bool) *Recovery {
	n.b.t.Helper()
	st := n.disk.Open().store
	r, err := newRecovery(st)
	if err != nil {
		n.b.t.Fatal(err)
	}
	if err := r.Forget(alone); err != nil {
		n.b.t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		n.b.t.Fatal(err)
	}
	return r
}

// loseMajority forms a cluster of three, adds a master, stops all sentinels and wipes all disks but the
// first.
func loseMajority(t *testing.T, b *testCluster) {
	t.Helper()
	three := b.nodes[:3]
	for _, n := range three {
		n.start()
	}
	for _, n := range three {
		n.discover(three...)
	}
	b.await(3*time.Second, "formed", func() bool { return formed(three...) })
	if r, err := three[0].monitor("extra"); err != nil || !r.OK() {
		t.Fatal(r, err)
	}
	time.Sleep(10 * time.Second)
	for _, n := range three {
		n.kill()
	}
	for _, n := range three[1:] {
		n.disk.Erase()
	}
}

// After an offline recovery with alone set (Forget(true)), the surviving sentinel forms a single-member
// cluster with its state, and new sentinels join it.
func TestRecoverAlone(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		loseMajority(t, b)
		n := b.nodes[0]
		n.start()
		time.Sleep(20 * time.Second)
		if s := n.q.Status(); s.Leader != "" {
			t.Fatalf("one of three sentinels elected a leader: %+v", s)
		}
		n.kill()
		r := n.recover(true)
		if r.MyID != n.id || r.Cluster == "" || !slices.Equal(r.Members, []string{b.nodes[0].id, b.nodes[1].id, b.nodes[2].id}) ||
			!slices.Equal(r.Agreed.Names(), []string{"extra", "m"}) {
			t.Errorf("recovered %+v", r)
		}
		n.start()
		b.await(5*time.Second, "formed alone", func() bool { return formed(n) })
		if got := n.names(); !slices.Equal(got, []string{"extra", "m"}) {
			t.Errorf("masters %q", got)
		}
		if r, err := n.monitor("more"); err != nil || !r.OK() {
			t.Errorf("proposal after recovery: %+v, %v", r, err)
		}
		later := []*testNode{n, b.nodes[3], b.nodes[4]}
		for _, m := range later[1:] {
			m.start()
		}
		for _, m := range later {
			m.discover(later...)
		}
		b.await(20*time.Second, "formed with new ones", func() bool { return formed(later...) })
		for _, m := range later {
			b.await(time.Second, "told", func() bool { return slices.Equal(m.names(), []string{"extra", "m", "more"}) })
		}
	})
}

// After an offline recovery without alone (Forget(false)), the surviving sentinel waits for new peers
// and bootstraps normally.
func TestRecoverWithOthers(t *testing.T) {
	simulate(t, 5, 2, func(t *testing.T, b *testCluster) {
		loseMajority(t, b)
		n := b.nodes[0]
		n.recover(false)
		n.start()
		n.discover()
		time.Sleep(time.Minute)
		if s := n.q.Status(); s.Formed || s.Cluster != "" {
			t.Fatalf("bootstrapped without peers: %+v", s)
		}
		if got := n.names(); !slices.Equal(got, []string{"extra", "m"}) {
			t.Errorf("masters %q", got)
		}
		later := []*testNode{n, b.nodes[3], b.nodes[4]}
		for _, m := range later[1:] {
			m.start()
		}
		for _, m := range later {
			m.discover(later...)
		}
		b.await(20*time.Second, "formed with new ones", func() bool { return formed(later...) })
		for _, m := range later {
			b.await(5*time.Second, "told", func() bool { return slices.Equal(m.names(), []string{"extra", "m"}) })
		}
	})
}

// Recovery fails for an empty store or a sentinel that never joined a cluster.
func TestNothingToRecover(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, b *testCluster) {
		n := b.nodes[0]
		if _, err := newRecovery(n.disk.Open().store); err == nil {
			t.Error("recovery accepted an empty store")
		}
		n.start()
		n.kill()
		r, err := newRecovery(n.disk.Open().store)
		if err != nil || r.Cluster != "" || r.Forget(true) == nil {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
