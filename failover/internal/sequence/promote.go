package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// How long to wait for an unresponsive replica selected for promotion, if another one is eligible.
const targetTimeout = 2 * time.Second

// resendDelay is the delay before a command is repeated after a transient error.
const resendDelay = 100 * time.Millisecond

// target returns the selected replica, or nil if it is no longer monitored.
func (q *Sequence) target() *monitor.Server { return q.Server(q.Claim().Target) }

func (q *Sequence) targetIsNew() bool { return q.run.target != q.Claim().Target }

func (q *Sequence) beginTarget() {
	r := q.run
	r.target, r.targetSince = q.Claim().Target, q.Now()
	r.promoteSeq, r.promotionSent, r.promoted = 0, false, false
	r.coord, r.fence = coordination{}, fence{}
}

// reportedSinceSelection reports whether the last INFO of n was requested after the target was selected.
func (q *Sequence) reportedSinceSelection(n *monitor.Server) bool {
	return !n.InfoSentAt.Before(q.run.targetSince)
}

func (q *Sequence) reportsMaster(n *monitor.Server) bool {
	return n.Info.Role == info.RoleMaster && q.reportedSinceSelection(n)
}

func (q *Sequence) targetFailed() bool { return q.targetFailure() != "" }

// targetFailure returns why the target must be abandoned, or "". One that has restarted since its selection
// may have lost its data, and be a master only through its config file.
func (q *Sequence) targetFailure() string {
	c, n := q.Claim(), q.target()
	mayReconsider := !q.run.promotionSent && !c.AcceptLoss
	switch {
	case n == nil:
		return "unknown"
	case c.TargetID != "" && n.RunID != c.TargetID && q.reportedSinceSelection(n):
		return "restarted"
	case q.reportsMaster(n) && n.Up:
		return ""
	case n.SDown.Down:
		return string(promotion.Down)
	case mayReconsider && n.Info.Skipped > 0 && !q.Master.SDown.Down:
		return string(promotion.Diverged)
	case mayReconsider && c.Manual && q.missedCatchUp(n):
		return string(promotion.Behind)
	}
	return q.targetUnresponsive(n)
}

// missedCatchUp reports whether the master went down before the target n had caught up.
func (q *Sequence) missedCatchUp(n *monitor.Server) bool {
	return !q.Agreed.NoLossEnforced() && !n.InfoSentAt.Before(q.OffsetsFinalSince()) && q.judge.AgainstRivals(n) != promotion.Eligible
}

// targetUnresponsive returns why the target n is abandoned before it is SDOWN, or "". That requires another
// eligible replica.
func (q *Sequence) targetUnresponsive(n *monitor.Server) string {
	without := promotion.RequestOf(q.Claim())
	without.Failed = append(slices.Clone(without.Failed), n.ID.Addr)
	other, since := q.judge.Best(without), clock.Later(n.AwaitingSince, q.run.targetSince)
	switch {
	case other == nil:
	case !n.Up && n.Fault == monitor.FaultRefused:
		return "refused"
	case n.AwaitingSince.IsZero(), !q.expired(since.Add(targetTimeout)):
	case other.LastReply.After(since) && q.clock.Reliable():
		return "silent"
	}
	return ""
}

func (q *Sequence) abandonTarget() state.Body {
	return state.TargetFailed{Stand: q.precondition(), Why: q.targetFailure()}
}

// targetIsMaster reports whether the target serves as master, in the no-loss term and the shard epoch that
// it was selected for.
func (q *Sequence) targetIsMaster() bool {
	n := q.target()
	noLoss := &n.Info.NoLoss
	inEpoch := q.Agreed.Shard == nil || n.Info.Shard.Epoch == q.Claim().ShardEpoch
	needsTerm := q.Agreed.NoLossActive() && noLoss.Copy != ""
	leadsTerm := noLoss.Leads && noLoss.Term == q.Agreed.Term()
	return q.reportsMaster(n) && !n.Info.Loading && inEpoch && (leadsTerm || !needsTerm)
}

func (q *Sequence) announcePromotion() {
	if !q.run.promoted {
		q.run.promoted = true
		q.announceWaitPromotion(q.target()) // with FAILOVER TO, promoteTarget never ran
		q.host.ReplicaEvent(monitor.Warning, "+promoted-slave", q.run.target)
	}
}

// switchToTarget commits the promoted target as master. From then on, all sentinels return its address to
// clients.
func (q *Sequence) switchToTarget() state.Body {
	c, n := q.Claim(), q.target()
	b := state.Switch{Stand: q.precondition(), Loss: q.loss(c, n), Lineage: q.LineageOf(n, c.Epoch), Failback: q.run.failback}
	if b.Lineage != nil {
		lastResort := c.AcceptLoss || q.run.mayLackData
		b.Lineage.Provisional = lastResort && !c.Manual && !b.Failback
		if !lastResort && !c.Restore && q.judge.GuaranteedComplete(n) {
			b.Lineage.ContinueLossless(q.Agreed.Lineage)
		}
	}
	// Equal offsets do not prove equal data if n failed to apply some replicated commands.
	if old := q.Agreed.Lineage; old != nil && n.Info.Skipped == 0 {
		b.OldRunID = old.RunID
	}
	return b
}

// loss returns how many bytes of writes are lost by making n the master, as defined by [state.Attempt.Loss].
func (q *Sequence) loss(c *state.Attempt, n *monitor.Server) int64 {
	switch {
	case n.Info.Skipped > 0:
	case q.stoppedWritesFirst(c):
		return 0
	case q.judge.InSyncMember(n) && !q.run.mayLackData && !c.AcceptLoss:
		return 0 // any write that n lacks was never acknowledged
	case q.Agreed.Lineage == nil:
		return promotion.LossOf(c.Candidates, c.Target)
	}
	return q.judge.KnownLoss(n)
}

func (q *Sequence) promotionTimedOut() bool {
	return q.expired(q.run.targetSince.Add(q.Settings().FailoverTimeout))
}

func (q *Sequence) abortForTarget() state.Body {
	return state.Abort{Stand: q.precondition(), Why: abortTargetTimeout}
}

// promoteTarget sends the promotion command once per connection, under a valid failover lease. If the
// failover was taken over or resumed after a restart, it first waits for INFO: it may already be a
// master, and a second promotion would disconnect its clients. It also waits after a reconnect, because
// the target may have restarted.
func (q *Sequence) promoteTarget() {
	r, n := q.run, q.target()
	if r.promoteSeq != 0 || !n.Up {
		return
	}
	if q.Now().Before(r.promoteDue) {
		q.host.WakeAt(r.promoteDue)
		return
	}
	since := n.ChangedAt
	if r.resumed {
		since = clock.Later(since, r.targetSince)
	}
	if n.InfoSentAt.Before(since) {
		if n.LastInfoRequest.Before(since) {
			q.host.RequestInfo(n)
		}
		return
	}
	if !q.holdsLease() {
		return // retried on the next Renewed event
	}
	r.promoteSeq = q.host.Send(n, commands.PurposePromote, false, q.roleChange(n, info.Addr{})...)
	q.host.RequestInfo(n)
	q.announceWaitPromotion(n)
}

// announceWaitPromotion publishes +failover-state-wait-promotion once per target.
func (q *Sequence) announceWaitPromotion(n *monitor.Server) {
	if !q.run.promotionSent {
		q.run.promotionSent = true
		q.host.ReplicaEvent(monitor.Notice, "+failover-state-wait-promotion", n.ID.Addr)
	}
}

// handlePromotionReply retries the promotion after a transient error and abandons the target after any
// other.
func (q *Sequence) handlePromotionReply(err string) {
	switch c, r := q.ClaimBeforeSwitch(), q.run; {
	case err == "", c == nil, c.Target != r.target:
	case commands.IsTransient(err):
		wait, ok := info.ParseRetryHint(err) // the rest of the old master's read lease
		if !ok {
			wait = resendDelay
		}
		r.promoteSeq, r.promoteDue = 0, q.Now().Add(wait)
	default:
		r.rejection = err
		q.evaluate(rejected)
	}
}

func (q *Sequence) abandonRejectingTarget() state.Body {
	return state.TargetFailed{Stand: q.precondition(), Why: q.run.rejection}
}
