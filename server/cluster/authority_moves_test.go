package cluster

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A master that asks the log about a move hears of the decision by its next epoch: the slots that are gone
// belong to the target. That one's claim, which may come first, is no rival's.
func TestLogGivesSlots(t *testing.T) {
	gives := func(m *member) string {
		m.HoldSlots([]int{5, 6}, id(2))
		m.AskLog()
		m.decisions()
		return fmt.Sprint(m.MayAskLog())
	}
	led := func(given uint64, slots []int) func(*member) string {
		return told(func(m *member) error { return m.LeadBy(Order{testLog, 1}, epochOf(1, given), m.now, slots) })
	}
	script{
		{obey(1), ""}, {leadBy(1, 1, 0), ""},
		{gives, "true"},
		{func(m *member) string { return fmt.Sprint(m.Route(7)&Serve, m.Route(5)&Serve) }, "1 0"},
		{claims(2, epochOf(1, 2)), "01 closed"}, // slot 5, which is held
		{func(m *member) string { return fmt.Sprint(m.Route(7) & Serve) }, "1"},
		{led(3, ownSlots()[7:]), "delete [0 1 2 3 4 5 6]"},
		{serves, "02 closed"},
		{func(m *member) string { return fmt.Sprint(m.AwaitsLog()) }, "false"},
	}.run(t)
}

// Who restarts while the log decides leads in a newer epoch only.
func TestRestartWhileLogDecides(t *testing.T) {
	m := newMember(t)
	for _, order := range []func(*member) string{obey(1), leadBy(1, 1, 0)} {
		if got := order(m); got != "" {
			t.Fatal(got)
		}
	}
	m.AskLog()
	m.decisions()
	s, err := Load(m.File(), m.conf, m.opt, m.now)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{false, true} {
		if err := s.LeadBy(Order{testLog, 1}, epochOf(1, uint64(i+1)), m.now, ownSlots()); err != nil {
			t.Fatal(err)
		}
		if got := s.mayAnswer(); got != want || s.MustRenew() == want {
			t.Errorf("order %d: it answers: %v", i+1, got)
		}
	}
}

// A new master enters a cluster that a log leads when it is told that it leads no slots.
func TestNewMasterObeys(t *testing.T) {
	empty := told(func(m *member) error { return m.LeadBy(Order{testLog, 1}, epochOf(1, 5), m.now, nil) })
	script{
		{empty, "not yet: nothing of that change is known here"},
		{told(func(m *member) error { return m.DelSlots(ownSlots()) }), ""},
		{claims(2, epochOf(1, 1)), "02 closed"},
		{empty, ""},
		{func(m *member) string { log, _ := m.Authority(); return log }, testLog},
	}.run(t)
}

// A replica that takes over has the slots that its master was about to take, unless somebody claims them
// by a newer epoch.
func TestPromisedSlots(t *testing.T) {
	for _, newer := range []bool{false, true} {
		m := newMember(t)
		if err := m.DelSlots(ownSlots()); err != nil {
			t.Fatal(err)
		}
		if err := m.Replicate(id(3), 0); err != nil {
			t.Fatal(err)
		}
		m.Promise([]int{150}, 9)
		if newer {
			m.hears(2, &wire.Packet{Type: wire.Ping}, func(p *wire.Packet) { p.ConfigEpoch = 10; p.Slots.Add(150) })
		}
		m.lead()
		if got := m.Owner(150) == m.Myself(); got == newer {
			t.Errorf("the source claims them anew: %v; the replica has them: %v", newer, got)
		}
	}
}
