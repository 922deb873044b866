package cluster

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A master is replaced on request, by an operator who asks again and again until it is done. It takes
// no time, nobody sees its slots without an owner, and the old master does not come back.
func TestWorldHandover(t *testing.T) {
	for seed := range uint64(*seeds / 3) {
		w := newWorld(t, seed, 6)
		w.form(3)
		w.lag = 30 // busy machines: what was sent first on one connection may be read last
		for n := range 3 {
			old, successor := w.machines[n], w.machines[n+3]
			for _, m := range w.machines {
				if m.redis = nil; m != old && m != successor {
					m.watchAsRedis()
				}
			}
			asked := w.now
			for again := w.now; !successor.self.IsMaster(); w.run(time.Millisecond) {
				if !w.now.Before(again) {
					_ = successor.Failover(Coordinated)
					successor.send(successor.self.Master.to, successor.packet(wire.ManualStart)) // Redis asks its master each time
					successor.act()
					again = w.now.Add(w.ms(50, 200))
				}
				if w.now.Sub(asked) > 2*time.Second {
					w.failf("seed %d: m%d does not lead %v after it was asked to", seed, successor.n, w.now.Sub(asked))
				}
			}
			for range 1000 {
				w.run(time.Millisecond)
				for _, m := range w.machines {
					if m.slots.assigned < Slots {
						w.failf("seed %d: %d slots have no owner for m%d", seed, Slots-m.slots.assigned, m.n)
					}
				}
			}
			if !old.follows(successor) {
				w.failf("seed %d: m%d does not follow m%d", seed, old.n, successor.n)
			}
		}
		if why := w.disagreement(); why != "" {
			w.failf("seed %d: %s", seed, why)
		}
	}
}

// A slot keeps an owner whatever order the packets of a failover arrive in.
func TestRolesOutOfOrder(t *testing.T) {
	leads := func(p *wire.Packet) {
		p.Master, p.ConfigEpoch, p.CurrentEpoch, p.Slots = "", 9, 9, wire.Slots{}
		p.Slots.Add(300)
	}
	follows := func(p *wire.Packet) { leads(p); p.Master = id(4) } // with what its master has
	for name, do := range map[string]func(*member){
		"the old master says first who leads": func(m *member) { m.hears(3, &wire.Packet{Type: wire.Pong}, follows) },
		"the new one said before that it is a replica": func(m *member) {
			m.hears(4, &wire.Packet{Type: wire.Pong}, leads)
			m.hears(4, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Master, p.ConfigEpoch = id(3), 3 })
		},
	} {
		m := newMember(t)
		if do(m); m.Owner(300) != m.Node(id(4)) {
			t.Errorf("%s: slot 300 belongs to %v", name, m.Owner(300))
		}
	}
}

// A node that has failed, came back as a replica and took over may say so before it has answered us. Its
// slots are served at once, not after twice the timeout.
func TestFailedReplicaTakesOver(t *testing.T) {
	m := newMember(t)
	m.hears(2, &wire.Packet{Type: wire.Fail, Failed: id(4)}, nil)
	m.hears(4, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Master, p.ConfigEpoch, p.CurrentEpoch = "", 9, 9 })
	if owner := m.Owner(300); owner != m.Node(id(4)) || !m.covered() {
		t.Errorf("slot 300 belongs to %v, whose flags are %v", owner, owner.Flags)
	}
}

// A replica of Redis that is told to take over twice may be read twice by its old master, the second time
// when it leads: that is no wish to be replaced itself.
func TestOldRequestToTakeOver(t *testing.T) {
	m := newMember(t)
	m.follow(m.Node(id(2)))
	m.Node(id(2)).Connected = true
	m.hears(2, &wire.Packet{Type: wire.ManualStart}, func(p *wire.Packet) { p.Master = id(1) })
	if m.handover != (handover{}) {
		t.Errorf("it takes over: %+v", m.handover)
	}
}
