package failover

import "slices"

// In no-loss mode a server can recover its copy from disk: after a graceful stop, or with appendfsync always.
// A directory that was rolled back recovers the same copy ID with fewer writes, so a recovered copy proves
// nothing alone. At most min-ack-replicas disks may be wrong: of one more members, the newest is complete.

// recovered reports whether n has its copy from disk, and has not led or caught up with a leader since.
func (m *Machine) recovered(w *watch, n *node) bool {
	return n.info.NoLoss.Recovered || n == w.master && w.agreed.Lineage != nil && m.unconfirmed(w)
}

// copyRivals is rivals in no-loss mode.
//
// A leader that still runs may count an acknowledgement that n sent before its restart. So what another
// member reports is final only if it is that leader, or can follow none: it is fenced, or the leader of
// its term has stopped leading.
func (m *Machine) copyRivals(w *watch, n *node) []rival {
	s := w.agreed.Safety
	if !m.recovered(w, n) || w.final(n) && s.Leader.ID == n.info.NoLoss.Copy {
		return nil
	}
	leader := m.serverOf(w, s.Leader)
	deposed := leader != nil && m.reporting(w, leader) && !leader.info.NoLoss.Leads
	since := later(n.metAt, w.safetyAt)
	if deposed {
		since = later(since, leader.metAt)
	}
	var newer, open []rival
	compared, verified := 1, false
	for _, c := range s.Set {
		other := m.serverOf(w, c)
		if other == n || other == nil {
			continue
		}
		switch is, ahead := &other.info.NoLoss, w.newer(w.holding(other), w.holding(n)); {
		case !m.reporting(w, other) || other.infoAsked.Before(since):
			open = append(open, rival{node: other})
		case is.Copy != c.ID:
			if ahead && (is.Recovered || w.continuous(other)) { // a full synchronization has renamed the copy
				open = append(open, rival{node: other, known: true})
			}
		case ahead:
			newer = append(newer, rival{node: other, known: true})
		case is.Fenced || is.Leads || deposed && is.Term >= s.Term || m.leaderless(w):
			compared, verified = compared+1, verified || !m.recovered(w, other)
		default:
			open = append(open, rival{node: other, known: !m.recovered(w, other)}) // that one needs no verification
		}
	}
	if verified || compared >= w.settings().Copies() {
		return newer
	}
	for i := range open {
		if w.settings().PreferAvailability {
			open[i].until = n.metAt.Add(w.settings().DownAfter)
		}
	}
	return append(newer, open...)
}

// leaderless reports whether every server has said that it does not lead.
func (m *Machine) leaderless(w *watch) bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return !m.reporting(w, n) || n.info.NoLoss.Leads })
}

// serverOf returns the server that holds a copy, else the one at its recorded address, else nil.
func (m *Machine) serverOf(w *watch, c Copy) *node {
	if i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.heard() && n.info.NoLoss.Copy == c.ID }); i >= 0 {
		return w.nodes[i]
	}
	return w.node(m.asKnown(w, c.Addr))
}

// rolledBack reports whether the recovered copy of n lacks writes that the Raft log records as
// acknowledged by every in-sync replica.
func (m *Machine) rolledBack(w *watch, n *node) bool {
	l := w.agreed.Lineage
	if l == nil || !m.recovered(w, n) || n.info.Loading {
		return false
	}
	acked := l.Settled
	for _, c := range w.agreed.Safety.Set {
		if c.ID != w.agreed.Safety.Leader.ID {
			at, _ := l.replica(m.asKnown(w, c.Addr))
			acked = min(acked, at.Acked)
		}
	}
	return acked > 0 && w.newer(w.recordedAt(acked), w.holding(n))
}
