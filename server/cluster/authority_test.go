package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// script carries out steps, one after the other, and compares what each says.
type script []struct {
	do   func(*member) string
	want string
}

func (steps script) run(t *testing.T) {
	t.Helper()
	m := newMember(t)
	m.now = m.now.Add(5 * time.Second) // it has seen the others for a while, and serves
	m.Tick(m.now)
	m.decisions()
	for i, step := range steps {
		if got := step.do(m); got != step.want {
			t.Errorf("step %d: %q, want %q", i+1, got, step.want)
		}
	}
}

// told is what a member answers an order, and what it decides.
func told(order func(*member) error) func(*member) string {
	return func(m *member) string {
		err := order(m)
		if decided := m.decisions(); err == nil {
			return decided
		}
		return err.Error()
	}
}

const testLog = "c0ffee"

func obey(change uint64) func(*member) string {
	return told(func(m *member) error { return m.Obey(Order{testLog, change}) })
}

func epochOf(change, given uint64) uint64 { return change*changeEpochs + given*givenEpochs }

// ownSlots are those of the member.
func ownSlots() []int { return allSlots()[:100] }

func leadBy(change, given uint64, asked time.Duration) func(*member) string {
	return told(func(m *member) error {
		return m.LeadBy(Order{testLog, change}, epochOf(change, given), m.now.Add(asked), ownSlots())
	})
}

func followBy(change, given uint64, n int) func(*member) string {
	return told(func(m *member) error { return m.FollowBy(Order{testLog, change}, epochOf(change, given), id(n)) })
}

// claims has node n claim slots of the member with this epoch, and tells who has them then.
func claims(n int, epoch uint64) func(*member) string {
	return func(m *member) string {
		decided := m.hears(n, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
			p.ConfigEpoch, p.CurrentEpoch = epoch, max(epoch, p.CurrentEpoch)
			p.Slots.Add(5)
		})
		return strings.TrimSpace(serves(m) + " " + decided)
	}
}

// serves tells who owns slot 5, and whether the member answers for it.
func serves(m *member) string {
	word := "closed"
	if m.Route(5)&Serve != 0 {
		word = "served"
	}
	return m.Owner(5).ID[38:] + " " + word
}

func wait(d time.Duration) func(*member) string {
	return func(m *member) string {
		m.now = m.now.Add(d)
		m.standing.due = true
		m.decisions()
		return serves(m)
	}
}

const old = "This order is outdated"

// restart loads what is on disk, and tells whom the member obeys then.
func restart(m *member) string {
	s, err := Load(m.File(), m.conf, m.opt, m.now)
	if err != nil {
		return err.Error()
	}
	return s.authority.text()
}

// A promise holds against older and other orders, and says the same when it is asked for twice.
func TestObey(t *testing.T) {
	script{
		{obey(2), "Invalid id of sentinels, or number of a change"},
		{obey(3), ""},
		{obey(3), ""},
		{obey(1), old},
		{obey(5), ""},
		{leadBy(3, 1, 0), old},
		{told(func(m *member) error { return m.Obey(Order{"other", 7}) }), "This node obeys other sentinels"},
		{restart, "c0ffee:5"},
	}.run(t)
	script{ // it has heard of an epoch of that change: another log governs, or has
		{claims(2, epochOf(3, 1)), "02 closed delete [5]"},
		{obey(3), old},
		{func(m *member) string { return fmt.Sprint(m.VotesDecide()) }, "false"},
	}.run(t)
	script{
		{told(func(m *member) error { return m.SetMigrating(5, id(2)) }), ""},
		{obey(3), "Slots are open here. Finish their moves first: redis-cli --cluster fix does it"},
	}.run(t)
}

// Who has promised votes no more, and loses no slots to the bus. A newer claim stops its service until
// the map is known; then only a claim of the log does.
func TestObeyingMaster(t *testing.T) {
	request := func(m *member) string {
		m.hears(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil)
		return m.hears(4, &wire.Packet{Type: wire.AuthRequest}, func(p *wire.Packet) { p.CurrentEpoch++ })
	}
	script{{request, "auth-ack to 04"}}.run(t)
	script{{obey(1), ""}, {request, ""}}.run(t)
	script{
		{obey(1), ""},
		{wait(0), "01 served"},
		{claims(2, 9), "01 closed"},
		{leadBy(1, 1, 0), ""},
		{wait(0), "01 served"},
		{claims(2, epochOf(1, 1)+1), "01 served"}, // a stranger
		{claims(2, epochOf(1, 2)), "01 closed"},
		{leadBy(1, 1, 0), old},
		{followBy(1, 2, 2), "follow 02, update to 03, update to 04"}, // it names its successor
		{leadBy(1, 1, 0), old},
	}.run(t)
}

// A replica that has promised does not count the votes that are still on their way.
func TestPromiseEndsCandidacy(t *testing.T) {
	for _, promises := range []bool{false, true} {
		m := newMember(t)
		m.opt.Silence = func() time.Duration { return 0 }
		if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
			t.Fatal(err)
		}
		asks := m.hears(2, &wire.Packet{Type: wire.Fail, Failed: id(3)}, nil)
		if !strings.Contains(asks, "auth-req to 02") {
			t.Fatalf("it stands for no election: %q", asks)
		}
		if promises {
			obey(1)(m)
		}
		for _, n := range []int{2, 3} {
			m.hears(n, &wire.Packet{Type: wire.AuthAck}, nil)
		}
		if m.self.IsMaster() == promises {
			t.Errorf("promised: %v, leads: %v", promises, m.self.IsMaster())
		}
	}
}

// Whom the log has named leads while a sentinel says so, or all its replicas follow it. After a
// restart a sentinel must say so.
func TestLeaderAsks(t *testing.T) {
	replica := func(m *member) string {
		m.Node(id(4)).Master = m.self
		return ""
	}
	answers := func(late time.Duration, marks wire.Marks) func(*member) string {
		return func(m *member) string {
			m.ping(m.Node(id(4)))
			m.now = m.now.Add(late)
			m.hears(4, &wire.Packet{Type: wire.Pong}, func(p *wire.Packet) { p.Marks = marks })
			return wait(0)(m)
		}
	}
	script{
		{obey(1), ""},
		{leadBy(1, 1, -16*time.Second), "not yet: the question that this answers is too old"},
		{leadBy(1, 1, 0), ""},
		{wait(time.Hour), "01 served"}, // nobody else can lead
		{replica, ""},
		{wait(0), "01 closed"},
		{leadBy(1, 1, 0), ""},
		{wait(15 * time.Second), "01 served"},
		{wait(1), "01 closed"},
		{answers(16*time.Second, 0), "01 closed"}, // it may have been promoted since
		{answers(0, wire.LeadsAlready), "01 closed"},
		{answers(0, 0), "01 served"},
	}.run(t)
}

// A replica that was made a master serves before its disk has that. Until then its packets name its old
// master, who must not believe that it is followed.
func TestNewLeaderIsNoFollower(t *testing.T) {
	m := newMember(t)
	if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
		t.Fatal(err)
	}
	obey(1)(m)
	if err := m.LeadBy(Order{testLog, 1}, epochOf(1, 1), m.now, ownSlots()); err != nil {
		t.Fatal(err)
	}
	if p := m.packet(wire.Pong); p.Master != id(3) || p.Marks&wire.LeadsAlready == 0 {
		t.Errorf("before it is on disk: master %q, marks %b", p.Master, p.Marks)
	}
	m.decisions()
	if p := m.packet(wire.Pong); p.Master != "" || p.Marks&wire.LeadsAlready != 0 {
		t.Errorf("when it is on disk: master %q, marks %b", p.Master, p.Marks)
	}
}

// A master that was away hears of a successor that has given slots away since. It does not tell others that the
// successor has them: their owner would doubt itself.
func TestSuccessorHasLessSlots(t *testing.T) {
	m := newMember(t)
	obey(1)(m)
	leadBy(1, 1, 0)(m)
	m.hears(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { // 5 is its slot, and 6 went to 3
		p.ConfigEpoch, p.CurrentEpoch = epochOf(1, 4), epochOf(1, 4)
		p.Slots.Add(5)
	})
	if err := m.FollowBy(Order{testLog, 1}, epochOf(1, 4), id(2)); err != nil {
		t.Fatal(err)
	}
	if told := m.claim().slots; !told.Has(5) || told.Has(6) {
		t.Errorf("it says that the successor has slot 5: %v, and 6: %v", told.Has(5), told.Has(6))
	}
	m.hears(3, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) {
		p.ConfigEpoch, p.CurrentEpoch = epochOf(1, 3), epochOf(1, 4)
		p.Slots.Add(6)
	})
	if owner := m.Owner(6); owner.ID != id(3) {
		t.Errorf("slot 6 is %s's", owner.ID)
	}
}

// A master that has given slots away by the word of the log sends a message before it says which slots it has
// now. Whoever gets them must not believe that they have stayed there: it would delete the keys.
func TestMessageIsNoClaim(t *testing.T) {
	m := newMember(t)
	slot := 0
	for m.Owner(slot) == nil || m.Owner(slot).ID != id(2) {
		slot++
	}
	m.authority = authority{log: id(9), change: m.self.ConfigEpoch / changeEpochs}
	asked := m.Owner(slot).ConfigEpoch
	newer := func(p *wire.Packet) { p.ConfigEpoch = asked + 1 }
	if m.hears(2, &wire.Packet{Type: wire.Publish}, newer); m.Overruled(slot, asked) {
		t.Error("a message counts as a claim")
	}
	if m.hears(2, &wire.Packet{Type: wire.Ping}, newer); !m.Overruled(slot, asked) {
		t.Error("a claim does not count")
	}
}

// Hearsay stops a master only until a sentinel has answered a question that was asked since.
func TestDoubtEnds(t *testing.T) {
	script{
		{obey(1), ""}, {leadBy(1, 1, 0), ""}, {claims(2, epochOf(1, 2)), "01 closed"},
		{leadBy(1, 1, 0), old},
		{wait(time.Second), "01 closed"},
		{leadBy(1, 1, -2*time.Second), old},
		{leadBy(1, 1, 0), ""},
		{wait(0), "01 served"},
	}.run(t)
}

// A replica that leads from now on may have keys of any slot that the log has given away: its master did not
// come to delete them.
func TestNewLeaderDropsWhatWasGiven(t *testing.T) {
	m := newMember(t)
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
	if err := m.LeadBy(Order{testLog, 1}, epochOf(1, 1), m.now, lead); err != nil {
		t.Fatal(err)
	}
	for _, slot := range lead {
		if m.Outdated(slot) || m.Owner(slot) != m.self {
			t.Fatalf("slot %d is not its own", slot)
		}
	}
	for _, slot := range others {
		if !m.Outdated(slot) {
			t.Fatalf("the keys of slot %d stay", slot)
		}
	}
}

// Free nodes number their epochs above all that the log gave; a master that was not told of its last
// one hears of it. A change without a map raises nothing.
func TestFree(t *testing.T) {
	words := func(epoch uint64) string { return fmt.Sprintf("%d:%d", epoch/changeEpochs, epoch%changeEpochs) }
	free := func(change uint64, last Last) func(*member) string {
		return told(func(m *member) error { return m.Free(Order{testLog, change}, last) })
	}
	bump := func(m *member) string {
		if err := m.Led(); err != nil {
			return "led"
		}
		epoch, _ := m.BumpEpoch()
		return words(epoch)
	}
	script{
		{obey(1), ""}, {bump, "led"}, {free(2, Last{}), ""}, {free(2, Last{}), ""}, {bump, "0:4"}, {obey(1), old}, {obey(3), ""},
	}.run(t)
	script{
		{obey(1), ""}, {free(2, Last{Decided: true, Epoch: epochOf(1, 7), Slots: ownSlots()[1:]}), "delete [0]"},
		{func(m *member) string { return words(m.self.ConfigEpoch) }, words(epochOf(1, 7))}, {bump, "2:2"}, {obey(1), old},
	}.run(t)
	script{{free(2, Last{}), ""}, {obey(1), old}, {obey(3), ""}}.run(t)
	byHand := told(func(m *member) error { return m.FreeByHand() })
	script{{byHand, "No sentinels lead this cluster"}, {obey(3), ""}, {leadBy(3, 1, 0), ""}, {byHand, ""}, {bump, "4:2"}, {obey(3), old}}.run(t)
}

// A node that was away when the masters promised obeys when it is told to follow a leader that the bus
// has told it of.
func TestLatecomerObeys(t *testing.T) {
	script{
		{followBy(1, 1, 2), "not yet: node " + id(2) + " does not lead in that epoch, as far as is known here"},
		{told(func(m *member) error { return m.DelSlots(ownSlots()) }), ""},
		{claims(2, epochOf(1, 1)), "02 closed"},
		{followBy(1, 1, 2), "follow 02"},
		{func(m *member) string { log, _ := m.Authority(); return log }, testLog},
	}.run(t)
}

// A replica whose master has died without its epoch obeys, once the bus has told that there is a map.
func TestReplicaOfADeadMasterObeys(t *testing.T) {
	for _, master := range []string{id(3), ""} {
		m := newMember(t)
		if err := errors.Join(m.DelSlots(ownSlots()), m.Replicate(id(3), 0)); err != nil {
			t.Fatal(err)
		}
		follow := func(change uint64) error { return m.FollowBy(Order{testLog, change}, epochOf(change, 2), master) }
		if err := follow(3); !errors.Is(err, ErrNotYet) {
			t.Errorf("%q, before any map is heard of: %v", master, err)
		}
		m.hears(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch, p.CurrentEpoch = epochOf(3, 1), epochOf(3, 1) })
		if err := follow(1); !errors.Is(err, ErrNotYet) {
			t.Errorf("%q, by an earlier change: %v", master, err)
		}
		if err := follow(3); err != nil || m.VotesDecide() || m.self.Master != m.Node(id(3)) {
			t.Errorf("%q: %v; votes decide: %v", master, err, m.VotesDecide())
		}
	}
}
