package sequence

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Every step that protects a live master's writes is skipped if the failover leader finds it SDOWN. That is one
// sentinel's view, so before any such step, the table passes the failover to a sentinel that may still reach the
// master. Only a failover leader whose view the others share continues without the master.

// reportWait is how long the peers get to report the master down too, before one is asked to take over.
const reportWait = 100 * time.Millisecond

// betterPlaced returns the sentinels that should get the chance to stop the master's writes, because this one
// cannot.
func (q *Sequence) betterPlaced() []string {
	c, n := q.Claim(), q.Master
	if !n.SDown.Down || n.ServesOldClients() || c.Restore || q.writesAreStopped() || !q.run.vote.allAt.IsZero() {
		return nil
	}
	// An automatic failover loses nothing in no-loss mode, and must not catch up with a master whose data is unfit.
	if !c.Manual && (q.Agreed.NoLossEnforced() || q.Agreed.Voting != nil || n.SDown.Verdict == topology.VerdictNone) {
		return nil
	}
	o := q.PeerOpinions()
	if q.ODown && o.Down > 0 {
		return o.CanPause
	}
	return append(o.CanPause, o.NotDown...)
}

// writesAreStopped reports whether the master has already done its part for the committed target.
func (q *Sequence) writesAreStopped() bool {
	c := q.Claim()
	if c.Step != state.StepSelected || q.targetIsNew() || q.target() == nil {
		return false
	}
	caughtUp := q.run.coord.step == coordCaughtUp && !q.pauseLapsed()
	return caughtUp || q.reportsMaster(q.target()) || q.handedOverElsewhere(c)
}

// nextOpinion returns a better placed sentinel that has not led this failover yet, or "".
func (q *Sequence) nextOpinion() string {
	for _, id := range q.betterPlaced() {
		if !q.Claim().WasLedBy(id) {
			return id
		}
	}
	return ""
}

func (q *Sequence) awaitingReports() bool {
	return q.nextOpinion() != "" && !q.expired(q.Master.SDown.Since.Add(reportWait))
}

func (q *Sequence) needsSecondOpinion() bool { return q.nextOpinion() != "" }

func (q *Sequence) passOn() state.Body {
	return state.Takeover{Stand: q.precondition(), To: cmp.Or(q.nextOpinion(), q.Raft().ID)}
}

// masterMayServe reports whether a planned failover must be aborted: the better placed sentinels have not completed
// it, and a replica is still connected to the master. A master that rejects this sentinel's commands does not count.
func (q *Sequence) masterMayServe() bool {
	c := q.Claim()
	if !c.Manual || c.AcceptLoss || q.run.promotionSent || q.host.Abstains() || len(q.betterPlaced()) == 0 {
		return false
	}
	return slices.ContainsFunc(q.Servers, func(n *monitor.Server) bool {
		return q.Responsive(n) && q.FollowsMaster(n) && n.Info.MasterLinkUp
	})
}

// inheritedLiveMaster reports whether this sentinel has taken over an automatic failover that could lose writes,
// and the master responds to it.
func (q *Sequence) inheritedLiveMaster() bool {
	if !q.run.resumed || q.Agreed.NoLossEnforced() || q.Unconfirmed() {
		return false
	}
	return q.MasterLooksSane() && q.RepliedRecently(q.Master)
}
