package failover

import "math"

// A server can hold writes that no failover accounts for: an operator promoted it by hand, or the sentinels have
// lost their history. It reports when it discards them, and the leader records the loss.

// recordDiscards proposes a history record for writes that a replica reports having discarded, unless
// the failover history explains them. In no-loss mode they are not a loss, because writes that only one
// server had were never acknowledged.
func (m *Machine) recordDiscards(w *watch) {
	l := w.agreed.Lineage
	if l == nil || !m.isLeader() || m.quorum.PreInherit || w.claim() != nil || w.agreed.NoLossEnforced() {
		return
	}
	if _, pending := m.pendingLoss[w.name]; pending {
		return
	}
	for _, n := range w.nodes {
		d := n.info.Discarded
		if !d.Known() || !n.isReplica() || !m.followsMaster(w, n) || m.now.Sub(n.infoAt) > maxMasterInfoAge || m.divergedAt(w, d.Chain) != nil {
			continue
		}
		b := Discard{Name: w.name, Addr: n.id.Addr, Bytes: l.DatasetAt(math.MaxInt64).Lacks(d)}
		if b.Bytes > 0 && !m.state.AccountsFor(b, m.now) {
			m.propose(w, b)
		}
	}
}
