package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// newReplica returns a testNode that replicates node 3. Slots 0 to 99 are unassigned.
func newReplica(t *testing.T) *testNode {
	m := newTestNode(t)
	if err := m.DelSlots(ownSlots()); err != nil {
		t.Fatal(err)
	}
	if err := m.Replicate(id(3), 0); err != nil {
		t.Fatal(err)
	}
	m.drainActions()
	return m
}

func TestStagedEpochIsOnlyForVotes(t *testing.T) {
	m := newReplica(t)
	m.Promise([]int{150}, 9) // the migration fails
	got := m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch = 8; p.Slots.Add(200) })
	if strings.Contains(got, "update") || m.Owner(200) != m.Node(id(2)) {
		t.Errorf("slot 200 has migrated in epoch 8, but its owner is %s: %s", m.Owner(200).ID[38:], got)
	}
	m.election.epoch = 10
	m.requestVotes()
	for _, a := range m.Take() {
		if send, ok := a.(Send); ok && send.Packet.ConfigEpoch != 9 {
			t.Errorf("%v with config epoch %d", send.Packet.Type, send.Packet.ConfigEpoch)
		}
	}
}

func TestUpdateTakesNoSlotsForAnotherShard(t *testing.T) {
	m := newTestNode(t)
	m.self.Shard, m.Node(id(2)).Shard = id(11), id(12)
	claim := &wire.Claim{Owner: id(2), ConfigEpoch: 9, Slots: m.Node(id(2)).claims}
	claim.Slots.Add(5)
	if got := m.receive(3, &wire.Packet{Type: wire.Update, Claim: claim}, nil); got != "" || m.Owner(5) != m.Myself() {
		t.Errorf("after a third node's UPDATE: %s", got)
	}
	if got := m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch = 9; p.Slots.Add(5) }); !strings.Contains(got, "delete [5]") {
		t.Errorf("after the owner's PING: %s", got)
	}
}

func TestReplacedMasterFollowsItsSuccessor(t *testing.T) {
	m := newTestNode(t)
	m.receive(4, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Master = id(1) })
	got := m.receive(4, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
		p.Master, p.ConfigEpoch = "", 8
		p.Slots.Remove(5) // slot 5 has migrated to node 2
	})
	got += m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch = 9; p.Slots.Add(5) })
	if m.Myself().Master != m.Node(id(4)) || m.Owner(5) != m.Node(id(2)) {
		t.Errorf("want a replica of node 4: %s", got)
	}
}

func TestNoUpdateBeforePromotionIsSaved(t *testing.T) {
	m := newReplica(t)
	old := m.Node(id(3)).claims
	m.self.ConfigEpoch = 9
	m.becomeMaster()
	if got := m.receive(3, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Slots = old }); strings.Contains(got, "update") {
		t.Errorf("before nodes.conf is written: %s", got)
	}
}

// Slot 5 migrated to this node from node 3. A partition kept node 3 from receiving the final reply, so
// it bumped its epoch to keep the slot. Once replaced by its replica, node 3 must not win the slot
// back.
func TestReplacedMasterWinsNoSlotBack(t *testing.T) {
	m := newTestNode(t)
	old := m.Node(id(3)).claims
	m.receive(4, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Master, p.ConfigEpoch = "", 9 })
	got := m.receive(3, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch, p.Slots = 7, old; p.Slots.Add(5) })
	if m.Owner(5) != m.Myself() || got != "update to 03" {
		t.Errorf("slot 5 belongs to node %s: %s", m.Owner(5).ID[38:], got)
	}
}

// A node that does not support wire.Split would delete its keys of a split slot on hearing the claim.
func TestClaimOfSplitSlotIsWithheld(t *testing.T) {
	for name, end := range map[string]func(m *testNode){
		"the owner gives up the slot": func(m *testNode) {
			m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Slots.Remove(150) })
		},
		"timeout": func(m *testNode) { m.Tick(m.now.Add(2 * m.conf.NodeTimeout)) },
	} {
		m := newTestNode(t)
		m.opt.HasKeys = func(slot int) bool { return slot == 150 }
		if err := errors.Join(m.DelSlots([]int{150, 151}), m.AddSlots([]int{150, 151})); err != nil {
			t.Fatal(err)
		}
		m.drainActions()
		if p := m.packet(wire.Ping); p.Slots.Has(150) || !p.Slots.Has(151) {
			t.Errorf("want only the claim of slot 150 withheld")
		}
		if end(m); !m.packet(wire.Ping).Slots.Has(150) {
			t.Errorf("%s: the claim is still withheld", name)
		}
	}
}
