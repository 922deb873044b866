package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// All servers of a replica set may restart together, each configured to replicate from the master's
// address, including the master itself. Then there is no master and, if the data was lost, no eligible
// replica. Once no missing server can be expected to have more data, the sentinels restore the master's
// role or promote the best replica.

// missingServerTimeout returns how long to wait for an unreachable server that may have newer data.
func (w *watch) missingServerTimeout() time.Duration { return w.settings().FailoverTimeout }

// replicationCycle reports whether the master replicates from itself or from a cycle within its replica
// set, which never resolves by itself. Callers wait until due, because an operator may be about to
// break the cycle.
func (m *Machine) replicationCycle(w *watch) (due time.Time, ok bool) {
	due = w.master.followsAt
	if !m.sameAddr(w.master.info.MasterAddr, w.master.id.Addr) {
		due = due.Add(roleGrace)
	}
	at := w.master
	for range w.nodes {
		if !m.replLinkDown(w, at) {
			return due, false
		}
		if at = w.node(m.canonicalAddr(w, at.info.MasterAddr)); at == nil {
			return due, false
		}
	}
	return due, true
}

// replLinkDown reports whether INFO requested after the last master change shows n as a replica whose
// master link is down.
func (m *Machine) replLinkDown(w *watch, n *node) bool {
	return n.hasLiveInfo() && !n.infoSentAt.Before(w.changedAt) && n.info.Role == RoleSlave &&
		!n.info.MasterLinkUp && !n.info.Loading
}

// hasLiveInfo reports whether n has sent INFO on its current connection. Older INFO may describe a
// previous process.
func (n *node) hasLiveInfo() bool {
	return n.up && !n.infoAt.IsZero() && !n.infoSentAt.Before(n.changed)
}

// replicaIsNewer reports whether a replica has reported newer data than the master's.
func (m *Machine) replicaIsNewer(w *watch) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		data := w.dataOf(n)
		// n or the master replicates from the other, so the data belongs to this replica set.
		data.member = true
		return n.isReplica() && !w.isAlias(n) && n.hasLiveInfo() && m.identify(w, n) != identityForeign && w.newer(data, w.dataOf(w.master))
	})
}

// expectsData reports whether a server other than except may still report newer data: its dataset is
// unknown, and it has been unreachable for less than timeout.
func (m *Machine) expectsData(w *watch, timeout time.Duration, except *node) bool {
	return !m.dataDue(w, timeout, except).IsZero()
}

// dataDue returns how long to wait for servers that may still report newer data (see expectsData), as a
// deadline. It returns zero if there are no such servers.
func (m *Machine) dataDue(w *watch, timeout time.Duration, except *node) (until time.Time) {
	for _, n := range w.nodes {
		switch {
		case n == except || n.probe || w.isAlias(n):
		case n.hasLiveInfo() && !n.info.Loading && n.lastClass != ReplyLoading:
		case !n.up || n.sdown.down:
			if due := clock.Later(n.awaitingSince, n.changed).Add(timeout); m.now.Before(due) {
				w.wakeAt(due)
				until = clock.Later(until, due)
			}
		default: // connected, so INFO is expected shortly
			until = clock.Later(until, m.now.Add(time.Second))
		}
	}
	return until
}

// staleInCycle reports whether a responsive master must be treated as down, because it is in a
// replication cycle and a replica has newer data.
func (m *Machine) staleInCycle(w *watch) bool {
	due, cycle := m.replicationCycle(w)
	if !cycle || m.unconfirmed(w) || !m.replicaIsNewer(w) {
		return false
	}
	if m.now.Before(due) {
		w.wakeAt(due)
		return false
	}
	return true
}

// reinstate promotes the master again if it reports the replica role and no replica has newer data. It
// runs only on the Raft leader.
func (m *Machine) reinstate(w *watch) {
	n := w.master
	if n.repairSeq != 0 || w.claim() != nil || m.lacksAckedWrites(w, n) {
		return
	}
	due, ok := m.reinstateDue(w)
	if !ok {
		return
	}
	if due = clock.Later(due, n.repairDue); m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	n.repairDue = m.now.Add(repairRetry)
	w.wakeAt(n.repairDue)
	n.repairEvent = "+restore-master"
	n.repairSeq = m.send(n, PurposeRepair, true, m.roleChangeCommands(w, n, Addr{})...)
	m.requestInfo(w, n)
}

// restartedAsReplica reports whether the master came back as a replica within its own set, as it does with a
// configuration from before a failover.
func (m *Machine) restartedAsReplica(w *watch) bool {
	return m.unconfirmed(w) && w.master.info.Role == RoleSlave && m.followsOurs(w, w.master)
}

// reinstateDue returns when to restore the master's role, or false if it must not be restored.
func (m *Machine) reinstateDue(w *watch) (due time.Time, ok bool) {
	n := w.master
	switch {
	// A master that reloaded its data from disk needs a new no-loss term; see reconcileNoLoss.
	case w.agreed.NoLossActive() && m.recovered(w, n):
		return due, false
	case m.unconfirmed(w) && !m.isOperatorRestore(w) && (m.awaitingOffsets(w) || len(m.awaitedRivals(w, n)) > 0):
		return due, false
	case m.restartedAsReplica(w):
		return due, m.hasCurrentInfo(w, n)
	case !m.replLinkDown(w, n) || m.replicaIsNewer(w) || n.info.Keys == 0 && m.expectsData(w, roleGrace, n):
		return due, false
	}
	if due, cycle := m.replicationCycle(w); cycle {
		return due, true
	}
	// An operator may have made the master replicate from another server. Wait for failover-timeout,
	// and restore its role only if no replica can replace it.
	return n.followsAt.Add(w.settings().FailoverTimeout), n.sdown.down && m.nextMaster(w) == nil
}

// autoFailoverOptions returns the options for an automatic failover. It sets AcceptLoss if no replica
// is eligible and no missing server can be expected to have more data. In no-loss mode, only an
// operator may accept loss.
func (m *Machine) autoFailoverOptions(w *watch) Wanted {
	if m.bestReplica(w, nil) != nil || w.agreed.NoLossEnforced() || m.expectsData(w, w.missingServerTimeout(), nil) || m.ambiguous(w) {
		return Wanted{}
	}
	acceptLoss := Wanted{AcceptLoss: true}
	if n := m.bestReplica(w, &Attempt{Wanted: acceptLoss}); n != nil && len(m.awaitedRivals(w, n)) > 0 {
		return Wanted{}
	}
	return acceptLoss
}

// ambiguous reports whether a reachable replica has stale data while an unreachable server may have
// newer data. An operator must then decide.
func (m *Machine) ambiguous(w *watch) bool {
	unreachable, old := false, false
	for _, n := range w.nodes {
		switch {
		case n.probe || w.isAlias(n):
		case !n.hasLiveInfo():
			unreachable = true
		case n.isReplica() && !n.neverSynced() && n.info.Keys > 0:
			old = old || m.otherHistory(w, n) || !w.inLineage(datasetOf(&n.info)) && m.linkDownTooLong(w, n)
		}
	}
	return unreachable && old
}

// nextMaster returns the replica that an automatic failover would promote now, or nil.
func (m *Machine) nextMaster(w *watch) *node {
	return m.bestReplica(w, &Attempt{Wanted: m.autoFailoverOptions(w)})
}
