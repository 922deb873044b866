package failover

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// prefer returns the command that sets no-loss-prefer.
func prefer(what string) Set {
	return Set{Name: "m", Edits: []Edit{{"no-loss-prefer", []string{what}}}}
}

// With no-loss-prefer availability, the in-sync set may shrink to the master alone, and promoting a
// non-member starts a new set.
func TestPreferAvailability(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	alone := CopySet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA}, Why: "is slow"}
	wantReason(t, "master only, safety preferred", l.do(alone), BadValue)
	wantReason(t, "prefer", l.do(prefer("availability")), "")
	alone.Version = l.m().Safety.Version
	wantReason(t, "alone", l.do(alone), "")
	if s := l.m().Safety; !s.Kept || len(s.Set) != 1 || l.m().noLossState(false) != "degraded" {
		t.Errorf("%+v is %s", s, l.m().noLossState(false))
	}
	l.claimBy("s1")
	wantReason(t, "select a non-member", l.do(Select{Stand: l.precondition(), Pick: addr3, Copy: "cc"}), "")
	if s := l.m().Safety; s.Kept || s.Leader != copyC || !slices.Equal(s.Set, []Copy{copyC}) {
		t.Errorf("%+v", s)
	}
}

// Each no-loss option lists its valid values in errors, and is written to sentinel.conf only if it
// differs from the default.
func TestNoLossSettings(t *testing.T) {
	for _, c := range []struct{ option, good, std, bad, takes string }{
		{"no-loss", "yes", "no", "maybe", "yes or no"},
		{"min-ack-replicas", "2", "1", "16", "from 1 to 15"},
		{"min-ack-replicas", "15", "1", "0", "from 1 to 15"},
		{"ack-patience-milliseconds", "100", "500", "0", "at least 1"},
		{"no-loss-reads", "lease", "confirm", "remote", "confirm, lease or local"},
		{"no-loss-reads", "local", "CONFIRM", "", "confirm, lease or local"},
		{"no-loss-prefer", "availability", "safety", "speed", "safety or availability"},
	} {
		s := DefaultSettings(2)
		set := func(v string) error { return s.Set(Edit{c.option, []string{v}}) }
		if err := set(c.good); err != nil {
			t.Fatal(err)
		}
		if got := s.Directives(); !slices.ContainsFunc(got, func(e Edit) bool { return e.Option == c.option && e.Values[0] == c.good }) {
			t.Errorf("%s %s is not among %v", c.option, c.good, got)
		}
		if bad, ok := set(c.bad).(*InvalidValueError); !ok || !strings.Contains(bad.Takes, c.takes) {
			t.Errorf("%s %q: %+v", c.option, c.bad, bad)
		}
		if err := set(c.std); err != nil || slices.ContainsFunc(s.Directives(), func(e Edit) bool { return e.Option == c.option }) {
			t.Errorf("%s %s: default was rejected or written to the file (err = %v)", c.option, c.std, err)
		}
	}
}

// The degraded and blocked states are published after a delay, and recovery is published too.
func TestNoLossAlerts(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2, addr3)).commit(Set{Name: "m", Edits: []Edit{{"no-loss", []string{"yes"}}}})
	b.commit(Lead{Name: "m", Copy: copyA})
	version, stuck := uint64(0), false
	set := func(reason string, copies ...Copy) {
		b.commit(CopySet{Name: "m", Term: 1, Version: version, Set: copies, Why: reason})
		version++
	}
	events := func(d time.Duration, want string) {
		t.Helper()
		for end := b.now.Add(d); b.now.Before(end); {
			b.now = b.now.Add(stallThreshold / 2)
			node := Node{Master: "m", Addr: addr1}
			b.step(LinkUp{At: b.now, Node: node}).step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
			b.step(InfoReply{At: b.now, Node: node, Info: Info{Role: RoleMaster, NoLoss: Standing{On: true, Leads: true, Copy: "aa", Term: 1, Version: version, Stuck: stuck}}})
		}
		var got []string
		for _, a := range b.all {
			if p, ok := a.(Publish); ok && strings.Contains(p.Event, "no-loss") || ok && strings.Contains(p.Event, "copy") {
				_, reason, _ := strings.Cut(p.Payload, "#")
				got = append(got, strings.TrimSpace(p.Event+" "+reason))
			}
		}
		b.all = nil
		if s := strings.Join(got, "; "); s != want {
			t.Errorf("%s\nwant %s", s, want)
		}
	}
	set("", copyA, copyB)
	set("", copyA, copyB, copyC)
	const has = " has all acknowledged writes"
	events(2*noLossAlertDelay, "+copy-in 10.0.0.1:6379"+has+"; +no-loss; +copy-in 10.0.0.2:6379"+has+"; +copy-in 10.0.0.3:6379"+has)
	set("is slow", copyA, copyB)
	events(noLossAlertDelay/2, "-copy-out 10.0.0.3:6379 is slow")
	events(noLossAlertDelay, "+no-loss-degraded")
	stuck = true
	events(2*noLossAlertDelay, "+no-loss-blocked")
	stuck = false
	set("", copyA, copyB, copyC)
	events(noLossAlertDelay/2, "+copy-in 10.0.0.3:6379"+has+"; -no-loss-degraded; -no-loss-blocked")
}

// A blocked master is polled every second, so that the end of the outage is not reported late.
func TestBlockedMasterIsPolledOften(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		b := newFixture(t, nil)
		b.commit(formCommand("m", addr1)).commit(Set{Name: "m", Edits: []Edit{{"no-loss", []string{"yes"}}}})
		b.commit(Lead{Name: "m", Copy: copyA})
		node := Node{Master: "m", Addr: addr1}
		b.step(LinkUp{At: b.now, Node: node})
		for end := b.now.Add(2 * newLinkPeriod); b.now.Before(end); {
			b.now = b.now.Add(stallThreshold / 2)
			b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
			b.step(InfoReply{At: b.now, Node: node, Info: Info{Role: RoleMaster, NoLoss: Standing{On: true, Leads: true, Copy: "aa", Term: 1, Stuck: stuck}}})
		}
		w := b.m.watches[0]
		if period := b.m.infoPeriod(w, w.master); (period == time.Second) != stuck {
			t.Errorf("blocked %v: INFO every %v", stuck, period)
		}
	}
}
