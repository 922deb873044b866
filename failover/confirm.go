package failover

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A process at the master's address is the master only once the Raft log confirms it. Until then no replica
// is pointed to it, and a Vedette server keeps its startup gate closed. If another server has newer data,
// the process counts as down and is replaced.

const (
	confirmPoll = 25 * time.Millisecond // between INFOs to a master that is loading after a restart
	confirmWait = time.Second           // for a replica that is connected, but slow to report its offset
	// introductionWait is how long sentinels that do not know the set yet let replicas find a gated master.
	introductionWait = 2 * time.Second
	// loadingGrace is how long a master may load next to a complete replica. A short load costs less than
	// a failover.
	loadingGrace = time.Second
)

// unconfirmed reports whether the process at the master's address is not the one that the Raft log names.
func (m *Machine) unconfirmed(w *watch) bool {
	l, info := w.agreed.Lineage, &w.master.info
	if !m.state.Formed() || info.ReplID == "" || w.master.infoAsked.Before(w.changedAt) {
		return false
	}
	if l == nil {
		return info.Role == RoleMaster
	}
	return l.RunID != info.RunID
}

// presumedServing reports whether the master is unconfirmed only because the Raft log has no record yet. A planned
// failover can catch up with it.
func (w *watch) presumedServing() bool {
	return w.agreed.Lineage == nil && !w.master.sdown.down && w.master.info.Guard != lineage.GuardWaiting
}

// stale reports whether the master responds, but has to be replaced because of the data it has.
func (m *Machine) stale(w *watch) bool {
	n := w.master
	if !m.unconfirmed(w) {
		return m.betterIsBack(w)
	}
	return !n.info.Loading && !m.restores(w) && slices.ContainsFunc(m.awaited(w, n), func(r rival) bool {
		return r.known && (m.reporting(w, r.node) || !m.comparing(w))
	})
}

// comparing reports whether a replica is about to say what it has after the master's restart.
func (m *Machine) comparing(w *watch) bool {
	since, wait := w.master.metAt, introductionWait
	if len(w.master.info.Dataset.Chain) > 1 && !slices.ContainsFunc(w.nodes, (*node).isReplica) {
		wait = absentGrace // it has replicated before, and none of the others is back
	}
	if due := since.Add(wait); w.agreed.Lineage == nil && w.master.info.Guard == lineage.GuardWaiting && m.now.Before(due) {
		w.wake(due)
		return true
	}
	return !w.final(w.master) && slices.ContainsFunc(w.nodes, func(n *node) bool {
		limit := later(since, n.newsAt).Add(confirmWait)
		dialling := !n.up && n.fault == FaultLost
		expected := n.isReplica() && !n.sdown.down && m.now.Before(limit) &&
			(dialling || n.up && (!n.heard() || n.infoAsked.Before(since)))
		if expected {
			w.wake(limit)
		}
		return expected
	})
}

// loadsTooLong reports whether the master is still loading after a restart, while a complete replica could
// serve. master-reboot-down-after-period replaces this rule.
func (m *Machine) loadsTooLong(w *watch) bool {
	n := w.master
	return n.info.Loading && m.unconfirmed(w) && !m.restores(w) && w.settings().RebootDownAfter == 0 &&
		m.now.Sub(n.metAt) >= loadingGrace && slices.ContainsFunc(w.nodes, func(r *node) bool {
		return r.isReplica() && m.witness(w, r) && r.info.Skipped == 0 && m.excluded(w, r, nil) == ""
	})
}

// confirm proposes the master's process, or its new replication ID, once nothing speaks against it.
func (m *Machine) confirm(w *watch) {
	n, l := w.master, w.agreed.Lineage
	renamed := l != nil && l.RunID == n.info.RunID && n.info.ReplID != "" && !l.Chain.Has(n.info.ReplID)
	if !renamed && !m.unconfirmed(w) || !m.describesMaster(w) || w.undecided() != nil || !m.mayConfirm(w) {
		return
	}
	switch {
	case m.displaced(w):
		m.adoptFormerReplica(w)
	case renamed:
		m.propose(w, m.confirmation(w, ""))
	case m.restores(w):
		m.propose(w, m.confirmation(w, diagnosis.Restored))
	case m.comparing(w) || len(m.awaited(w, n)) > 0:
	case m.lacks(w, n) && (!m.givesUp(w) || m.best(w, nil) != nil):
	default:
		m.propose(w, m.confirmation(w, diagnosis.Restarted))
	}
}

// describesMaster reports whether the last INFO of the master is of the process that is there now, with
// its data loaded and in its role. In no-loss mode the role comes with the term, after the confirmation.
func (m *Machine) describesMaster(w *watch) bool {
	n := w.master
	return n.heard() && m.speaks(w, n) && !n.infoAsked.Before(w.changedAt) && !n.info.Loading &&
		(n.info.Role == RoleMaster || w.agreed.led() && m.unconfirmed(w) || m.displaced(w)) && datasetOf(&n.info).Known()
}

// mayConfirm reports whether it is this sentinel's turn. It is the leader's, unless that may be too old.
func (m *Machine) mayConfirm(w *watch) bool {
	if m.state != m.log {
		return false // after a start it has only a saved copy, until the Raft log is replayed
	}
	return m.leads() || m.quorum.PreLineage && m.now.Sub(later(w.master.metAt, w.changedAt)) >= confirmWait
}

// confirmation returns the command that accepts the master as it is. With an outcome the history gets a
// record, unless a restart is known to have lost nothing.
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
			b.Outcome, b.Loss = diagnosis.Restarted, unknownBytes // no record says what it had before
		}
	case outcome == "":
		b.Lineage.Provisional, b.Lineage.Presumed = l.Provisional, l.Presumed
	case w.final(n), m.complete(w, n) && len(m.rivals(w, n)) == 0:
	default:
		b.Outcome, b.Loss, b.Lineage.Provisional = outcome, m.knownLoss(w, n), m.secondBest(w, n)
	}
	if m.quorum.PreLineage {
		b.Outcome, b.Copy = "", ""
	}
	return b
}

// followConfirm announces what a restart of the master has cost.
func (m *Machine) followConfirm(w *watch, b Confirm) {
	w.master.spentTerm = w.agreed.term()
	if b.Outcome == diagnosis.Restored {
		m.onMaster(Warning, "+data-accepted", w)
	}
	if b.Loss > 0 {
		m.onMaster(Warning, "+writes-lost", w, "#"+strconv.FormatInt(b.Loss, 10)+" bytes that the master had before its restart")
	}
	if n := w.master; n.info.RunID != b.Lineage.RunID || n.info.ReplID != b.Lineage.Chain.ID() {
		w.changedAt = m.now // the proposer has seen more than we have
		m.askAll(w)
	}
}

// stopped notes that the master has announced a graceful stop.
func (m *Machine) stopped(ev Stopped) {
	if w, n := m.dataNode(ev.Node); n != nil && n == w.master && n.runID == ev.RunID && w.paused {
		n.stoppedInPause = ev.RunID
	}
}

// restores reports whether an operator has put older data in place: failovers were paused, the master
// stopped gracefully, and it came back with other files. While it loads, that has to be assumed.
func (m *Machine) restores(w *watch) bool {
	n, l := w.master, w.agreed.Lineage
	announced := n.stoppedInPause != "" && n.stoppedInPause == n.formerRunID
	switch info := &n.info; {
	case l == nil || !m.unconfirmed(w) || !n.metInPause && !announced:
		return false
	case info.Loading:
		return true
	case info.Keys == 0 || w.final(n):
		return false
	case info.LastStop == "":
		// Redis does not tell a crash from a restore. Replicas without a guard copy it either way.
		return !w.holding(n).Contains(l.at(l.Written)) &&
			!slices.ContainsFunc(w.nodes, func(r *node) bool { return r.info.Guard != "" })
	case info.LastRunID == l.RunID || info.LastRunID != "" && info.LastRunID == n.formerRunID:
		return info.LastStop == lineage.StopReplaced
	}
	return announced // the whole directory was replaced
}

// AcceptData is SENTINEL ACCEPT-DATA for the master: it returns the command that lets the master's data win.
// It returns nil if addr is not the master; a replica wins by a failover with [Wanted.Restore].
func (m *Machine) AcceptData(name string, addr Addr) (Body, error) {
	w := m.watch(name)
	switch {
	case w == nil || !m.same(addr, w.agreed.Addr):
		return nil, nil
	case !m.describesMaster(w):
		return nil, errors.New("the server is not reachable, is still loading, or has the role of a replica")
	case m.displaced(w) && m.identifyInCluster(w, w.master) != identityOurs:
		return nil, errors.New("a node of another shard has the master's address")
	case w.agreed.keeps() && m.quorum.PreLineage:
		return nil, errors.New("in no-loss mode all sentinels have to be upgraded first")
	case !m.unconfirmed(w) && !m.lacks(w, w.master) && !w.lastResort:
		return m.confirmation(w, ""), nil // its data are the valid ones already
	}
	return m.confirmation(w, diagnosis.Restored), nil
}
