package cluster

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// An operator repeats CLUSTER FAILOVER until it succeeds. The failover must be fast, no node may see
// unassigned slots, and the old master must remain a replica.
func TestWorldManualFailover(t *testing.T) {
	for seed := range uint64(*seeds / 3) {
		w := newSimulation(t, seed, 6)
		w.bootstrap(3)
		w.maxLatency = 30 // high latency reorders packets across links
		for n := range 3 {
			old, successor := w.nodes[n], w.nodes[n+3]
			for _, m := range w.nodes {
				if m.redis = nil; m != old && m != successor {
					m.watchAsRedis()
				}
			}
			asked := w.now
			for again := w.now; !successor.self.IsMaster(); w.run(time.Millisecond) {
				if !w.now.Before(again) {
					_ = successor.Failover(Coordinated)
					// Redis resends its manual failover request (MFSTART) on every CLUSTER FAILOVER.
					successor.send(successor.self.Master.outbound, successor.packet(wire.ManualStart))
					successor.runActions()
					again = w.now.Add(w.ms(50, 200))
				}
				if w.now.Sub(asked) > 2*time.Second {
					w.failf("seed %d: m%d is not a master %v after CLUSTER FAILOVER", seed, successor.n, w.now.Sub(asked))
				}
			}
			for range 1000 {
				w.run(time.Millisecond)
				for _, m := range w.nodes {
					if m.slots.assigned < Slots {
						w.failf("seed %d: %d slots are unassigned on m%d", seed, Slots-m.slots.assigned, m.n)
					}
				}
			}
			if !old.isReplicaOf(successor) {
				w.failf("seed %d: m%d is not a replica of m%d", seed, old.n, successor.n)
			}
		}
		if reason := w.disagreement(); reason != "" {
			w.failf("seed %d: %s", seed, reason)
		}
	}
}

// A slot keeps an owner whatever order the packets of a failover arrive in.
func TestRolesOutOfOrder(t *testing.T) {
	leads := func(p *wire.Packet) {
		p.Master, p.ConfigEpoch, p.CurrentEpoch, p.Slots = "", 9, 9, wire.Slots{}
		p.Slots.Add(300)
	}
	follows := func(p *wire.Packet) { leads(p); p.Master = id(4) } // a replica advertises its master's slots
	for name, do := range map[string]func(*testNode){
		"old master's demotion arrives first": func(m *testNode) { m.receive(3, &wire.Packet{Type: wire.Pong}, follows) },
		"stale replica packet arrives after the promotion": func(m *testNode) {
			m.receive(4, &wire.Packet{Type: wire.Pong}, leads)
			m.receive(4, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Master, p.ConfigEpoch = id(3), 3 })
		},
	} {
		m := newTestNode(t)
		if do(m); m.Owner(300) != m.Node(id(4)) {
			t.Errorf("%s: slot 300 belongs to %v", name, m.Owner(300))
		}
	}
}

// A failed node may return as a replica and announce its promotion before replying to our PING. Its
// FAIL flag must clear immediately, not after twice the node timeout.
func TestFailedReplicaTakesOver(t *testing.T) {
	m := newTestNode(t)
	m.receive(2, &wire.Packet{Type: wire.Fail, Failed: id(4)}, nil)
	m.receive(4, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.Master, p.ConfigEpoch, p.CurrentEpoch = "", 9, 9 })
	if owner := m.Owner(300); owner != m.Node(id(4)) || !m.covered() {
		t.Errorf("slot 300 belongs to %v, whose flags are %v", owner, owner.Flags)
	}
}

// A duplicate MFSTART from a Redis replica may reach the old master after the failover. It must not be
// mistaken for a shutdown request from the new master.
func TestStaleManualStartIsIgnored(t *testing.T) {
	m := newTestNode(t)
	m.becomeReplicaOf(m.Node(id(2)))
	m.Node(id(2)).Connected = true
	m.receive(2, &wire.Packet{Type: wire.ManualStart}, func(p *wire.Packet) { p.Master = id(1) })
	if m.manualFailover != (manualFailover{}) {
		t.Errorf("unexpected manual failover: %+v", m.manualFailover)
	}
}

// A Redis replica does not know that it has diverged. Its master tells the voters.
func TestNoVoteForDistrustedReplica(t *testing.T) {
	m := newTestNode(t)
	m.Node(id(4)).Master = m.self
	m.opt.Distrusts = func(*Node) bool { return true }
	gossip := m.gossipEntries(m.Node(id(2)))
	for _, c := range []struct {
		master, request wire.Marks
		votes           bool
	}{{wire.KeepsSplit, 0, false}, {wire.KeepsSplit, wire.Forced, true}, {0, 0, true}} {
		m := newTestNode(t)
		m.receive(3, &wire.Packet{Type: wire.Ping, Gossip: gossip}, func(p *wire.Packet) { p.Marks = c.master })
		m.receive(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil)
		m.receive(4, &wire.Packet{Type: wire.AuthRequest}, func(p *wire.Packet) { p.CurrentEpoch, p.Marks = m.currentEpoch+1, c.request })
		if voted := m.lastVoteEpoch != 0; voted != c.votes {
			t.Errorf("%+v: voted is %t", c, voted)
		}
	}
}
