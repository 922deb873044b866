package cluster

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A slot paused by HoldSlots keeps its owner but is not served.
func TestPausedSlots(t *testing.T) {
	m := newTestNode(t)
	m.health.up = true
	m.routeAll()
	serves := func(slot int) bool { return m.Route(slot)&Serve != 0 }
	m.HoldSlots([]int{5, 6}, id(2))
	if serves(5) || serves(6) || !serves(7) || !m.Holds(5) || m.Owner(5) != m.Myself() {
		t.Error("want only slots 5 and 6 paused, with the owner unchanged")
	}
	m.HoldSlots([]int{6, 7}, id(2))
	if !serves(5) || serves(6) || serves(7) {
		t.Error("want only slots 6 and 7 paused")
	}
	if m.HoldSlots(nil, ""); !serves(6) || !serves(7) {
		t.Error("want no paused slots")
	}
}

// The target claims slots in the epoch chosen by the source, provided that it exceeds all known epochs.
func TestSlotsAreReceived(t *testing.T) {
	m := newTestNode(t)
	m.health.up = true
	for _, c := range []struct {
		slots []int
		from  string
		epoch uint64
		want  string
	}{
		{[]int{150}, id(3), 9, "does not belong"},
		{[]int{50}, id(1), 9, "does not belong"},
		{[]int{150}, id(4), 9, "not a master"},
		{[]int{150}, id(9), 9, "don't know"},
		{[]int{150, 150}, id(2), 9, "multiple times"},
		{[]int{150}, id(2), 3, "not newer"},
		{[]int{150}, id(2), maxEpoch + 1, "not newer"},
	} {
		if err := m.ReceiveSlots(c.slots, c.from, c.epoch); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v from %s in epoch %d: %v, want %q", c.slots, c.from[38:], c.epoch, err, c.want)
		}
	}
	if err := m.ReceiveSlots([]int{150, 151}, id(2), 4); err != nil || m.Owner(150) != m.Myself() || m.Myself().ConfigEpoch != 4 {
		t.Errorf("error %v, owner %s, epoch %d", err, m.Owner(150).ID[38:], m.Myself().ConfigEpoch)
	}
	m.drainActions()
	if m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Slots.Add(150) }); m.Owner(150) != m.Myself() {
		t.Error("an older claim takes the slot back")
	}
}

// The source gives up slots once it learns that the target owns them. If it gets no reply, it keeps
// them by bumping its epoch above the one the target may have used.
func TestSlotsAreGivenUpOrKept(t *testing.T) {
	m := newTestNode(t)
	if err := m.CanMove([]int{10, 11}, id(2)); err != nil {
		t.Fatal(err)
	}
	m.YieldSlots([]int{10, 11}, id(2), 4)
	if got := m.drainActions(); !strings.Contains(got, "delete [10 11]") || m.Owner(10) != m.Node(id(2)) || m.Owner(12) != m.Myself() {
		t.Errorf("%s; the owner is %s", got, m.Owner(10).ID[38:])
	}
	if err := m.CanMove([]int{10}, id(2)); err == nil {
		t.Error("CanMove accepted a slot that this node no longer owns")
	}
	m.KeepSlots(5)
	m.drainActions()
	m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
		p.ConfigEpoch = 5
		p.Slots.Add(20)
	})
	if m.Myself().ConfigEpoch != 6 || m.Owner(20) != m.Myself() {
		t.Errorf("want slot 20 kept in epoch 6; its owner is %s and our epoch is %d", m.Owner(20).ID[38:], m.Myself().ConfigEpoch)
	}
}
