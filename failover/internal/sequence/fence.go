package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// A master that is replaced while it runs keeps streaming writes that it can no longer acknowledge. A replica
// that gets more of them than the target needs a full sync, and in no-loss mode clients wait for that. So the
// other replicas are fenced first, and the target is promoted once it has their final offsets. That includes
// those outside the in-sync set, because the target may need them.
//
// The fence is NOLOSS FOLLOW with the new term and the old master's address. The replica disconnects, and
// refuses that master until it leads a later term, as it does after an abort. The master steps down when the
// replica tells it the term. The command must not name the target, which would refuse to lead a term that it
// has already seen.
//
// Safety does not depend on any of this, so every wait is limited.

// fenceWait limits the wait for the fenced replicas' offsets, and then the wait for the target to reach them.
const fenceWait = 250 * time.Millisecond

// fence is the progress of fencing for one target.
type fence struct {
	sentAt   time.Time // zero until the replicas that needed it were sent the command
	needed   bool      // there was such a replica
	finalAt  time.Time // when the wait for their offsets ended, or zero
	overtook bool      // the target is being abandoned for one of them
}

// fenceApplies reports whether the target is about to replace a master that has not paused its writes.
func (q *Sequence) fenceApplies() bool {
	return q.Agreed.NoLossEnforced() && !q.run.promotionSent && !q.Claim().Restore && q.needsNoCatchUp()
}

// isOtherReplica reports whether n is a reachable replica of the old master, other than the target.
func (q *Sequence) isOtherReplica(n *monitor.Server) bool {
	return n.IsReplica() && n != q.target() && n.Up && !n.SDown.Down && !q.IsAlias(n) && q.FollowsMaster(n) &&
		n.Info.NoLoss.On && !n.Info.Loading && !q.ForeignSupervised(n) && q.Identify(n) != monitor.Foreign
}

// mayReceiveWrites reports whether the offset of the replica n may still grow. A restarted replica does not
// replicate until it gets a term, so a fence would have the opposite effect.
func (q *Sequence) mayReceiveWrites(n *monitor.Server) bool {
	master := q.Master
	refused := !master.Up && master.Fault == monitor.FaultRefused
	mayLead := !refused && (master.InfoAt.IsZero() || master.Info.NoLoss.Leads)
	return !n.Info.NoLoss.Fenced && n.Info.NoLoss.Term < q.Agreed.Term() && (n.Info.MasterLinkUp || mayLead)
}

func (q *Sequence) fenceIsDue() bool {
	return q.fenceApplies() && q.run.fence.sentAt.IsZero() && q.holdsLease()
}

func (q *Sequence) fenceReplicas() {
	f := &q.run.fence
	f.sentAt = q.Now()
	for _, n := range q.Servers {
		if q.isOtherReplica(n) && q.mayReceiveWrites(n) {
			f.needed = true
			q.host.Send(n, commands.PurposeCopies, false, commands.Replication(q.ReplicaSet, n, q.Agreed.Addr)...)
			q.host.RequestInfo(n)
		}
	}
}

func (q *Sequence) fencing() bool { return q.run.fence.needed && q.fenceApplies() }

// awaitingFence reports whether a fenced replica is about to report its final offset. One that has left an
// earlier INFO without a reply for fenceWait is not awaited.
func (q *Sequence) awaitingFence() bool {
	f := &q.run.fence
	return q.fencing() && f.finalAt.IsZero() && slices.ContainsFunc(q.Servers, func(n *monitor.Server) bool {
		return q.isOtherReplica(n) && !isRemote(q, n) && q.mayReceiveWrites(n) && n.AwaitsInfo() &&
			!q.expired(n.PendingInfos[0].Add(fenceWait)) && !q.expired(f.sentAt.Add(fenceWait))
	})
}

func (q *Sequence) fenceCompleted() bool { return q.fencing() && q.run.fence.finalAt.IsZero() }

// compareWithFenced polls a target whose last offset may be older than those of the fenced replicas.
func (q *Sequence) compareWithFenced() {
	if q.run.fence.finalAt = q.Now(); q.targetLags() {
		q.host.RequestInfo(q.target())
	}
}

func (q *Sequence) targetLags() bool {
	return q.fencing() && slices.ContainsFunc(q.Servers, q.isAheadOfTarget)
}

func (q *Sequence) isAheadOfTarget(n *monitor.Server) bool {
	target := &q.target().Info
	return n != nil && q.isOtherReplica(n) && !isRemote(q, n) && n.Info.ReplID == target.ReplID && n.Info.Offset > target.Offset
}

func (q *Sequence) targetReportedSinceFence() bool {
	return !q.target().InfoSentAt.Before(q.run.fence.finalAt)
}

// targetMayCatchUp reports whether the target lags, but may still receive the rest of the stream.
func (q *Sequence) targetMayCatchUp() bool {
	disconnected := q.targetReportedSinceFence() && !q.target().Info.MasterLinkUp
	return q.targetLags() && !disconnected && !q.expired(q.run.fence.finalAt.Add(fenceWait))
}

// targetOvertaken reports whether the target has stayed behind a replica that now ranks first. That is final,
// because a promotion would race with the proposal.
func (q *Sequence) targetOvertaken() bool {
	return q.run.fence.overtook || q.fencing() && q.targetReportedSinceFence() && q.isAheadOfTarget(q.best())
}

func (q *Sequence) noteOvertaken() { q.run.fence.overtook = true }

func (q *Sequence) abandonLaggingTarget() state.Body {
	return state.TargetFailed{Stand: q.precondition(), Why: string(promotion.Behind)}
}
