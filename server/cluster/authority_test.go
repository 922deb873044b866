package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// script is a sequence of steps to run on a testNode, each with its expected output.
type script []struct {
	do   func(*testNode) string
	want string
}

func (steps script) run(t *testing.T) {
	t.Helper()
	m := newTestNode(t)
	m.now = m.now.Add(5 * time.Second) // skip the startup delay
	m.Tick(m.now)
	m.drainActions()
	for i, step := range steps {
		if got := step.do(m); got != step.want {
			t.Errorf("step %d: %q, want %q", i+1, got, step.want)
		}
	}
}

// commandStep wraps a command as a script step that returns its error text or the resulting actions.
func commandStep(command func(*testNode) error) func(*testNode) string {
	return func(m *testNode) string {
		err := command(m)
		if decided := m.drainActions(); err == nil {
			return decided
		}
		return err.Error()
	}
}

const testSupervisor = "c0ffee"

func obey(change uint64) func(*testNode) string {
	return commandStep(func(m *testNode) error { return m.Obey(Order{testSupervisor, change}) })
}

func epochOf(change, seq uint64) uint64 { return change*epochsPerChange + seq*epochsPerAssignment }

// ownSlots returns the slots that a testNode initially owns.
func ownSlots() []int { return allSlots()[:100] }

func leadBy(change, seq uint64, asked time.Duration) func(*testNode) string {
	return commandStep(func(m *testNode) error {
		return m.LeadBy(Order{testSupervisor, change}, epochOf(change, seq), m.now.Add(asked), ownSlots())
	})
}

func followBy(change, seq uint64, n int) func(*testNode) string {
	return commandStep(func(m *testNode) error { return m.FollowBy(Order{testSupervisor, change}, epochOf(change, seq), id(n)) })
}

// claims returns a step in which node n claims slot 5 in the given epoch. Its output is the slot's
// status and the resulting actions.
func claims(n int, epoch uint64) func(*testNode) string {
	return func(m *testNode) string {
		decided := m.receive(n, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
			p.ConfigEpoch, p.CurrentEpoch = epoch, max(epoch, p.CurrentEpoch)
			p.Slots.Add(5)
		})
		return strings.TrimSpace(serves(m) + " " + decided)
	}
}

// serves returns the owner of slot 5 and whether m serves the slot.
func serves(m *testNode) string {
	word := "closed"
	if m.Route(5)&Serve != 0 {
		word = "served"
	}
	return m.Owner(5).ID[38:] + " " + word
}

func wait(d time.Duration) func(*testNode) string {
	return func(m *testNode) string {
		m.now = m.now.Add(d)
		m.health.dirty = true
		m.drainActions()
		return serves(m)
	}
}

const staleCommand = "This sentinel command is stale"

// restart reloads nodes.conf. It returns the restored ID of the supervising sentinel cluster, and the
// sequence number of the last start or end of supervision.
func restart(m *testNode) string {
	s, err := Load(m.File(), m.conf, m.opt, m.now)
	if err != nil {
		return err.Error()
	}
	return s.authority.text()
}

// Obey, which starts sentinel supervision, is idempotent and persistent. The node then rejects commands
// from earlier periods of supervision and from other sentinel clusters.
func TestObey(t *testing.T) {
	script{
		{obey(2), "Invalid sentinel cluster ID or change number"},
		{obey(3), ""},
		{obey(3), ""},
		{obey(1), staleCommand},
		{obey(5), ""},
		{leadBy(3, 1, 0), staleCommand},
		{commandStep(func(m *testNode) error { return m.Obey(Order{"other", 7}) }), "This node is supervised by another sentinel cluster"},
		{restart, "c0ffee:5"},
	}.run(t)
	// Each start of sentinel supervision needs an unused sequence number. The node has seen an epoch
	// that encodes number 3, so other sentinels have already used it.
	script{
		{claims(2, epochOf(3, 1)), "02 closed delete [5]"},
		{obey(3), staleCommand},
		{func(m *testNode) string { return fmt.Sprint(m.VotesDecide()) }, "false"},
	}.run(t)
	script{
		{commandStep(func(m *testNode) error { return m.SetMigrating(5, id(2)) }), ""},
		{obey(3), "Slots are open on this node. Finish migrating them first, for example with redis-cli --cluster fix"},
	}.run(t)
}

// A master supervised by sentinels does not vote or lose slots to claims on the bus. Before the
// sentinels first assign it slots, any claim to its slots with a higher epoch stops it from serving.
// Afterward only a claim with a sentinel-assigned epoch does.
func TestSupervisedMaster(t *testing.T) {
	request := func(m *testNode) string {
		m.receive(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil)
		return m.receive(4, &wire.Packet{Type: wire.AuthRequest}, func(p *wire.Packet) { p.CurrentEpoch++ })
	}
	script{{request, "auth-ack to 04"}}.run(t)
	script{{obey(1), ""}, {request, ""}}.run(t)
	script{
		{obey(1), ""},
		{wait(0), "01 served"},
		{claims(2, 9), "01 closed"},
		{leadBy(1, 1, 0), ""},
		{wait(0), "01 served"},
		{claims(2, epochOf(1, 1)+1), "01 served"}, // epoch not assigned by the sentinels
		{claims(2, epochOf(1, 2)), "01 closed"},
		{leadBy(1, 1, 0), staleCommand},
		{followBy(1, 2, 2), "follow 02, update to 03, update to 04"}, // announces the new master
		{leadBy(1, 1, 0), staleCommand},
	}.run(t)
}

// A replica that becomes supervised ignores votes that are still in flight.
func TestObeyCancelsElection(t *testing.T) {
	for _, supervised := range []bool{false, true} {
		m := newTestNode(t)
		m.opt.Silence = func() time.Duration { return 0 }
		if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
			t.Fatal(err)
		}
		asks := m.receive(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil)
		if !strings.Contains(asks, "auth-req to 02") {
			t.Fatalf("no election was started: %q", asks)
		}
		if supervised {
			obey(1)(m)
		}
		for _, n := range []int{2, 3} {
			m.receive(n, &wire.Packet{Type: wire.AuthAck}, nil)
		}
		if m.self.IsMaster() == supervised {
			t.Errorf("supervised: %v, master: %v", supervised, m.self.IsMaster())
		}
	}
}

// A supervised master serves only while its lease is renewed by a sentinel or by all its replicas.
// After a restart, only a sentinel can grant the lease.
func TestMasterLease(t *testing.T) {
	replica := func(m *testNode) string {
		m.Node(id(4)).Master = m.self
		return ""
	}
	pongAfter := func(late time.Duration, marks wire.Marks) func(*testNode) string {
		return func(m *testNode) string {
			m.ping(m.Node(id(4)))
			m.now = m.now.Add(late)
			m.receive(4, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Marks = marks })
			return wait(0)(m)
		}
	}
	script{
		{obey(1), ""},
		{leadBy(1, 1, -16*time.Second), "not yet: the lease challenge has expired"},
		{leadBy(1, 1, 0), ""},
		// The master keeps serving, because it has no replica that the sentinels could have promoted.
		{wait(time.Hour), "01 served"},
		{replica, ""},
		{wait(0), "01 closed"},
		{leadBy(1, 1, 0), ""},
		{wait(15 * time.Second), "01 served"},
		{wait(1), "01 closed"},
		// A late PONG does not let the master serve, because the replica may have been promoted since
		// the PING.
		{pongAfter(16*time.Second, 0), "01 closed"},
		{pongAfter(0, wire.LeadsAlready), "01 closed"},
		{pongAfter(0, 0), "01 served"},
	}.run(t)
}

// A promoted replica serves before its new role is persisted. Until then its packets still name the old
// master. They must carry the LeadsAlready flag, or the old master would conclude that no failover
// happened and keep serving.
func TestPromotionIsFlaggedUntilSaved(t *testing.T) {
	m := newTestNode(t)
	if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
		t.Fatal(err)
	}
	obey(1)(m)
	if err := m.LeadBy(Order{testSupervisor, 1}, epochOf(1, 1), m.now, ownSlots()); err != nil {
		t.Fatal(err)
	}
	if p := m.packet(wire.Pong); p.Master != id(3) || p.Marks&wire.LeadsAlready == 0 {
		t.Errorf("before the save: master %q, marks %b", p.Master, p.Marks)
	}
	m.drainActions()
	if p := m.packet(wire.Pong); p.Master != "" || p.Marks&wire.LeadsAlready != 0 {
		t.Errorf("after the save: master %q, marks %b", p.Master, p.Marks)
	}
}

// A failed master returns and becomes a replica of its successor, which has since migrated slots away.
// The old master must not advertise those slots as the successor's, because their real owner would then
// stop serving.
func TestSuccessorHasFewerSlots(t *testing.T) {
	m := newTestNode(t)
	obey(1)(m)
	leadBy(1, 1, 0)(m)
	m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { // node 2 owns slot 5; slot 6 migrated to node 3
		p.ConfigEpoch, p.CurrentEpoch = epochOf(1, 4), epochOf(1, 4)
		p.Slots.Add(5)
	})
	if err := m.FollowBy(Order{testSupervisor, 1}, epochOf(1, 4), id(2)); err != nil {
		t.Fatal(err)
	}
	if advertised := m.claim().slots; !advertised.Has(5) || advertised.Has(6) {
		t.Errorf("advertised for the successor: slot 5: %v, slot 6: %v", advertised.Has(5), advertised.Has(6))
	}
	m.receive(3, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
		p.ConfigEpoch, p.CurrentEpoch = epochOf(1, 3), epochOf(1, 4)
		p.Slots.Add(6)
	})
	if owner := m.Owner(6); owner.ID != id(3) {
		t.Errorf("slot 6 belongs to %s", owner.ID)
	}
}

// After a committed migration, the source may send a PUBLISH with its new epoch before its next
// heartbeat. The target must not conclude that the source kept the slots, or it would delete the
// imported keys.
func TestPublishIsNotASlotClaim(t *testing.T) {
	m := newTestNode(t)
	slot := 0
	for m.Owner(slot) == nil || m.Owner(slot).ID != id(2) {
		slot++
	}
	m.authority = authority{supervisor: id(9), change: m.self.ConfigEpoch / epochsPerChange}
	asked := m.Owner(slot).ConfigEpoch
	newer := func(p *wire.Packet) { p.ConfigEpoch = asked + 1 }
	if m.receive(2, &wire.Packet{Type: wire.Publish}, newer); m.Overruled(slot, asked) {
		t.Error("PUBLISH was treated as a slot claim")
	}
	if m.receive(2, &wire.Packet{Type: wire.Ping}, newer); !m.Overruled(slot, asked) {
		t.Error("PING was not treated as a slot claim")
	}
}

// A master stops serving when another one claims its slots, but only until a sentinel grants it a lease
// that starts after the claim arrived.
func TestFreshConfirmationLiftsFence(t *testing.T) {
	script{
		{obey(1), ""}, {leadBy(1, 1, 0), ""}, {claims(2, epochOf(1, 2)), "01 closed"},
		{leadBy(1, 1, 0), staleCommand},
		{wait(time.Second), "01 closed"},
		{leadBy(1, 1, -2*time.Second), staleCommand},
		{leadBy(1, 1, 0), ""},
		{wait(0), "01 served"},
	}.run(t)
}

// A promoted replica deletes the keys of all slots outside its assignment, because its master may have
// failed before deleting migrated keys.
func TestPromotionDeletesUnassignedSlots(t *testing.T) {
	m := newTestNode(t)
	if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
		t.Fatal(err)
	}
	obey(1)(m)
	var lead, others []int
	for slot, owner := range m.slots.owner {
		if owner != nil && owner.ID == id(3) && len(lead) < 10 {
			lead = append(lead, slot)
		} else {
			others = append(others, slot)
		}
	}
	if err := m.LeadBy(Order{testSupervisor, 1}, epochOf(1, 1), m.now, lead); err != nil {
		t.Fatal(err)
	}
	for _, slot := range lead {
		if m.Outdated(slot) || m.Owner(slot) != m.self {
			t.Fatalf("assigned slot %d is stale or has another owner", slot)
		}
	}
	for _, slot := range others {
		if !m.Outdated(slot) {
			t.Fatalf("slot %d is not marked for deletion", slot)
		}
	}
}

// After supervision ends, nodes use epochs above all sentinel-assigned ones, and a master applies a
// final assignment that it missed. The epoch is not raised if no slot map was committed.
func TestFree(t *testing.T) {
	formatEpoch := func(epoch uint64) string { return fmt.Sprintf("%d:%d", epoch/epochsPerChange, epoch%epochsPerChange) }
	free := func(change uint64, last Last) func(*testNode) string {
		return commandStep(func(m *testNode) error { return m.Free(Order{testSupervisor, change}, last) })
	}
	bump := func(m *testNode) string {
		if err := m.Led(); err != nil {
			return "led"
		}
		epoch, _ := m.BumpEpoch()
		return formatEpoch(epoch)
	}
	script{
		{obey(1), ""}, {bump, "led"}, {free(2, Last{}), ""}, {free(2, Last{}), ""}, {bump, "0:4"}, {obey(1), staleCommand}, {obey(3), ""},
	}.run(t)
	script{
		{obey(1), ""}, {free(2, Last{Decided: true, Epoch: epochOf(1, 7), Slots: ownSlots()[1:]}), "delete [0]"},
		{func(m *testNode) string { return formatEpoch(m.self.ConfigEpoch) }, formatEpoch(epochOf(1, 7))}, {bump, "2:2"}, {obey(1), staleCommand},
	}.run(t)
	script{{free(2, Last{}), ""}, {obey(1), staleCommand}, {obey(3), ""}}.run(t)
	freeManually := commandStep(func(m *testNode) error { return m.FreeByHand() })
	script{{freeManually, "No sentinels lead this cluster"}, {obey(3), ""}, {leadBy(3, 1, 0), ""}, {freeManually, ""}, {bump, "4:2"}, {obey(3), staleCommand}}.run(t)
}

// A node that missed the start of supervision joins it when told to replicate a master whose assigned
// epoch it has seen on the bus.
func TestLateNodeJoinsSupervision(t *testing.T) {
	script{
		{followBy(1, 1, 2), "not yet: node " + id(2) + " is not known to be a master in that epoch"},
		{commandStep(func(m *testNode) error { return m.DelSlots(ownSlots()) }), ""},
		{claims(2, epochOf(1, 1)), "02 closed"},
		{followBy(1, 1, 2), "follow 02"},
		{func(m *testNode) string { log, _ := m.Authority(); return log }, testSupervisor},
	}.run(t)
}

// A master fails before the sentinels assign it an epoch. Its replica can still put itself under their
// control, once it has seen on the bus any epoch that they assigned since taking over the cluster's
// failovers.
func TestReplicaOfDeadMasterJoinsSupervision(t *testing.T) {
	for _, master := range []string{id(3), ""} {
		m := newTestNode(t)
		if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
			t.Fatal(err)
		}
		follow := func(change uint64) error {
			return m.FollowBy(Order{testSupervisor, change}, epochOf(change, 2), master)
		}
		if err := follow(3); !errors.Is(err, ErrNotYet) {
			t.Errorf("%q, before any assigned epoch is seen: %v", master, err)
		}
		m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch, p.CurrentEpoch = epochOf(3, 1), epochOf(3, 1) })
		if err := follow(1); !errors.Is(err, ErrNotYet) {
			t.Errorf("%q, with an earlier change number: %v", master, err)
		}
		if err := follow(3); err != nil || m.VotesDecide() || m.self.Master != m.Node(id(3)) {
			t.Errorf("%q: %v; VotesDecide = %v", master, err, m.VotesDecide())
		}
	}
}
