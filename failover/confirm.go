package failover

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A process at the master's address is the master only once a Raft entry (Confirm) accepts its dataset.
// Until then no replica is pointed to it, and a newly started Vedette server waits before it serves
// clients (the startup gate). If another server has newer data, the process counts as down and is
// replaced.

// ConfirmedMaster returns the run ID of the process that the Raft log names as master, and its config epoch.
// The run ID is empty if there is none, or if this sentinel would not learn of a successor at that address.
func (m *Machine) ConfirmedMaster(now time.Time, name string) (runID string, epoch uint64) {
	w := m.watch(name)
	if w == nil || w.Agreed.Lineage == nil || !m.state.Formed() || m.quorum.PreLineage || m.quorumLost(now) ||
		slices.Contains([]Trouble{TroubleDenied, TroubleRenamed, TroubleCert}, w.Master.LastTrouble) {
		return "", 0
	}
	return w.Agreed.Lineage.RunID, w.Agreed.ConfigEpoch
}

// confirmMaster proposes Confirm for a new master process or replication ID, once the promotion rule
// accepts its dataset.
func (m *Machine) confirmMaster(w *watch) {
	n, l := w.Master, w.Agreed.Lineage
	newReplID := l != nil && l.RunID == n.Info.RunID && n.Info.ReplID != "" && !l.Chain.Has(n.Info.ReplID)
	needed := newReplID || w.Unconfirmed()
	if !needed || !m.masterInfoCurrent(w) || w.ClaimBeforeSwitch() != nil || !m.mayConfirm(w) {
		return
	}
	switch {
	case w.Displaced():
		m.adoptFormerReplica(w)
	case newReplID && n.Info.SavingRestore: // a crash would still undo the restore
	case newReplID:
		w.Propose(m.confirmation(w, ""))
	case w.judge.Restarted() != promotion.Eligible:
	case w.judge.IsOperatorRestore():
		w.Propose(m.confirmation(w, topology.Restored))
	default:
		w.Propose(m.confirmation(w, topology.Restarted))
	}
}

// adoptFormerReplica handles another cluster node that responds at the master's address. Making it the
// master requires a new shard epoch, which is proposed first.
func (m *Machine) adoptFormerReplica(w *watch) {
	n, shard := w.Master, w.Agreed.Shard
	switch {
	case !m.isLeader(), !n.SDown.Down, w.judge.Displacer() != promotion.Eligible:
	case n.Info.Shard.Epoch == shard.Epoch:
		w.Propose(state.TransferSlots{Name: w.Name, Epoch: shard.Epoch})
	default:
		w.Propose(m.confirmation(w, topology.Restarted))
	}
}

// onConfirm publishes an event if b records that the master was restored from a backup or lost data.
func (m *Machine) onConfirm(w *watch, b Confirm) {
	if b.Outcome == topology.Restored {
		w.MasterEvent(Warning, "+data-accepted")
	}
	if b.Loss > 0 {
		w.MasterEvent(Warning, "+writes-lost", "#"+strconv.FormatInt(b.Loss, 10)+" bytes that the master had before its restart")
	}
	w.MasterConfirmed(&b.Lineage)
}

// masterInfoCurrent reports whether the master's last INFO is from its current process, fully loaded
// and in the master role. In no-loss mode the role is not required, because it is assigned after
// confirmation.
func (m *Machine) masterInfoCurrent(w *watch) bool {
	n := w.Master
	current := w.Responsive(n) && !n.InfoSentAt.Before(w.MasterChangedAt) && !n.Info.Loading
	awaitsRole := w.Agreed.NoLossActive() && w.Unconfirmed()
	hasRole := n.Info.Role == RoleMaster || awaitsRole || w.Displaced()
	return current && hasRole && monitor.DatasetOf(&n.Info).Known()
}

// mayConfirm reports whether this sentinel may propose Confirm. Followers do so, after a delay, only if
// the Raft leader's version may not support it.
func (m *Machine) mayConfirm(w *watch) bool {
	if m.state != m.log {
		return false // the Raft log has not been replayed yet
	}
	leaderMayBeTooOld := m.quorum.PreLineage && m.now().Sub(clock.Later(w.Master.FirstSeenAt, w.MasterChangedAt)) >= promotion.ConfirmWait
	return m.isLeader() || leaderMayBeTooOld
}

// confirmation builds the Confirm for the master's current dataset. A non-empty outcome adds a history
// record, except for a restart known to be lossless. So does a replication ID that a restore created.
func (m *Machine) confirmation(w *watch, outcome string) Confirm {
	n, l := w.Master, w.Agreed.Lineage
	b := Confirm{Name: w.Name, Addr: w.Agreed.Addr, ConfigEpoch: w.Agreed.ConfigEpoch, Lineage: *w.LineageOf(n, w.Agreed.ConfigEpoch)}
	if l != nil {
		b.Previous = l.RunID
	}
	switch {
	case outcome == topology.Restored:
		b.Outcome, b.Loss, b.Copy = outcome, w.judge.KnownLoss(n), n.Info.NoLoss.Copy
	case l == nil:
		b.Lineage.Presumed = n.Info.Guard == lineage.GuardWaiting || n.Info.Guard == lineage.GuardUnconfirmed
		if stop := n.Info.LastStop; b.Lineage.Presumed && stop != lineage.StopClean && stop != lineage.StopUnknown {
			// The loss is unknown, because the master's offset before its restart was never recorded.
			b.Outcome, b.Loss = topology.Restarted, state.UnknownBytes
		}
	case outcome == "" && n.Info.Restored && !l.Chain.Has(n.Info.ReplID):
		// The running master has restored a backup. That is a write like any other: it extends the
		// replication history, so nothing is lost, and the in-sync set remains valid.
		b.Outcome = topology.Restored
	case outcome == "":
		b.Lineage.Provisional, b.Lineage.Presumed = l.Provisional, l.Presumed
	case w.RestartedCleanly(n), w.restartedFromFinalSnapshot(n), w.judge.InSyncMember(n) && len(w.judge.Rivals(n)) == 0:
	default:
		b.Outcome, b.Loss, b.Lineage.Provisional = outcome, w.judge.KnownLoss(n), w.judge.NewerDataMayExist(n)
	}
	if b.Outcome == "" && w.judge.GuaranteedComplete(n) { // neither a restore nor an uncompared restart
		b.Lineage.ContinueLossless(l)
	}
	if m.quorum.PreLineage {
		b.Outcome, b.Copy = "", ""
	}
	return b
}

// AcceptData implements SENTINEL ACCEPT-DATA: it returns the command that makes the master's dataset
// authoritative. It returns nil if addr is not the master; a replica's dataset requires a failover with
// [Wanted.Restore].
func (m *Machine) AcceptData(name string, addr Addr) (Body, error) {
	w := m.watch(name)
	switch {
	case w == nil || !m.names.SameAddr(addr, w.Agreed.Addr):
		return nil, nil
	case w.Agreed.Voting != nil && w.Master.SDown.Down:
		return nil, errors.New("in no-loss mode over Redis, use SENTINEL FAILOVER with ACCEPT-DATA-LOSS and TO")
	case !m.masterInfoCurrent(w) && !(w.Master.Info.Parked() && w.HasCurrentInfo(w.Master)): // a parked one is then reinstated
		return nil, errors.New("the server is not reachable, is still loading, or has the role of a replica")
	case w.judge.AwaitsSiteConfirmation():
		return nil, errors.New("the standby site may have been promoted; see SENTINEL WHY")
	case w.Displaced() && w.IdentifyInCluster(w.Master) != monitor.Member:
		return nil, errors.New("a node of another shard has the master's address")
	case w.Agreed.NoLossEnforced() && m.quorum.PreLineage:
		return nil, errors.New("in no-loss mode all sentinels have to be upgraded first")
	case !w.Unconfirmed() && !w.judge.LacksAckedWrites(w.Master) && !w.LastResort:
		return m.confirmation(w, ""), nil // the dataset is already authoritative
	}
	return m.confirmation(w, topology.Restored), nil
}
