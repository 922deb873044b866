package failover

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// promote promotes the selected replica, polls until it reports the master role, and proposes it to
// Raft as the new master. A replica that has restarted since its selection is abandoned, because it may
// have lost its data and be a master only through its config file.
func (m *Machine) promote(w *watch, c *Attempt) {
	r := w.run
	if r.target != c.Target {
		r.target, r.targetSince = c.Target, m.now
		r.promoteSeq, r.promotionSent, r.promoted = 0, false, false
		r.coord = coordination{}
	}
	n := w.node(c.Target)
	reason := m.targetFailure(w, c, n)
	switch {
	case reason == "" && n.reportsMaster(r) && !n.info.Loading && m.activeInSelectedTerm(w, n):
		m.proposeSwitch(w, c, n)
	case reason != "":
		m.unpause(w)
		m.propose(w, TargetFailed{Stand: c.Precondition(w.name), Why: reason})
	case !m.now.Before(r.targetSince.Add(w.settings().FailoverTimeout)):
		m.unpause(w)
		m.proposeAbort(w, c, "slave-timeout")
	default:
		w.wakeAt(r.targetSince.Add(w.settings().FailoverTimeout))
		if m.coordinate(w, c) {
			m.sendPromotion(w, n)
		}
	}
}

// targetFailure returns why the target n must be abandoned, or "". If another replica is eligible, an
// unresponsive target is abandoned before it is SDOWN.
func (m *Machine) targetFailure(w *watch, c *Attempt, n *node) string {
	r := w.run
	switch {
	case n == nil:
		return "unknown"
	case n.restarted(r, c):
		return "restarted"
	case n.reportsMaster(r) && n.up:
		return ""
	case n.sdown.down:
		return "s_down"
	case n.info.Skipped > 0 && !r.promotionSent && !c.AcceptLoss && !w.master.sdown.down:
		return diagnosis.UnfitDiverged
	case c.Manual && !r.promotionSent && !c.AcceptLoss && !w.agreed.NoLossEnforced() && !n.infoSentAt.Before(w.offsetsFinalSince()) && len(m.awaitedRivals(w, n)) > 0:
		return diagnosis.UnfitBehind // the master went down before the target had caught up
	}
	since := clock.Later(n.awaitingSince, r.targetSince)
	other := m.nextBest(w, c)
	switch {
	case other == nil:
	case !n.up && n.fault == FaultRefused:
		return "refused"
	case n.awaitingSince.IsZero():
	case m.now.Before(since.Add(targetTimeout)):
		w.wakeAt(since.Add(targetTimeout))
	case other.lastReply.After(since) && m.timingReliable():
		return "silent"
	}
	return ""
}

// nextBest returns the replica to promote if the target of c fails, or nil.
func (m *Machine) nextBest(w *watch, c *Attempt) *node {
	next := *c
	next.Lost = append(slices.Clone(c.Lost), c.Target)
	return m.bestReplica(w, &next)
}

// restarted reports whether the target's run ID has changed since its selection.
func (n *node) restarted(r *failoverRun, c *Attempt) bool {
	return c.TargetID != "" && n.runID != c.TargetID && !n.infoSentAt.Before(r.targetSince)
}

// reportsMaster reports whether the target has reported the master role since its selection.
func (n *node) reportsMaster(r *failoverRun) bool {
	return n.info.Role == RoleMaster && !n.infoSentAt.Before(r.targetSince)
}

// proposeSwitch proposes the promoted target as master. Once that is committed, all sentinels return
// its address to clients.
func (m *Machine) proposeSwitch(w *watch, c *Attempt, n *node) {
	if !w.run.promoted {
		w.run.promoted = true
		m.announceWaitPromotion(w, n) // with FAILOVER TO, sendPromotion never ran
		m.replicaEvent(Warning, "+promoted-slave", w, n.id.Addr)
	}
	b := Switch{Stand: c.Precondition(w.name), Loss: m.loss(w, c, n), Lineage: w.lineageOf(n, c.Epoch), Failback: w.run.failback}
	if b.Lineage != nil {
		b.Lineage.Provisional = !c.Manual && !b.Failback && (c.AcceptLoss || w.run.mayLackData)
	}
	// Equal offsets do not prove equal data if n failed to apply some replicated commands.
	if old := w.agreed.Lineage; old != nil && n.info.Skipped == 0 {
		b.OldRunID = old.RunID
	}
	m.propose(w, b)
}

// sendPromotion sends n the promotion command once per connection, under a valid failover lease. If the
// failover was taken over or resumed after a restart, it first waits for INFO: n may already be a
// master, and a second promotion would disconnect its clients. It also waits after a reconnect, because
// n may have restarted.
func (m *Machine) sendPromotion(w *watch, n *node) {
	r := w.run
	if r.promoteSeq != 0 || !n.up {
		return
	}
	if m.now.Before(r.promoteDue) {
		w.wakeAt(r.promoteDue)
		return
	}
	since := n.changed
	if r.resumed {
		since = clock.Later(since, r.targetSince)
	}
	if n.infoSentAt.Before(since) {
		if n.lastInfoRequest.Before(since) {
			m.requestInfo(w, n)
		}
		return
	}
	if !m.holdsLease(w) {
		return // retried on the next Renewed event
	}
	r.promoteSeq = m.send(n, PurposePromote, false, m.roleChangeCommands(w, n, Addr{})...)
	m.requestInfo(w, n)
	m.announceWaitPromotion(w, n)
}

// announceWaitPromotion publishes +failover-state-wait-promotion once per target.
func (m *Machine) announceWaitPromotion(w *watch, n *node) {
	if !w.run.promotionSent {
		w.run.promotionSent = true
		m.replicaEvent(Notice, "+failover-state-wait-promotion", w, n.id.Addr)
	}
}

// handlePromotionReply retries the promotion after a transient error and abandons the target after any
// other.
func (m *Machine) handlePromotionReply(w *watch, err string) {
	c := w.claimBeforeSwitch()
	if err == "" || c == nil || c.Target != w.run.target {
		return
	}
	if transient(err) {
		w.run.promoteSeq = 0
		w.run.promoteDue = m.now.Add(retryPeriod)
		return
	}
	m.unpause(w)
	m.propose(w, TargetFailed{Stand: c.Precondition(w.name), Why: err})
}

// transient reports whether an error reply is temporary.
func transient(err string) bool {
	word, _, _ := strings.Cut(err, " ")
	return err == ErrLinkDown || word == "LOADING" || word == "BUSY" || word == "MASTERDOWN" || word == "TRYAGAIN" || word == "NOTYET"
}
