package failover

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// When a former master returns, its unreplicated writes are measured, published and recorded.
func TestLostWrites(t *testing.T) {
	const before, after = "aaaa", "bbbb" // replication IDs of the old and the new master
	idle := lineage.Dataset{Chain: lineage.Root(before), Offset: 1042, Written: 990}
	for _, c := range []struct {
		name  string
		was   Info // old master's INFO; the new master forked at offset 1000
		mixed bool
		loss  int64 // expected Record.Loss
		event string
	}{
		{"writes", Info{ReplID: before, MasterOffset: 1597, Written: 1597}, false, 597, "#597 bytes that only 10.0.0.1:6379 had"},
		{"writes, then PING", Info{ReplID: before, MasterOffset: 1597, Written: 1100}, false, 100, "#100 bytes that"},
		{"still a master, so it may get writes", Info{RunID: "old", ReplID: before, MasterOffset: 1042, Written: 990}, false, -1, ""},
		{"demoted after nothing but PING", Info{RunID: "old", Demoted: idle}, false, 0, ""},
		{"stopped gracefully", Info{RunID: "new", LastRunID: "old", LastStop: lineage.StopClean, Demoted: idle}, false, 0, ""},
		{"crashed, so its disk proves nothing", Info{RunID: "new", Demoted: idle}, false, -1, ""},
		{"files from an earlier shutdown", Info{RunID: "new", LastRunID: "older", LastStop: lineage.StopClean, Demoted: idle}, false, -1, ""},
		{"a Redis", Info{ReplID: before, MasterOffset: 1100, Written: -1}, false, 100, "#100 bytes that"},
		{"restarted with its data", Info{ReplID: "cccc", ReplID2: before, SecondOffset: 1201, MasterOffset: 1200, Written: 1200}, false, 200, "#200 bytes that"},
		{"restarted empty", Info{ReplID: "cccc"}, false, -1, ""},
		{"among older sentinels", Info{ReplID: before, MasterOffset: 1597, Written: 1597}, true, -1, "#597 bytes that"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newTestLog()
			b := newFixture(t, nil)
			add := func(body Body) { l.do(body); b.commit(body) }
			add(formCommand("m", addr1, addr2, addr3))
			l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)})
			add(Claim{Name: "m", Addr: addr1, Claimant: "s2"})
			add(Select{Stand: l.precondition(), Pick: addr2})
			add(Switch{Stand: l.precondition(), Loss: state.UnknownBytes, OldRunID: "old", Lineage: &Lineage{Chain: lineage.Root(before).Fork(after, 1000)}})
			add(End{Stand: l.precondition()})
			b.step(Quorum{At: b.now, Formed: true, Leader: "s1", Voters: []string{"s1", "s2"}, Mixed: c.mixed, PreLineage: c.mixed})
			w := b.m.watch("m")
			w.Master.Info = Info{Role: RoleMaster, ReplID: after, ReplID2: before, SecondOffset: 1001}
			old := w.Server(addr1)
			old.Info, old.RunID = c.was, c.was.RunID
			b.m.measureLostWrites(w, old)
			b.m.proposeLostWrites(w)
			for id, body := range b.m.pendingLoss {
				b.commit(body)
				if len(b.m.pendingLoss) > 0 {
					t.Errorf("%s: the correction is still pending", id)
				}
			}
			b.all = append(b.all, b.m.out...)
			if got := b.m.Agreed().LastSwitch("m").Loss; got != c.loss {
				t.Errorf("recorded loss = %d, want %d", got, c.loss)
			}
			if got := formatActions[Publish](b.all); strings.Contains(got, "+writes-lost") != (c.event != "") || !strings.Contains(got, c.event) {
				t.Errorf("no %q in\n%s", c.event, got)
			}
		})
	}
}
