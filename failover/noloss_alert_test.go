package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/noloss"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// The degraded and blocked states are published after a delay, and recovery is published too.
func TestNoLossAlerts(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2, addr3)).commit(Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}})
	b.commit(state.StartTerm{Name: "m", Copy: copyA})
	version, stuck := uint64(0), false
	set := func(reason string, copies ...Copy) {
		b.commit(state.ChangeInSyncSet{Name: "m", Term: 1, Version: version, Set: copies, Why: reason})
		version++
	}
	events := func(d time.Duration, want string) {
		t.Helper()
		for end := b.now.Add(d); b.now.Before(end); {
			b.now = b.now.Add(clock.StallThreshold / 2)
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
	events(2*noloss.NoLossAlertDelay, "+copy-in 10.0.0.1:6379"+has+"; +no-loss; +copy-in 10.0.0.2:6379"+has+"; +copy-in 10.0.0.3:6379"+has)
	set("is slow", copyA, copyB)
	events(noloss.NoLossAlertDelay/2, "-copy-out 10.0.0.3:6379 is slow")
	events(noloss.NoLossAlertDelay, "+no-loss-degraded")
	stuck = true
	events(2*noloss.NoLossAlertDelay, "+no-loss-blocked")
	stuck = false
	set("", copyA, copyB, copyC)
	events(noloss.NoLossAlertDelay/2, "+copy-in 10.0.0.3:6379"+has+"; -no-loss-degraded; -no-loss-blocked")
}

// A blocked master is polled every second, so that the end of the outage is not reported late.
func TestBlockedMasterIsPolledOften(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		b := newFixture(t, nil)
		b.commit(formCommand("m", addr1)).commit(Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}})
		b.commit(state.StartTerm{Name: "m", Copy: copyA})
		node := Node{Master: "m", Addr: addr1}
		b.step(LinkUp{At: b.now, Node: node})
		for end := b.now.Add(2 * monitor.NewLinkPeriod); b.now.Before(end); {
			b.now = b.now.Add(clock.StallThreshold / 2)
			b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
			b.step(InfoReply{At: b.now, Node: node, Info: Info{Role: RoleMaster, NoLoss: Standing{On: true, Leads: true, Copy: "aa", Term: 1, Stuck: stuck}}})
		}
		w := b.m.watches[0]
		if period := w.InfoPeriod(w.Master); (period == time.Second) != stuck {
			t.Errorf("blocked %v: INFO every %v", stuck, period)
		}
	}
}
