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

// member is a State in the middle of a cluster: it is node 1 with the slots 0 to 99, and the others
// speak to it through connections that only exist here.
type member struct {
	*State
	t     testing.TB
	links map[string]*Link
}

// Nodes 2 and 3 are masters with the slots 100 to 199 and the rest; node 4 is a replica of 3.
func newMember(t testing.TB) *member {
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
	m := &member{State: s, t: t, links: map[string]*Link{}}
	s.Tick(start)
	for _, a := range s.Take() {
		if dial, ok := a.(Dial); ok {
			s.Connected(dial.Link, dial.Host, "10.0.0.1", start)
			m.links[dial.Link.Node.ID] = dial.Link
		}
	}
	return m
}

// hears handles a packet of node n, and returns what is decided: all is on disk at once.
func (m *member) hears(n int, p *wire.Packet, change func(*wire.Packet)) string {
	m.t.Helper()
	node := m.Node(id(n))
	p.Header = wire.Header{Sender: node.ID, Slots: node.leader().claims, CurrentEpoch: m.currentEpoch,
		ConfigEpoch: node.leader().ConfigEpoch, IP: node.IP, Port: 7000, BusPort: 17000, Flags: uint16(node.Flags)}
	if node.Master != nil {
		p.Master = node.Master.ID
	}
	if change != nil {
		change(p)
	}
	m.Received(m.links[node.ID], p, m.now)
	return m.decisions()
}

func (m *member) decisions() string {
	var words []string
	for {
		m.Turn(m.now)
		actions := m.Take()
		if len(actions) == 0 {
			return strings.Join(words, ", ")
		}
		for _, a := range actions {
			switch a := a.(type) {
			case Save:
				m.Saved(nil, m.now)
			case Send:
				if a.Packet.Type != wire.Ping && a.Packet.Type != wire.Pong {
					words = append(words, fmt.Sprintf("%v to %s", a.Packet.Type, a.Link.Node.ID[38:]))
				}
			case Follow:
				words = append(words, "follow "+a.Master.ID[38:])
			case DeleteKeys:
				words = append(words, fmt.Sprintf("delete %v", a.Slots))
			}
		}
	}
}

// A master votes once in an epoch, for a replica of a failed master with the newest claim.
func TestVotes(t *testing.T) {
	request := func(change func(*wire.Packet)) func(*member) string {
		return func(m *member) string {
			return m.hears(4, &wire.Packet{Type: wire.AuthRequest}, func(p *wire.Packet) {
				p.CurrentEpoch = m.currentEpoch + 1
				if change != nil {
					change(p)
				}
			})
		}
	}
	failed := func(m *member) string { return m.hears(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil) }
	wait := func(m *member) string { m.now = m.now.Add(2*m.conf.NodeTimeout + 1); return "" }
	for _, c := range []struct {
		name string
		want string // of the last step
		do   []func(*member) string
	}{
		{"its master has failed", "auth-ack to 04", []func(*member) string{failed, request(nil)}},
		{"its master is up", "", []func(*member) string{request(nil)}},
		{"its master is up, but an operator wants it", "auth-ack to 04", []func(*member) string{
			request(func(p *wire.Packet) { p.Marks = wire.Forced })}},
		{"again in the same epoch", "", []func(*member) string{failed, request(nil), wait,
			request(func(p *wire.Packet) { p.CurrentEpoch-- })}},
		{"again too soon", "", []func(*member) string{failed, request(nil), request(nil)}},
		{"again later", "auth-ack to 04", []func(*member) string{failed, request(nil), wait, request(nil)}},
		{"an old epoch", "", []func(*member) string{failed, request(func(p *wire.Packet) { p.CurrentEpoch = 2 })}},
		{"a slot has a newer owner", "", []func(*member) string{failed, request(func(p *wire.Packet) { p.ConfigEpoch = 1; p.Slots.Add(150) })}},
	} {
		m, got := newMember(t), ""
		for _, step := range c.do {
			got = step(m)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// A vote leaves when it is on disk, and not at all if the disk is full.
func TestVoteWaitsForTheDisk(t *testing.T) {
	for _, failure := range []error{nil, fmt.Errorf("no space left on device")} {
		m := newMember(t)
		m.decisions()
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
			t.Errorf("%d votes left before the disk had them", n)
		}
		m.Saved(failure, m.now)
		if n, want := votes(), map[bool]int{true: 1, false: 0}[failure == nil]; n != want {
			t.Errorf("%d votes after the disk said %v, want %d", n, failure, want)
		}
	}
}

// Of two claims to a slot the one with the higher config epoch wins.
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
		before func(*member)
		change func(*wire.Packet)
		want   string
		owner  int // of slot 99 afterwards
	}{
		{"a newer claim to a part of ours", nil, claim(9, 98, 99), "delete [98 99]", 2},
		{"a newer claim to all of ours", nil, claim(9, 0, 99), "follow 02, update to 03, update to 04", 2},
		{"an older claim", func(m *member) { m.self.ConfigEpoch = 8 }, claim(2, 98, 99), "update to 02", 1},
		{"a slot that we are importing", func(m *member) {
			m.setOwner(99, m.Node(id(3)))
			if err := m.SetImporting(99, id(3)); err != nil {
				t.Fatal(err)
			}
		}, claim(9, 99, 99), "", 3},
	} {
		m := newMember(t)
		m.conf.ReplicaMigration = true
		m.decisions()
		if c.before != nil {
			c.before(m)
			m.decisions()
		}
		if got := m.hears(2, &wire.Packet{Type: wire.Pong}, c.change); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
		if got := m.Owner(99).ID; got != id(c.owner) {
			t.Errorf("%s: slot 99 belongs to %s", c.name, got)
		}
	}
}

// A slot that comes back while its old keys are being deleted is not served before they are gone.
func TestSlotComesBack(t *testing.T) {
	m := newMember(t)
	m.standing.up = true
	m.routeAll()
	claim := func(epoch uint64) func(*wire.Packet) {
		return func(p *wire.Packet) { p.ConfigEpoch, p.CurrentEpoch = epoch, epoch; p.Slots.Add(99) }
	}
	if got := m.hears(2, &wire.Packet{Type: wire.Pong}, claim(9)); got != "delete [99]" {
		t.Fatal(got)
	}
	if err := m.SetImporting(99, id(2)); err == nil {
		t.Error("old keys may mix with those that are moved here")
	}
	if err := m.SetOwner(99, id(1), 0); err != nil {
		t.Fatal(err)
	}
	if m.Route(99) != 0 || m.Route(98) != Serve {
		t.Error("old keys are served, or others are not")
	}
	if m.Deleted(99); m.Route(99) != Serve {
		t.Error("it is not served although they are gone")
	}
}

// Of two masters with one epoch, the one with the lower ID takes another once a majority endorses its claim.
func TestEpochsCollide(t *testing.T) {
	m := newMember(t)
	m.self.ConfigEpoch = 2
	m.tell()
	m.decisions()
	if m.hears(2, &wire.Packet{Type: wire.Pong}, nil); m.self.ConfigEpoch != 2 {
		t.Error("a PONG to an earlier claim counts")
	}
	m.hears(2, &wire.Packet{Type: wire.Pong}, nil)
	if m.self.ConfigEpoch != 4 || m.Node(id(2)).ConfigEpoch != 2 {
		t.Errorf("epochs %d and %d, want 4 and 2", m.self.ConfigEpoch, m.Node(id(2)).ConfigEpoch)
	}
}

// A forgotten node is not brought back by gossip, for a minute.
func TestForget(t *testing.T) {
	m := newMember(t)
	if err := m.Forget(id(4)); err != nil {
		t.Fatal(err)
	}
	gossip := []wire.Gossip{{ID: id(4), IP: "10.0.0.4", Port: 7000, BusPort: 17000, Flags: uint16(Replica)}}
	m.hears(2, &wire.Packet{Type: wire.Pong, Gossip: gossip}, nil)
	if m.Node(id(4)) != nil {
		t.Error("it came back at once")
	}
	m.now = m.now.Add(forgetFor + 1)
	m.forgetExpired()
	m.hears(2, &wire.Packet{Type: wire.Pong, Gossip: gossip}, nil)
	if m.Node(id(4)) == nil {
		t.Error("it may not come back at all")
	}
}

// A node that calls from another address is found there, and followed there if it is our master.
func TestNodeMoves(t *testing.T) {
	m := newMember(t)
	l := m.Accept(nil, "10.0.0.9", "10.0.0.1", m.now)
	m.links[id(2)] = l
	m.hears(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.IP = "" })
	if n := m.Node(id(2)); n.IP != "10.0.0.9" || n.to != nil && n.to.open {
		t.Errorf("it is looked for at %s", n.IP)
	}
}

// A replica may ask its master to hand over before it has said that it is one.
func TestNewReplicaTakesOver(t *testing.T) {
	m := newMember(t)
	m.hears(2, &wire.Packet{Type: wire.ManualStart}, func(p *wire.Packet) { p.Master = m.self.ID })
	if m.handover.replica != m.Node(id(2)) {
		t.Errorf("it hands over to %v", m.handover.replica)
	}
}

// Strangers who connect and say nothing cannot take all descriptors.
func TestStrangersAreBounded(t *testing.T) {
	m := newMember(t)
	n := 0
	for ; !m.Crowded() && n < 1000; n++ {
		m.Accept(nil, "10.0.0.9", "10.0.0.1", m.now)
	}
	if want := len(m.Nodes()) + strangersMost; n != want {
		t.Errorf("%d are let in, want %d", n, want)
	}
}

// Keys that have moved to a master, or come from one, are with the replica that took its place: the
// move goes on there.
func TestMoveOutlivesFailover(t *testing.T) {
	m := newMember(t)
	if err := errors.Join(m.SetMigrating(5, id(3)), m.SetImporting(300, id(3))); err != nil {
		t.Fatal(err)
	}
	leads := func(p *wire.Packet) {
		p.Master, p.ConfigEpoch, p.CurrentEpoch = "", 9, 9
		p.Slots.Add(300)
	}
	m.hears(4, &wire.Packet{Type: wire.Pong}, leads)
	m.hears(3, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Master = id(4) })
	m.hears(4, &wire.Packet{Type: wire.Pong}, leads)
	if to, from := m.Migrating(5), m.Importing(300); to != m.Node(id(4)) || from != to || m.Owner(300) != to {
		t.Errorf("migrating to %s, importing from %s, which owns it: %v", to.ID, from.ID, m.Owner(300) == from)
	}
}

// A slot that has moved here does not go back to a master that has not heard of it, whatever epoch that
// one has by now. Once it has, it may claim the slot like anybody else.
func TestMovedSlotStays(t *testing.T) {
	m := newMember(t)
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
	m.hears(2, &wire.Packet{Type: wire.Pong}, claim(50, true))
	if m.Owner(150) != m.self || m.self.ConfigEpoch <= 50 {
		t.Errorf("it belongs to %s, and our epoch is %d", m.Owner(150).ID, m.self.ConfigEpoch)
	}
	m.hears(2, &wire.Packet{Type: wire.Pong}, claim(50, false))
	m.hears(2, &wire.Packet{Type: wire.Pong}, claim(90, true))
	if m.Owner(150) != m.Node(id(2)) {
		t.Error("it cannot be taken")
	}
}

// A move of many slots does not wait for the disk at each: our epoch is there since the first one, and a
// line at the end of nodes.conf keeps the others. It also comes back from a file that was cut off.
func TestMovedSlotIsNoted(t *testing.T) {
	m := newMember(t)
	var file []byte
	take := func(slot int) (saves, notes int) {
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
					notes, file = notes+1, append(file, a.Text...)
					if m.Keeps(slot) {
						t.Errorf("slot %d is promised before it is written", slot)
					}
					m.Noted(nil, m.now)
				}
			}
		}
		if !m.Keeps(slot) {
			t.Errorf("slot %d is not kept", slot)
		}
		return saves, notes
	}
	if saves, notes := take(150); saves != 1 || notes != 0 {
		t.Errorf("the first slot: %d saves, %d notes", saves, notes)
	}
	for slot := 151; slot < 154; slot++ {
		if saves, notes := take(slot); saves != 0 || notes != 1 {
			t.Errorf("slot %d: %d saves, %d notes", slot, saves, notes)
		}
	}
	for cut := range len(takenLine) + 4 { // the last line is lost, or whole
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
	if saves, notes := take(154); saves != 1 || notes != 0 {
		t.Errorf("with each write on disk: %d saves, %d notes", saves, notes)
	}
}

// Keys move as soon as a slot is open, so it is open after a restart, too, and closed if it was closed: what
// nodes.conf said before the last command is not enough.
func TestOpenSlotIsNoted(t *testing.T) {
	m := newMember(t)
	m.tell()
	var file []byte
	for _, step := range []struct {
		do   func() error
		want string // of the slots 50, which is ours, and 150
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

// A slot that is no longer ours by the time that the file can be written is not noted.
func TestLostSlotIsNotNoted(t *testing.T) {
	m := newMember(t)
	m.tell()
	m.Turn(m.now)
	if err := errors.Join(m.SetImporting(150, id(2)), m.SetOwner(150, id(1), 0)); err != nil {
		t.Fatal(err)
	}
	m.saving.taken, m.saving.opened = []int{150, 151}, nil
	m.Saved(nil, m.now)
	m.saving.due = false
	m.Take()
	m.Turn(m.now)
	if a := m.Take(); len(a) != 1 || string(a[0].(Note).Text) != takenLine+"150\n" {
		t.Errorf("%v", a)
	}
}

// Who waits for nodes.conf waits for what is being written, and for another file only if something has
// changed since.
func TestHurryWritesNothingTwice(t *testing.T) {
	m := newMember(t)
	saves := func() (n int) {
		m.Turn(m.now)
		for _, a := range m.Take() {
			if _, ok := a.(Save); ok {
				n++
			}
		}
		return n
	}
	m.tell()
	if n := saves(); n != 1 {
		t.Fatalf("%d files are written", n)
	}
	m.Hurry()
	if m.Saved(nil, m.now); saves() != 0 {
		t.Error("the same is written again")
	}
	m.tell()
	saves()
	m.saving.due = true // a change that nobody waits for
	m.Hurry()
	if m.Saved(nil, m.now); saves() != 1 {
		t.Error("what has changed meanwhile is not written at once")
	}
}
