package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Until the Raft log first confirms the master's dataset, as just after an upgrade, a serving master
// always appears newer than its replicas. That must not stop a planned failover, in which they catch
// up.
func TestPlannedFailoverBeforeTheFirstConfirmation(t *testing.T) {
	for guard, wantFit := range map[lineage.Guard]bool{"": true, lineage.GuardOff: true, lineage.GuardWaiting: false} {
		b := newFixture(t, nil)
		b.commit(formCommand("m", addr1, addr2, addr3))
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2"}, Mixed: true, PreLineage: true})
		w := b.m.watch("m")
		for _, n := range w.nodes {
			n.info = Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: true, ReplID: "aaaa", Offset: 900, Written: -1, Keys: 9}
			n.up, n.infoAt, n.infoSentAt, n.lastValid, n.lastReply = true, b.now, b.now, b.now, b.now
		}
		w.master.info = Info{Role: RoleMaster, RunID: "run", ReplID: "aaaa", MasterOffset: 1000, Written: -1, Keys: 10, Guard: guard}
		if reason := b.m.dataExclusionReason(w, w.node(addr2)); (reason == "") != wantFit {
			t.Errorf("guard %q: the replica is excluded as %q", guard, reason)
		}
	}
}
