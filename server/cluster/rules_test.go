package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// testNode is the State of node 1, which owns slots 0 to 99, with fake links to its peers.
type testNode struct {
	*State
	t     testing.TB
	links map[string]*Link
}

// newTestNode returns node 1 of a four-node cluster. Node 2 owns slots 100 to 199, node 3 owns the
// rest, and node 4 replicates node 3.
func newTestNode(t testing.TB) *testNode {
	text := id(1) + " 10.0.0.1:7000@17000 myself,master - 0 0 1 connected 0-99\n" +
		id(2) + " 10.0.0.2:7000@17000 master - 0 0 2 connected 100-199\n" +
		id(3) + " 10.0.0.3:7000@17000 master - 0 0 3 connected 200-16383\n" +
		id(4) + " 10.0.0.4:7000@17000 slave " + id(3) + " 0 0 3 connected\n" +
		"vars currentEpoch 3 lastVoteEpoch 0\n"
	conf := config()
	conf.Announce.IP = "10.0.0.1"
	s, err := Load([]byte(text), conf, options(), start)
	if err != nil {
		t.Fatal(err)
	}
	m := &testNode{State: s, t: t, links: map[string]*Link{}}
	s.Tick(start)
	for _, a := range s.Take() {
		if dial, ok := a.(Dial); ok {
			s.Connected(dial.Link, dial.Host, "10.0.0.1", start)
			m.links[dial.Link.Node.ID] = dial.Link
		}
	}
	return m
}

// receive delivers a packet from node n and returns a summary of the resulting actions. Saves complete
// immediately.
func (m *testNode) receive(n int, p *wire.Packet, change func(*wire.Packet)) string {
	m.t.Helper()
	node := m.Node(id(n))
	p.Header = wire.Header{Sender: node.ID, Slots: node.shardMaster().claims, CurrentEpoch: m.currentEpoch,
		ConfigEpoch: node.shardMaster().ConfigEpoch, IP: node.IP, Port: 7000, BusPort: 17000, Flags: uint16(node.Flags)}
	if node.Master != nil {
		p.Master = node.Master.ID
	}
	if change != nil {
		change(p)
	}
	m.Received(m.links[node.ID], p, m.now)
	return m.drainActions()
}

func (m *testNode) drainActions() string {
	var summary []string
	for {
		m.Turn(m.now)
		actions := m.Take()
		if len(actions) == 0 {
			return strings.Join(summary, ", ")
		}
		for _, a := range actions {
			switch a := a.(type) {
			case Save:
				m.Saved(nil, m.now)
			case Send:
				if a.Packet.Type != wire.Ping && a.Packet.Type != wire.Pong {
					summary = append(summary, fmt.Sprintf("%v to %s", a.Packet.Type, a.Link.Node.ID[38:]))
				}
			case Follow:
				summary = append(summary, "follow "+a.Master.ID[38:])
			case DeleteKeys:
				summary = append(summary, fmt.Sprintf("delete %v", a.Slots))
			}
		}
	}
}

// A master votes at most once per epoch, and only for a replica whose master has failed and whose slot
// claim is current.
func TestVotes(t *testing.T) {
	request := func(change func(*wire.Packet)) func(*testNode) string {
		return func(m *testNode) string {
			return m.receive(4, &wire.Packet{Type: wire.AuthRequest}, func(p *wire.Packet) {
				p.CurrentEpoch = m.currentEpoch + 1
				if change != nil {
					change(p)
				}
			})
		}
	}
	failed := func(m *testNode) string { return m.receive(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil) }
	wait := func(m *testNode) string { m.now = m.now.Add(2*m.conf.NodeTimeout + 1); return "" }
	for _, c := range []struct {
		name string
		want string // output of the last step
		do   []func(*testNode) string
	}{
		{"its master has failed", "auth-ack to 04", []func(*testNode) string{failed, request(nil)}},
		{"its master is up", "", []func(*testNode) string{request(nil)}},
		{"manual failover while the master is up", "auth-ack to 04", []func(*testNode) string{
			request(func(p *wire.Packet) { p.Marks = wire.Forced })}},
		{"again in the same epoch", "", []func(*testNode) string{failed, request(nil), wait,
			request(func(p *wire.Packet) { p.CurrentEpoch-- })}},
		{"again too soon", "", []func(*testNode) string{failed, request(nil), request(nil)}},
		{"again later", "auth-ack to 04", []func(*testNode) string{failed, request(nil), wait, request(nil)}},
		{"an old epoch", "", []func(*testNode) string{failed, request(func(p *wire.Packet) { p.CurrentEpoch = 2 })}},
		{"a slot has a newer owner", "", []func(*testNode) string{failed, request(func(p *wire.Packet) { p.ConfigEpoch = 1; p.Slots.Add(150) })}},
	} {
		m, got := newTestNode(t), ""
		for _, step := range c.do {
			got = step(m)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// A vote is sent only after it is persisted, and never if the disk is full.
func TestVoteWaitsForTheDisk(t *testing.T) {
	for _, failure := range []error{nil, fmt.Errorf("no space left on device")} {
		m := newTestNode(t)
		m.drainActions()
		m.now = m.now.Add(time.Second)
		m.Received(m.links[id(2)], &wire.Packet{Type: wire.Fail, Failed: id(3), Header: wire.Header{Sender: id(2)}}, m.now)
		m.Received(m.links[id(4)], &wire.Packet{Type: wire.AuthRequest, Header: wire.Header{Sender: id(4), Master: id(3),
			CurrentEpoch: 4, ConfigEpoch: 3}}, m.now)
		m.Turn(m.now)
		votes := func() (n int) {
			for _, a := range m.Take() {
				if send, ok := a.(Send); ok && send.Packet.Type == wire.AuthAck {
					n++
				}
			}
			return n
		}
		if n := votes(); n != 0 {
			t.Errorf("%d votes were sent before the save", n)
		}
		m.Saved(failure, m.now)
		if n, want := votes(), map[bool]int{true: 1, false: 0}[failure == nil]; n != want {
			t.Errorf("%d votes after the save returned %v, want %d", n, failure, want)
		}
	}
}

// When two masters claim a slot, the higher config epoch wins.
func TestClaims(t *testing.T) {
	claim := func(epoch uint64, from, to int) func(*wire.Packet) {
		return func(p *wire.Packet) {
			p.ConfigEpoch, p.CurrentEpoch = epoch, max(epoch, p.CurrentEpoch)
			for slot := from; slot <= to; slot++ {
				p.Slots.Add(slot)
			}
		}
	}
	for _, c := range []struct {
		name   string
		before func(*testNode)
		change func(*wire.Packet)
		want   string
		owner  int // expected owner of slot 99
	}{
		{"newer claim to some of our slots", nil, claim(9, 98, 99), "delete [98 99]", 2},
		{"newer claim to all of our slots", nil, claim(9, 0, 99), "follow 02, update to 03, update to 04", 2},
		{"an older claim", func(m *testNode) { m.self.ConfigEpoch = 8 }, claim(2, 98, 99), "update to 02", 1},
		{"a slot that we are importing", func(m *testNode) {
			m.setOwner(99, m.Node(id(3)))
			if err := m.SetImporting(99, id(3)); err != nil {
				t.Fatal(err)
			}
		}, claim(9, 99, 99), "", 3},
	} {
		m := newTestNode(t)
		m.conf.ReplicaMigration = true
		m.drainActions()
		if c.before != nil {
			c.before(m)
			m.drainActions()
		}
		if got := m.receive(2, &wire.Packet{Type: wire.Pong}, c.change); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
		if got := m.Owner(99).ID; got != id(c.owner) {
			t.Errorf("%s: slot 99 belongs to %s", c.name, got)
		}
	}
}

// A master regains a lost slot while it is still deleting that slot's old keys. It does not serve the
// slot until the deletion finishes.
func TestRegainedSlotWaitsForDeletion(t *testing.T) {
	m := newTestNode(t)
	m.health.up = true
	m.routeAll()
	claim := func(epoch uint64) func(*wire.Packet) {
		return func(p *wire.Packet) { p.ConfigEpoch, p.CurrentEpoch = epoch, epoch; p.Slots.Add(99) }
	}
	if got := m.receive(2, &wire.Packet{Type: wire.Pong}, claim(9)); got != "delete [99]" {
		t.Fatal(got)
	}
	if err := m.SetImporting(99, id(2)); err == nil {
		t.Error("SetImporting succeeded on a slot with stale keys")
	}
	if err := m.SetOwner(99, id(1), 0); err != nil {
		t.Fatal(err)
	}
	if m.Route(99) != 0 || m.Route(98) != Serve {
		t.Error("want slot 99 unavailable and slot 98 served")
	}
	if m.Deleted(99); m.Route(99) != Serve {
		t.Error("slot 99 is not served after its stale keys were deleted")
	}
}

// On a config epoch collision, the master with the lower ID bumps its epoch once a majority of the
// masters confirms its slots.
func TestEpochsCollide(t *testing.T) {
	m := newTestNode(t)
	m.self.ConfigEpoch = 2
	m.saveAndAnnounce()
	m.drainActions()
	if m.receive(2, &wire.Packet{Type: wire.Pong}, nil); m.self.ConfigEpoch != 2 {
		t.Error("a PONG for an earlier epoch counted as an endorsement")
	}
	m.receive(2, &wire.Packet{Type: wire.Pong}, nil)
	if m.self.ConfigEpoch != 4 || m.Node(id(2)).ConfigEpoch != 2 {
		t.Errorf("epochs %d and %d, want 4 and 2", m.self.ConfigEpoch, m.Node(id(2)).ConfigEpoch)
	}
}

// Gossip does not re-add a forgotten node for one minute.
func TestForget(t *testing.T) {
	m := newTestNode(t)
	if err := m.Forget(id(4)); err != nil {
		t.Fatal(err)
	}
	gossip := []wire.Gossip{{ID: id(4), IP: "10.0.0.4", Port: 7000, BusPort: 17000, Flags: uint16(Replica)}}
	m.receive(2, &wire.Packet{Type: wire.Pong, Gossip: gossip}, nil)
	if m.Node(id(4)) != nil {
		t.Error("gossip re-added the forgotten node immediately")
	}
	m.now = m.now.Add(forgetTTL + 1)
	m.forgetExpired()
	m.receive(2, &wire.Packet{Type: wire.Pong, Gossip: gossip}, nil)
	if m.Node(id(4)) == nil {
		t.Error("gossip did not re-add the node after the ban expired")
	}
}

// When a known node connects from a new IP address, its address is updated and the old link is closed.
func TestNodeAddressChanges(t *testing.T) {
	m := newTestNode(t)
	l := m.Accept(nil, "10.0.0.9", "10.0.0.1", m.now)
	m.links[id(2)] = l
	m.receive(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.IP = "" })
	if n := m.Node(id(2)); n.IP != "10.0.0.9" || n.outbound != nil && n.outbound.open {
		t.Errorf("address not updated or old link still open: IP is %s", n.IP)
	}
}

// A master accepts MFSTART from a new replica that has not yet announced its role.
func TestNewReplicaTakesOver(t *testing.T) {
	m := newTestNode(t)
	m.receive(2, &wire.Packet{Type: wire.ManualStart}, func(p *wire.Packet) { p.Master = m.self.ID })
	if m.manualFailover.replica != m.Node(id(2)) {
		t.Errorf("manual failover replica = %v, want node 2", m.manualFailover.replica)
	}
}

// Idle connections from unidentified peers cannot exhaust file descriptors.
func TestUnidentifiedLinksAreLimited(t *testing.T) {
	m := newTestNode(t)
	n := 0
	for ; !m.Crowded() && n < 1000; n++ {
		m.Accept(nil, "10.0.0.9", "10.0.0.1", m.now)
	}
	if want := len(m.Nodes()) + maxUnidentifiedLinks; n != want {
		t.Errorf("accepted %d links, want %d", n, want)
	}
}

// When the other end of a slot migration fails over, the migration continues with the promoted replica.
func TestMigrationSurvivesFailover(t *testing.T) {
	m := newTestNode(t)
	if err := errors.Join(m.SetMigrating(5, id(3)), m.SetImporting(300, id(3))); err != nil {
		t.Fatal(err)
	}
	leads := func(p *wire.Packet) {
		p.Master, p.ConfigEpoch, p.CurrentEpoch = "", 9, 9
		p.Slots.Add(300)
	}
	m.receive(4, &wire.Packet{Type: wire.Pong}, leads)
	m.receive(3, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Master = id(4) })
	m.receive(4, &wire.Packet{Type: wire.Pong}, leads)
	if to, from := m.Migrating(5), m.Importing(300); to != m.Node(id(4)) || from != to || m.Owner(300) != to {
		t.Errorf("migrating to %s, importing from %s, which owns it: %v", to.ID, from.ID, m.Owner(300) == from)
	}
}

// A migrated slot does not revert to a source that missed the end of the migration, however high the
// source's epoch is. Once the source has dropped the slot, it may claim it again normally.
func TestMigratedSlotIsDefended(t *testing.T) {
	m := newTestNode(t)
	if err := errors.Join(m.SetImporting(150, id(2)), m.SetOwner(150, id(1), 0)); err != nil {
		t.Fatal(err)
	}
	claim := func(epoch uint64, has bool) func(p *wire.Packet) {
		return func(p *wire.Packet) {
			if p.ConfigEpoch, p.CurrentEpoch = epoch, epoch; has {
				p.Slots.Add(150)
			}
		}
	}
	m.receive(2, &wire.Packet{Type: wire.Pong}, claim(50, true))
	if m.Owner(150) != m.self || m.self.ConfigEpoch <= 50 {
		t.Errorf("slot 150 belongs to %s, and our epoch is %d", m.Owner(150).ID, m.self.ConfigEpoch)
	}
	m.receive(2, &wire.Packet{Type: wire.Pong}, claim(50, false))
	m.receive(2, &wire.Packet{Type: wire.Pong}, claim(90, true))
	if m.Owner(150) != m.Node(id(2)) {
		t.Error("a later claim did not win slot 150")
	}
}

// Only the first imported slot needs a full save, which persists the epoch. Later slots are appended to
// nodes.conf, and the file still loads if the last append is torn.
func TestMigratedSlotIsAppended(t *testing.T) {
	m := newTestNode(t)
	var file []byte
	take := func(slot int) (saves, appends int) {
		if err := errors.Join(m.SetImporting(slot, id(2)), m.SetOwner(slot, id(1), 0)); err != nil {
			t.Fatal(err)
		}
		m.Turn(m.now)
		for actions := m.Take(); len(actions) > 0; actions = m.Take() {
			for _, a := range actions {
				switch a := a.(type) {
				case Save:
					saves, file = saves+1, a.Text
					m.Saved(nil, m.now)
				case Note:
					appends, file = appends+1, append(file, a.Text...)
					if m.Keeps(slot) {
						t.Errorf("slot %d is reported as persisted before the append", slot)
					}
					m.Noted(nil, m.now)
				}
			}
		}
		if !m.Keeps(slot) {
			t.Errorf("slot %d is not persisted", slot)
		}
		return saves, appends
	}
	if saves, appends := take(150); saves != 1 || appends != 0 {
		t.Errorf("first slot: %d saves, %d appends", saves, appends)
	}
	for slot := 151; slot < 154; slot++ {
		if saves, appends := take(slot); saves != 0 || appends != 1 {
			t.Errorf("slot %d: %d saves, %d appends", slot, saves, appends)
		}
	}
	for cut := range len(takenSlotsPrefix) + 4 { // the last line is applied completely or not at all
		s, err := Load(file[:len(file)-cut], config(), options(), m.now)
		if err != nil {
			t.Fatalf("%d bytes are missing: %v", cut, err)
		}
		if got := s.Owner(152) == s.self && (s.Owner(153) == s.self) == (cut == 0) && s.Importing(152) == nil; !got {
			t.Errorf("%d bytes are missing: slot 153 belongs to %v", cut, s.Owner(153))
		}
	}
	if _, err := Load(file[:bytes.Index(file, []byte("vars"))+10], config(), options(), m.now); err == nil {
		t.Error("a file without its epochs is accepted")
	}
	m.conf.SyncMoves = true
	if saves, appends := take(154); saves != 1 || appends != 0 {
		t.Errorf("with SyncMoves: %d saves, %d appends", saves, appends)
	}
}

// Keys may migrate as soon as a slot is open, so every change of the migrating or importing state must
// survive a restart.
func TestOpenSlotIsAppended(t *testing.T) {
	m := newTestNode(t)
	m.saveAndAnnounce()
	var file []byte
	for _, step := range []struct {
		do   func() error
		want string // migration state of slot 50 (owned by this node) and slot 150
	}{
		{func() error { return m.SetMigrating(50, id(2)) }, "to " + id(2)},
		{func() error { return m.SetImporting(150, id(2)) }, "to " + id(2) + " from " + id(2)},
		{func() error { m.SetStable(50); return nil }, " from " + id(2)},
		{func() error { m.SetStable(150); return nil }, ""},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		m.Turn(m.now)
		for actions := m.Take(); len(actions) > 0; actions = m.Take() {
			for _, a := range actions {
				switch a := a.(type) {
				case Save:
					file = a.Text
					m.Saved(nil, m.now)
				case Note:
					file = append(file, a.Text...)
					m.Noted(nil, m.now)
				}
			}
		}
		s, err := Load(file, config(), options(), m.now)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if to := s.Migrating(50); to != nil {
			got = "to " + to.ID
		}
		if from := s.Importing(150); from != nil {
			got += " from " + from.ID
		}
		if got != step.want {
			t.Errorf("after a restart: %q, want %q. The file:\n%s", got, step.want, file)
		}
	}
}

// If an imported slot is lost again before its ownership is appended to nodes.conf, the slot is not
// written.
func TestLostSlotIsNotAppended(t *testing.T) {
	m := newTestNode(t)
	m.saveAndAnnounce()
	m.Turn(m.now)
	if err := errors.Join(m.SetImporting(150, id(2)), m.SetOwner(150, id(1), 0)); err != nil {
		t.Fatal(err)
	}
	m.persist.taken, m.persist.opened = []int{150, 151}, nil
	m.Saved(nil, m.now)
	m.persist.dirty = false
	m.Take()
	m.Turn(m.now)
	if a := m.Take(); len(a) != 1 || string(a[0].(Note).Text) != takenSlotsPrefix+"150\n" {
		t.Errorf("%v", a)
	}
}

// Hurry, which makes a save of nodes.conf urgent, triggers a second save only if the state changed
// after the current save began.
func TestHurryWritesNothingTwice(t *testing.T) {
	m := newTestNode(t)
	saves := func() (n int) {
		m.Turn(m.now)
		for _, a := range m.Take() {
			if _, ok := a.(Save); ok {
				n++
			}
		}
		return n
	}
	m.saveAndAnnounce()
	if n := saves(); n != 1 {
		t.Fatalf("%d saves, want 1", n)
	}
	m.Hurry()
	if m.Saved(nil, m.now); saves() != 0 {
		t.Error("unchanged state was saved again")
	}
	m.saveAndAnnounce()
	saves()
	m.persist.dirty = true // a non-urgent change
	m.Hurry()
	if m.Saved(nil, m.now); saves() != 1 {
		t.Error("a change made during the save was not saved immediately")
	}
}
