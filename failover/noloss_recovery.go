package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// In no-loss mode, the in-sync set lists each server by copy ID, which identifies its copy of the
// dataset. A server can recover this ID from disk after a graceful stop, or with appendfsync always. A
// rolled-back directory yields the same ID with fewer writes, so the ID alone proves nothing. Assuming
// at most min-ack-replicas disks are rolled back, the newest of min-ack-replicas+1 members has every
// acknowledged write.

// recovered reports whether n loaded its data from disk and has not been master or caught up with one
// since.
func (m *Machine) recovered(w *watch, n *node) bool {
	return n.info.NoLoss.Recovered || n == w.master && w.agreed.Lineage != nil && m.unconfirmed(w)
}

// inSyncRivals returns the servers that may have newer data than n in no-loss mode.
//
// A master that is still running may count an acknowledgment that n sent before restarting. Another
// in-sync member's offset is therefore final only if it is that master or can no longer replicate: it
// is fenced, or the master of its term has stepped down.
func (m *Machine) inSyncRivals(w *watch, n *node) []rival {
	s := w.agreed.Safety
	if !m.recovered(w, n) || w.restartedCleanly(n) && s.Leader.ID == n.info.NoLoss.Copy {
		return nil
	}
	leader := m.serverOf(w, s.Leader)
	deposed := leader != nil && m.hasCurrentInfo(w, leader) && !leader.info.NoLoss.Leads
	since := clock.Later(n.firstSeenAt, w.safetyAt)
	if deposed {
		since = clock.Later(since, leader.firstSeenAt)
	}
	var newer, unverified []rival
	compared, verified := 1, false
	for _, c := range s.Set {
		other := m.serverOf(w, c)
		if other == n || other == nil {
			continue
		}
		switch noLoss, ahead := &other.info.NoLoss, w.newer(w.dataOf(other), w.dataOf(n)); {
		case !m.hasCurrentInfo(w, other) || other.infoSentAt.Before(since):
			unverified = append(unverified, rival{node: other})
		case noLoss.Copy != c.ID:
			// After a full sync, the other server has a new ID that the in-sync set does not list, but
			// its newer data still counts.
			if ahead && (noLoss.Recovered || w.uninterrupted(other)) {
				unverified = append(unverified, rival{node: other, known: true})
			}
		case ahead:
			newer = append(newer, rival{node: other, known: true})
		case noLoss.Fenced || noLoss.Leads || deposed && noLoss.Term >= s.Term || m.noActiveMaster(w):
			compared, verified = compared+1, verified || !m.recovered(w, other)
		default:
			unverified = append(unverified, rival{node: other, known: !m.recovered(w, other)}) // a member that did not restart needs no verification
		}
	}
	if verified || compared >= w.settings().Copies() {
		return newer
	}
	for i := range unverified {
		if w.settings().PreferAvailability {
			unverified[i].until = n.firstSeenAt.Add(w.settings().DownAfter)
		}
	}
	return append(newer, unverified...)
}

// noActiveMaster reports whether every server has confirmed that it is not the active master.
func (m *Machine) noActiveMaster(w *watch) bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return !m.hasCurrentInfo(w, n) || n.info.NoLoss.Leads })
}

// serverOf returns the server that reports the ID of the in-sync member c, or else the server at c's
// recorded address, or nil.
func (m *Machine) serverOf(w *watch, c Copy) *node {
	if i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.hasLiveInfo() && n.info.NoLoss.Copy == c.ID }); i >= 0 {
		return w.nodes[i]
	}
	return w.node(m.canonicalAddr(w, c.Addr))
}

// rolledBack reports whether the data that n loaded from disk lacks writes that the Raft log records as
// acknowledged by every in-sync replica.
func (m *Machine) rolledBack(w *watch, n *node) bool {
	l := w.agreed.Lineage
	if l == nil || !m.recovered(w, n) || n.info.Loading {
		return false
	}
	acked := l.Settled
	for _, c := range w.agreed.Safety.Set {
		if c.ID != w.agreed.Safety.Leader.ID {
			at, _ := l.Replica(m.canonicalAddr(w, c.Addr))
			acked = min(acked, at.Acked)
		}
	}
	return acked > 0 && w.newer(w.recordedAt(acked), w.dataOf(n))
}
