package cluster

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Under sentinel supervision, the source of a slot migration learns of the commit when it is assigned
// its next epoch. The target may claim the slots earlier, which must not stop the source from serving.
func TestSentinelsReassignMigratedSlots(t *testing.T) {
	startHandover := func(m *testNode) string {
		m.HoldSlots([]int{5, 6}, id(2))
		m.AskLog()
		m.drainActions()
		return fmt.Sprint(m.MayAskLog())
	}
	assign := func(seq uint64, slots []int) func(*testNode) string {
		return commandStep(func(m *testNode) error { return m.LeadBy(Order{testSupervisor, 1}, epochOf(1, seq), m.now, slots) })
	}
	script{
		{obey(1), ""}, {leadBy(1, 1, 0), ""},
		{startHandover, "true"},
		{func(m *testNode) string { return fmt.Sprint(m.Route(7)&Serve, m.Route(5)&Serve) }, "1 0"},
		// Node 2 claims slot 5, which this node has paused for the migration.
		{claims(2, epochOf(1, 2)), "01 closed"},
		{func(m *testNode) string { return fmt.Sprint(m.Route(7) & Serve) }, "1"},
		{assign(3, ownSlots()[7:]), "delete [0 1 2 3 4 5 6]"},
		{serves, "02 closed"},
		{func(m *testNode) string { return fmt.Sprint(m.AwaitsLog()) }, "false"},
	}.run(t)
}

// A master restarts while waiting for the sentinels to commit or abort a slot migration. It serves
// again only after they assign it a newer epoch.
func TestRestartWithPendingMigrationDecision(t *testing.T) {
	m := newTestNode(t)
	for _, command := range []func(*testNode) string{obey(1), leadBy(1, 1, 0)} {
		if got := command(m); got != "" {
			t.Fatal(got)
		}
	}
	m.AskLog()
	m.drainActions()
	s, err := Load(m.File(), m.conf, m.opt, m.now)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{false, true} {
		if err := s.LeadBy(Order{testSupervisor, 1}, epochOf(1, uint64(i+1)), m.now, ownSlots()); err != nil {
			t.Fatal(err)
		}
		if got := s.mayServe(); got != want || s.MustRenew() == want {
			t.Errorf("assignment %d: mayServe = %v", i+1, got)
		}
	}
}

// A new master joins a supervised cluster when it receives an empty slot assignment.
func TestNewMasterJoinsSupervision(t *testing.T) {
	empty := commandStep(func(m *testNode) error { return m.LeadBy(Order{testSupervisor, 1}, epochOf(1, 5), m.now, nil) })
	script{
		{empty, "not yet: this node has seen no epoch with that change number"},
		{commandStep(func(m *testNode) error { return m.DelSlots(ownSlots()) }), ""},
		{claims(2, epochOf(1, 1)), "02 closed"},
		{empty, ""},
		{func(m *testNode) string { log, _ := m.Authority(); return log }, testSupervisor},
	}.run(t)
}

// A promoted replica claims the slots that its master had imported, unless another node claims them in
// a newer epoch.
func TestPromotedReplicaClaimsStagedSlots(t *testing.T) {
	for _, newer := range []bool{false, true} {
		m := newTestNode(t)
		if err := m.DelSlots(ownSlots()); err != nil {
			t.Fatal(err)
		}
		if err := m.Replicate(id(3), 0); err != nil {
			t.Fatal(err)
		}
		m.Promise([]int{150}, 9)
		if newer {
			m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch = 10; p.Slots.Add(150) })
		}
		m.becomeMaster()
		if got := m.Owner(150) == m.Myself(); got == newer {
			t.Errorf("source has a newer claim: %v; replica owns the slot: %v", newer, got)
		}
	}
}
