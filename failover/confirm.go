package failover

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A process at the master's address is the master only once a Raft entry (Confirm) accepts its dataset.
// Until then no replica is pointed to it, and a newly started Vedette server waits before it serves
// clients (the startup gate). If another server has newer data, the process counts as down and is
// replaced.

const (
	confirmPoll = 25 * time.Millisecond // INFO interval while a restarted master is loading
	confirmWait = time.Second           // timeout for a connected replica to report its offset
	// replicaDiscoveryWait is how long replicas get to connect to a newly started master that awaits
	// the sentinels' confirmation. It applies if the Raft log records no replication history yet.
	replicaDiscoveryWait = 2 * time.Second
	// loadingGrace is how long a master may keep loading while an up-to-date replica is available. A
	// short load costs less than a failover.
	loadingGrace = time.Second
)

// unconfirmed reports whether the process at the master's address is not the one that the Raft log names.
func (m *Machine) unconfirmed(w *watch) bool {
	l, info := w.agreed.Lineage, &w.master.info
	if !m.state.Formed() || info.ReplID == "" || w.master.infoSentAt.Before(w.changedAt) {
		return false
	}
	if l == nil {
		return info.Role == RoleMaster
	}
	return l.RunID != info.RunID
}

// ConfirmedMaster returns the run ID of the process that the Raft log names as master, and its config epoch.
// The run ID is empty if there is none, or if this sentinel would not learn of a successor at that address.
func (m *Machine) ConfirmedMaster(now time.Time, name string) (runID string, epoch uint64) {
	w := m.watch(name)
	if w == nil || w.agreed.Lineage == nil || !m.state.Formed() || m.quorum.PreLineage || m.quorumLost(now) ||
		slices.Contains([]Trouble{TroubleDenied, TroubleRenamed, TroubleCert}, w.master.lastTrouble) {
		return "", 0
	}
	return w.agreed.Lineage.RunID, w.agreed.ConfigEpoch
}

// presumedServing reports whether the sentinels have not accepted the master's dataset only because the
// Raft log records no replication history yet. In a planned failover, the selected replica can still
// catch up with such a master.
func (w *watch) presumedServing() bool {
	return w.agreed.Lineage == nil && !w.master.sdown.down && w.master.info.Guard != lineage.GuardWaiting
}

// masterStale reports whether a responsive master must be replaced because another server has newer
// data.
func (m *Machine) masterStale(w *watch) bool {
	n := w.master
	if !m.unconfirmed(w) {
		return m.shouldFailBack(w)
	}
	return !n.info.Loading && !m.isOperatorRestore(w) && slices.ContainsFunc(m.awaitedRivals(w, n), func(r rival) bool {
		return r.known && (m.hasCurrentInfo(w, r.node) || !m.awaitingOffsets(w))
	})
}

// awaitingOffsets reports whether a replica is still expected to report its offset after the master's
// restart.
func (m *Machine) awaitingOffsets(w *watch) bool {
	since, wait := w.master.firstSeenAt, replicaDiscoveryWait
	if len(w.master.info.Dataset.Chain) > 1 && !slices.ContainsFunc(w.nodes, (*node).isReplica) {
		wait = absentGrace // the master has a replication history, but no other server is back
	}
	if due := since.Add(wait); w.agreed.Lineage == nil && w.master.info.Guard == lineage.GuardWaiting && m.now.Before(due) {
		w.wakeAt(due)
		return true
	}
	return !w.restartedCleanly(w.master) && slices.ContainsFunc(w.nodes, func(n *node) bool {
		limit := clock.Later(since, n.updatedAt).Add(confirmWait)
		dialing := !n.up && n.fault == FaultLost
		expected := n.isReplica() && !n.sdown.down && m.now.Before(limit) &&
			(dialing || n.up && (!n.hasLiveInfo() || n.infoSentAt.Before(since)))
		if expected {
			w.wakeAt(limit)
		}
		return expected
	})
}

// loadsTooLong reports whether a restarted master is still loading although an up-to-date replica could
// serve. master-reboot-down-after-period overrides this rule.
func (m *Machine) loadsTooLong(w *watch) bool {
	n := w.master
	return n.info.Loading && m.unconfirmed(w) && !m.isOperatorRestore(w) && w.settings().RebootDownAfter == 0 &&
		m.now.Sub(n.firstSeenAt) >= loadingGrace && slices.ContainsFunc(w.nodes, func(r *node) bool {
		return r.isReplica() && m.isUpToDateReplica(w, r) && r.info.Skipped == 0 && m.exclusionReason(w, r, nil) == ""
	})
}

// confirmMaster proposes Confirm for a new master process or replication ID, once there is no newer
// data to wait for.
func (m *Machine) confirmMaster(w *watch) {
	n, l := w.master, w.agreed.Lineage
	renamed := l != nil && l.RunID == n.info.RunID && n.info.ReplID != "" && !l.Chain.Has(n.info.ReplID)
	if !renamed && !m.unconfirmed(w) || !m.masterInfoCurrent(w) || w.claimBeforeSwitch() != nil || !m.mayConfirm(w) {
		return
	}
	switch {
	case m.displaced(w):
		m.adoptFormerReplica(w)
	case renamed && n.info.SavingRestore: // a crash would still undo the restore
	case renamed:
		m.propose(w, m.confirmation(w, ""))
	case m.isOperatorRestore(w):
		m.propose(w, m.confirmation(w, diagnosis.Restored))
	case m.awaitingOffsets(w) || len(m.awaitedRivals(w, n)) > 0:
	case m.lacksAckedWrites(w, n) && (!m.mayWaiveGuarantee(w) || m.bestReplica(w, nil) != nil):
	default:
		m.propose(w, m.confirmation(w, diagnosis.Restarted))
	}
}

// masterInfoCurrent reports whether the master's last INFO is from its current process, fully loaded
// and in the master role. In no-loss mode the role is not required, because it is assigned after
// confirmation.
func (m *Machine) masterInfoCurrent(w *watch) bool {
	n := w.master
	return n.hasLiveInfo() && m.repliedRecently(w, n) && !n.infoSentAt.Before(w.changedAt) && !n.info.Loading &&
		(n.info.Role == RoleMaster || w.agreed.NoLossActive() && m.unconfirmed(w) || m.displaced(w)) && datasetOf(&n.info).Known()
}

// mayConfirm reports whether this sentinel may propose Confirm. Followers do so, after a delay, only if
// the Raft leader's version may not support it.
func (m *Machine) mayConfirm(w *watch) bool {
	if m.state != m.log {
		return false // the Raft log has not been replayed yet
	}
	return m.isLeader() || m.quorum.PreLineage && m.now.Sub(clock.Later(w.master.firstSeenAt, w.changedAt)) >= confirmWait
}

// confirmation builds the Confirm for the master's current dataset. A non-empty outcome adds a history
// record, except for a restart known to be lossless. So does a replication ID that a restore created.
func (m *Machine) confirmation(w *watch, outcome string) Confirm {
	n, l := w.master, w.agreed.Lineage
	b := Confirm{Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch, Lineage: *w.lineageOf(n, w.agreed.ConfigEpoch)}
	if l != nil {
		b.Previous = l.RunID
	}
	switch {
	case outcome == diagnosis.Restored:
		b.Outcome, b.Loss, b.Copy = outcome, m.knownLoss(w, n), n.info.NoLoss.Copy
	case l == nil:
		b.Lineage.Presumed = n.info.Guard == lineage.GuardWaiting || n.info.Guard == lineage.GuardUnconfirmed
		if stop := n.info.LastStop; b.Lineage.Presumed && stop != lineage.StopClean && stop != lineage.StopUnknown {
			// The loss is unknown, because the master's offset before its restart was never recorded.
			b.Outcome, b.Loss = diagnosis.Restarted, state.UnknownBytes
		}
	case outcome == "" && n.info.Restored && !l.Chain.Has(n.info.ReplID):
		// The running master has restored a backup. That is a write like any other: it extends the
		// replication history, so nothing is lost, and the in-sync set remains valid.
		b.Outcome = diagnosis.Restored
	case outcome == "":
		b.Lineage.Provisional, b.Lineage.Presumed = l.Provisional, l.Presumed
	case w.restartedCleanly(n), m.inSyncMember(w, n) && len(m.rivals(w, n)) == 0:
	default:
		b.Outcome, b.Loss, b.Lineage.Provisional = outcome, m.knownLoss(w, n), m.newerDataMayExist(w, n)
	}
	if m.quorum.PreLineage {
		b.Outcome, b.Copy = "", ""
	}
	return b
}

// onConfirm publishes an event if b records that the master was restored from a backup or lost data.
func (m *Machine) onConfirm(w *watch, b Confirm) {
	w.master.termAtStart = w.agreed.Term()
	if b.Outcome == diagnosis.Restored {
		m.masterEvent(Warning, "+data-accepted", w)
	}
	if b.Loss > 0 {
		m.masterEvent(Warning, "+writes-lost", w, "#"+strconv.FormatInt(b.Loss, 10)+" bytes that the master had before its restart")
	}
	if n := w.master; n.info.RunID != b.Lineage.RunID || n.info.ReplID != b.Lineage.Chain.ID() {
		// The sentinel that proposed b has seen a newer INFO of the master, so mark ours as stale.
		w.changedAt = m.now
		m.requestAllInfo(w)
	}
}

// handleStopped records a graceful stop of the master while failovers are paused.
func (m *Machine) handleStopped(ev Stopped) {
	if w, n := m.dataNode(ev.Node); n != nil && n == w.master && n.runID == ev.RunID && w.paused {
		n.stoppedInPause = ev.RunID
	}
}

// isOperatorRestore reports whether an operator has restored a backup: failovers were paused, and the
// master stopped gracefully and returned with different files. While it is loading, a restore is
// assumed.
func (m *Machine) isOperatorRestore(w *watch) bool {
	n, l := w.master, w.agreed.Lineage
	announced := n.stoppedInPause != "" && n.stoppedInPause == n.formerRunID
	switch info := &n.info; {
	case l == nil || !m.unconfirmed(w) || !n.firstSeenInPause && !announced:
		return false
	case info.Loading:
		return true
	case info.Keys == 0 || w.restartedCleanly(n):
		return false
	case info.LastStop == "":
		// Redis does not report how it stopped, so a crash and a restore look the same. Older data
		// counts as a restore if no replica can refuse a sync, since the replicas copy that data either
		// way.
		return !w.dataOf(n).Contains(l.DatasetAt(l.Written)) &&
			!slices.ContainsFunc(w.nodes, func(r *node) bool { return r.info.Guard != "" })
	case info.LastRunID == l.RunID || info.LastRunID != "" && info.LastRunID == n.formerRunID:
		return info.LastStop == lineage.StopReplaced
	}
	// The whole data directory was replaced, so rely on the master's announcement of a graceful stop.
	return announced
}

// AcceptData implements SENTINEL ACCEPT-DATA: it returns the command that makes the master's dataset
// authoritative. It returns nil if addr is not the master; a replica's dataset requires a failover with
// [Wanted.Restore].
func (m *Machine) AcceptData(name string, addr Addr) (Body, error) {
	w := m.watch(name)
	switch {
	case w == nil || !m.sameAddr(addr, w.agreed.Addr):
		return nil, nil
	case !m.masterInfoCurrent(w):
		return nil, errors.New("the server is not reachable, is still loading, or has the role of a replica")
	case m.displaced(w) && m.identifyInCluster(w, w.master) != identityOurs:
		return nil, errors.New("a node of another shard has the master's address")
	case w.agreed.NoLossEnforced() && m.quorum.PreLineage:
		return nil, errors.New("in no-loss mode all sentinels have to be upgraded first")
	case !m.unconfirmed(w) && !m.lacksAckedWrites(w, w.master) && !w.lastResort:
		return m.confirmation(w, ""), nil // the dataset is already authoritative
	}
	return m.confirmation(w, diagnosis.Restored), nil
}
