package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Until the first confirmation, as just after an upgrade, a serving master is always ahead of its replicas. That
// must not stop a planned failover, in which they catch up.
func TestPlannedFailoverBeforeTheFirstConfirmation(t *testing.T) {
	for guard, wantFit := range map[lineage.Guard]bool{"": true, lineage.GuardOff: true, lineage.GuardWaiting: false} {
		b := newBench(t, nil)
		b.commit(formed("m", addr1, addr2, addr3))
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2"}, Mixed: true, PreLineage: true})
		w := b.m.watch("m")
		for _, n := range w.nodes {
			n.info = Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: true, ReplID: "aaaa", Offset: 900, Written: -1, Keys: 9}
			n.up, n.infoAt, n.infoAsked, n.lastValid, n.lastReply = true, b.now, b.now, b.now, b.now
		}
		w.master.info = Info{Role: RoleMaster, RunID: "run", ReplID: "aaaa", MasterOffset: 1000, Written: -1, Keys: 10, Guard: guard}
		if why := b.m.excludedForData(w, w.node(addr2)); (why == "") != wantFit {
			t.Errorf("guard %q: the replica is excluded as %q", guard, why)
		}
	}
}
