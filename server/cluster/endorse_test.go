package cluster

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

func TestEndorsement(t *testing.T) {
	pong := func(m *testNode, marks wire.Marks) {
		m.receive(2, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Marks = marks })
	}
	for name, c := range map[string]struct {
		events func(*testNode)
		want   bool
	}{
		"no reply":   {func(*testNode) {}, false},
		"a majority": {func(m *testNode) { pong(m, 0) }, true},
		"a replica":  {func(m *testNode) { m.receive(4, &wire.Packet{Type: wire.Pong}, nil) }, false},
		"disputed":   {func(m *testNode) { pong(m, wire.Disputed) }, false},
		"corrected": {func(m *testNode) {
			m.receive(2, &wire.Packet{Type: wire.Update, Claim: &wire.Claim{Owner: id(3), ConfigEpoch: 3}}, nil)
			pong(m, 0)
		}, false},
		"read after a stall": {func(m *testNode) { m.now = m.now.Add(2 * time.Second); pong(m, 0) }, false},
		"claim has changed":  {func(m *testNode) { pong(m, 0); m.KeepSlots(7); m.drainActions() }, false},
	} {
		m := newTestNode(t)
		m.Endorsed()
		if c.events(m); m.Endorsed() != c.want {
			t.Errorf("%s: endorsed is not %v", name, c.want)
		}
	}
}

func TestDisputes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*testNode, *wire.Packet)
		want   bool
	}{
		"current claim":   {func(*testNode, *wire.Packet) {}, false},
		"failed":          {func(m *testNode, _ *wire.Packet) { m.markFailed(m.Node(id(3))) }, true},
		"same epoch":      {func(_ *testNode, p *wire.Packet) { p.ConfigEpoch = 2; p.Slots.Add(150) }, true},
		"replica's votes": {func(m *testNode, _ *wire.Packet) { m.Node(id(3)).votedAt, m.Node(id(3)).votedEpoch = m.now, 4 }, true},
	} {
		m := newTestNode(t)
		n := m.Node(id(3))
		p := &wire.Packet{Header: wire.Header{ConfigEpoch: n.ConfigEpoch, Slots: n.claims}}
		if c.change(m, p); m.disputes(n, p) != c.want {
			t.Errorf("%s: disputed is not %v", name, c.want)
		}
	}
}
