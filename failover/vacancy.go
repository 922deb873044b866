package failover

import (
	"slices"
	"time"
)

// All servers of a set may restart at once, each told by its configuration to follow the master that
// the sentinels name: also the master itself. Then no server is a master and, if they have lost their
// data, none is fit to be promoted. The set must not stay without a master. So when no missing server
// can be expected to have more data, the master gets its role back, or the best replica takes it.

// lateData is how long a server that does not answer is waited for, since it may hold data
// that the others lack.
func (w *watch) lateData() time.Duration { return w.settings().FailoverTimeout }

// leftRole reports whether the master says that it is a replica and follows itself, or a ring of
// replicas of its own set: then no server there will become a master by itself. An operator may be
// about to change a ring, so nothing is done before due.
func (m *Machine) leftRole(w *watch) (due time.Time, ok bool) {
	due = w.master.followsAt
	if !m.same(w.master.info.MasterAddr, w.master.id.Addr) {
		due = due.Add(roleGrace)
	}
	at := w.master
	for range w.nodes {
		if !m.lost(w, at) {
			return due, false
		}
		if at = w.node(m.asKnown(w, at.info.MasterAddr)); at == nil {
			return due, false
		}
	}
	return due, true
}

// lost reports whether n has said, after the last switch, that it is a replica without a link to its
// master.
func (m *Machine) lost(w *watch, n *node) bool {
	return n.heard() && !n.infoAsked.Before(w.changedAt) && n.info.Role == RoleSlave &&
		!n.info.MasterLinkUp && !n.info.Loading
}

// heard reports whether INFO of n has come on its current connection: before that, another process may
// be there.
func (n *node) heard() bool { return n.up && !n.infoAt.IsZero() && !n.infoAsked.Before(n.changed) }

// replicaIsNewer reports whether a replica has said that it holds data which the master lacks.
func (m *Machine) replicaIsNewer(w *watch) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		has := w.holding(n)
		has.member = true // the master follows it, or it follows the master
		return n.isReplica() && !w.alias(n) && n.heard() && m.identify(w, n) != identityStranger && w.newer(has, w.holding(w.master))
	})
}

// expectsData reports whether a server of the set other than except may still turn out to hold
// data that the others lack: it has not said what it has, and has not been silent for patience.
func (m *Machine) expectsData(w *watch, patience time.Duration, except *node) bool {
	return !m.dataDue(w, patience, except).IsZero()
}

// dataDue returns until when such a server is waited for, zero if there is none.
func (m *Machine) dataDue(w *watch, patience time.Duration, except *node) (until time.Time) {
	for _, n := range w.nodes {
		switch {
		case n == except || n.probe || w.alias(n):
		case n.heard() && !n.info.Loading && n.lastClass != ReplyLoading:
		case !n.up || n.sdown.down:
			if due := later(n.unanswered, n.changed).Add(patience); m.now.Before(due) {
				w.wake(due)
				until = later(until, due)
			}
		default: // it is about to say
			until = later(until, m.now.Add(time.Second))
		}
	}
	return until
}

// passedOver reports whether the master counts as down, though it answers, since it has left its role
// for good and a replica has data that it lacks.
func (m *Machine) passedOver(w *watch) bool {
	due, leftRole := m.leftRole(w)
	if !leftRole || m.unconfirmed(w) || !m.replicaIsNewer(w) {
		return false
	}
	if m.now.Before(due) {
		w.wake(due)
		return false
	}
	return true
}

// reinstate gives the master its role back if it says that it is a replica, and no replica has more
// data. Like repair, which calls it, it runs on the Raft leader only.
func (m *Machine) reinstate(w *watch) {
	n := w.master
	if n.repairSeq != 0 || w.claim() != nil || m.lacks(w, n) {
		return
	}
	due, ok := m.reinstateDue(w)
	if !ok {
		return
	}
	if due = later(due, n.repairDue); m.now.Before(due) {
		w.wake(due)
		return
	}
	n.repairDue = m.now.Add(repairRetry)
	w.wake(n.repairDue)
	n.repairEvent = "+restore-master"
	n.repairSeq = m.send(n, PurposeRepair, true, m.obey(w, n, Addr{})...)
	m.askInfo(w, n)
}

// restartedAsReplica reports whether the master came back as a replica within its own set, as it does with a
// configuration from before a failover.
func (m *Machine) restartedAsReplica(w *watch) bool {
	return m.unconfirmed(w) && w.master.info.Role == RoleSlave && m.followsOurs(w, w.master)
}

// reinstateDue returns when the master gets its role back, and false if it does not.
func (m *Machine) reinstateDue(w *watch) (due time.Time, ok bool) {
	n := w.master
	switch {
	case w.agreed.led() && m.recovered(w, n): // it needs a new term: see safeguard
		return due, false
	case m.unconfirmed(w) && !m.restores(w) && (m.comparing(w) || len(m.awaited(w, n)) > 0):
		return due, false
	case m.restartedAsReplica(w):
		return due, m.reporting(w, n)
	case !m.lost(w, n) || m.replicaIsNewer(w) || n.info.Keys == 0 && m.expectsData(w, roleGrace, n):
		return due, false
	}
	if due, leftRole := m.leftRole(w); leftRole {
		return due, true
	}
	// An operator may have made it follow another server: wait longer, and only if no replica can replace it.
	return n.followsAt.Add(w.settings().FailoverTimeout), n.sdown.down && m.nextMaster(w) == nil
}

// wanted returns the wishes for an automatic failover of w. If no replica is fit, and no missing server
// can be expected to have more data, one of the unfit is accepted. In no-loss operation only an
// operator may decide that.
func (m *Machine) wanted(w *watch) Wanted {
	if m.best(w, nil) != nil || w.agreed.keeps() || m.expectsData(w, w.lateData(), nil) || m.ambiguous(w) {
		return Wanted{}
	}
	careless := Wanted{AcceptLoss: true}
	if n := m.best(w, &Attempt{Wanted: careless}); n != nil && len(m.awaited(w, n)) > 0 {
		return Wanted{}
	}
	return careless
}

// ambiguous reports whether only replicas with old data answer, while a silent server may come back
// with newer ones: then people must choose.
func (m *Machine) ambiguous(w *watch) bool {
	silent, old := false, false
	for _, n := range w.nodes {
		switch {
		case n.probe || w.alias(n):
		case !n.heard():
			silent = true
		case n.isReplica() && !n.neverSynced() && n.info.Keys > 0:
			old = old || m.otherHistory(w, n) || !w.recorded(datasetOf(&n.info)) && m.outdated(w, n)
		}
	}
	return silent && old
}

// nextMaster returns whom an automatic failover of w would promote now, nil if there is nobody.
func (m *Machine) nextMaster(w *watch) *node {
	return m.best(w, &Attempt{Wanted: m.wanted(w)})
}

// lastResort reports whether the master of that name was promoted for want of a better one.
func (a *Agreed) lastResort(name string) bool {
	m, r := a.Master(name), a.lastSwitch(name)
	if m != nil && m.Lineage != nil {
		return m.Lineage.Provisional || m.Lineage.Presumed
	}
	return m != nil && r != nil && r.AcceptLoss && !r.Manual && r.Target == m.Addr
}
