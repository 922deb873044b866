package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// No-loss mode from sentinel.conf is enabled as soon as possible. Until then, the sentinel reports what
// blocks it.
func TestNoLossFromConfigFile(t *testing.T) {
	yes := Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}}
	no := Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"no"}}}}
	fresh := Standing{Copy: "aa"}
	for name, c := range map[string]struct {
		standing Standing // the master's no-loss state
		replicas int      // number of in-sync replicas
		log      []Body
		outdated string
		late     bool // the file is read after log is committed
		edited   []string
		proposes bool
		waits    string // expected substring of NotInForce; empty if nothing is pending
		event    string // expected last event
	}{
		"immediately":                  {standing: fresh, replicas: 2, proposes: true, waits: "about to be committed"},
		"no replica":                   {standing: fresh, waits: "requires 1 in-sync replicas", event: "-no-loss-impossible"},
		"an unconfirmed Redis":         {replicas: 2, waits: "is not confirmed yet", event: "-no-loss-impossible"},
		"an old sentinel":              {standing: fresh, replicas: 2, outdated: "10.0.1.9:1", waits: "the sentinel at 10.0.1.9:1 does not support", event: "-no-loss-impossible"},
		"other sentinels":              {standing: Standing{Copy: "aa", On: true, Leads: true, Term: 7}, replicas: 2, waits: "supervised by another sentinel cluster", event: "-no-loss-impossible"},
		"already enabled by a peer":    {standing: fresh, replicas: 2, log: []Body{yes}},
		"disabled by a client":         {standing: fresh, log: []Body{no}, event: "-setting-ignored"},
		"previously disabled":          {standing: fresh, replicas: 2, late: true, log: []Body{yes, no}, event: "-setting-ignored"},
		"disabled, then added to file": {standing: fresh, replicas: 2, late: true, edited: []string{"no-loss"}, log: []Body{yes, no}, proposes: true, waits: "about to be committed"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.m = New(Config{ID: "s1", Boot: "1", Now: baseTime, Asked: map[string]Asked{"m": {Edits: yes.Edits, Edited: c.edited}}})
			asked := b.m.pending
			if c.late {
				b.m.pending = map[string]*pendingSettings{}
			}
			b.commit(formCommand("m", addr1, addr2, addr3))
			b.step(Quorum{At: b.now, Formed: true, Leader: "s1", Voters: []string{"s1", "s2"}, Outdated: c.outdated})
			for _, body := range c.log {
				b.commit(body)
			}
			b.m.pending = asked
			for end := b.now.Add(pendingWarnDelay + time.Second); b.now.Before(end); {
				b.now = b.now.Add(clock.StallThreshold / 2)
				for i, addr := range []Addr{addr1, addr2, addr3} {
					node := Node{Master: "m", Addr: addr}
					info := Info{Role: RoleMaster, Priority: 100, NoLoss: c.standing}
					if i > 0 {
						info = Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: i <= c.replicas, Offset: 9, Priority: 100, NoLoss: Standing{Copy: "bb"}}
					}
					b.step(LinkUp{At: b.now, Node: node})
					b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
					b.step(InfoReply{At: b.now, Node: node, Info: info})
				}
				b.step(Tick{At: b.now})
			}
			if got := strings.Contains(formatActions[Propose](b.all), "no-loss [yes]"); got != c.proposes {
				t.Errorf("proposed: %v", got)
			}
			if got := b.m.NotInForce("m"); (got == "") != (c.waits == "") || !strings.Contains(got, c.waits) {
				t.Errorf("NotInForce = %q, want %q", got, c.waits)
			}
			event := ""
			for _, a := range b.all {
				if p, ok := a.(Publish); ok && (p.Event == "-no-loss-impossible" || p.Event == "-setting-ignored") {
					event = p.Event
				}
			}
			if event != c.event {
				t.Errorf("event %q, want %q", event, c.event)
			}
		})
	}
}

// If the config files differ, one wins, and the other sentinels report their ignored directives.
func TestConflictingConfigFiles(t *testing.T) {
	b := newFixture(t, nil)
	b.m = New(Config{ID: "s1", Boot: "1", Now: baseTime, Asked: map[string]Asked{"m": {Edits: []Edit{
		{Option: "quorum", Values: []string{"2"}}, {Option: "down-after-milliseconds", Values: []string{"5000"}}, {Option: "auth-pass", Values: []string{"secret"}},
		{Option: "rename-command", Values: []string{"CONFIG", "c1"}}, {Option: "parallel-syncs", Values: []string{"1"}},
	}}}})
	b.commit(formCommand("m", addr1)).step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2"}})
	const reason = " #set in sentinel.conf, but the cluster-wide value is "
	var got []string
	for line := range strings.Lines(formatActions[Publish](b.all)) {
		if rest, ok := strings.CutPrefix(line, "-setting-ignored master m 10.0.0.1 6379 "); ok {
			configured, agreed, _ := strings.Cut(rest, reason)
			agreed, _, _ = strings.Cut(agreed, ":")
			got = append(got, configured+" / "+agreed)
		}
	}
	want := "down-after-milliseconds 5000 / 30000, auth-pass ****** / none, rename-command CONFIG c1 / none"
	if strings.Join(got, ", ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, ", "), want)
	}
	if text := b.m.NotInForce("m"); text != "" {
		t.Error(text)
	}
	ignored := func() string { return fmt.Sprint(b.m.Ignored(b.now, "m")) }
	if got, want := ignored(), "[{down-after-milliseconds [5000] 30000} {auth-pass [******] none} {rename-command [CONFIG c1] none}]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	b.commit(Set{Name: "m", Edits: []Edit{{Option: "down-after-milliseconds", Values: []string{"7000"}}, {Option: "auth-pass", Values: []string{"x"}}}})
	if got, want := ignored(), "[{rename-command [CONFIG c1] none}]"; got != want {
		t.Errorf("after SENTINEL SET: got  %s\nwant %s", got, want)
	}
	if lines := b.m.Ignored(b.now.Add(ignoredTTL), "m"); len(lines) > 0 {
		t.Errorf("an hour later: %v", lines)
	}
}
