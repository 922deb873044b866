package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const freshInfoWait = 250 * time.Millisecond // wait for the replicas' INFO before selecting a target

// Suffixes of the -failover-abort-… events.
const (
	abortNoReplica     = "no-good-slave"
	abortTargetTimeout = "slave-timeout"
	abortMasterTimeout = "master-timeout"
)

// masterReturned reports whether the process that this sentinel found unresponsive responds again, before any
// target was selected. An older sentinel would count the abort as a failure, and delay the next failover.
func (q *Sequence) masterReturned() bool {
	c, n := q.Claim(), q.Master
	if c.Manual || q.run.resumed || len(c.Lost) > 0 || n.SDown.Down || q.Unconfirmed() || q.Raft().PreDetection {
		return false
	}
	switch c.Evidence.Verdict {
	case topology.VerdictSilent, topology.VerdictUnresponsive, topology.VerdictBusy:
		beat := q.LastBeat(n)
		return n.Info.Role == info.RoleMaster && (n.HasLiveInfo() || beat != nil && beat.RunID == n.RunID)
	}
	return false // the other verdicts can lapse without a recovery
}

func (q *Sequence) abortForReturn() state.Body {
	return state.Abort{Stand: q.precondition(), Why: state.AbortMasterReturned}
}

// offsetsDue returns since when an offset must have been reported to count. Older offsets would favor the
// replica that was polled last.
func (q *Sequence) offsetsDue() time.Time {
	if q.Master.SDown.Down && !q.Claim().Manual {
		return clock.Earlier(q.run.began, q.Master.SDown.Since)
	}
	return q.run.began
}

// owesOffset reports whether n is a reachable candidate that has not reported its final offset.
func (q *Sequence) owesOffset(n *monitor.Server) bool {
	candidate := n.IsReplica() && n.Up && !n.SDown.Down && !slices.Contains(q.Claim().Lost, n.ID.Addr)
	reported := !n.InfoAt.IsZero() && !n.InfoSentAt.Before(q.offsetsDue())
	return candidate && !reported && !isRemote(q, n)
}

func (q *Sequence) offsetsMissing() bool { return slices.ContainsFunc(q.Servers, q.owesOffset) }

func (q *Sequence) requestOffsets() {
	for _, n := range q.Servers {
		if q.owesOffset(n) && n.LastInfoRequest.Before(q.offsetsDue()) {
			q.host.RequestInfo(n)
		}
	}
}

func (q *Sequence) awaitingOffsets() bool {
	return q.offsetsMissing() && !q.expired(q.run.began.Add(freshInfoWait))
}

func (q *Sequence) best() *monitor.Server { return q.judge.Best(promotion.RequestOf(q.Claim())) }

// noEligibleReplica also holds if an automatic failover would now begin with other options: an outdated cache has
// returned, and only a failover that accepts data loss can prefer an empty server to it.
func (q *Sequence) noEligibleReplica() bool {
	c := q.Claim()
	return q.best() == nil || (!c.Manual && !c.AcceptLoss && q.judge.Automatic().AcceptLoss)
}

func (q *Sequence) candidates() []state.Candidate {
	return q.judge.Candidates(promotion.RequestOf(q.Claim()), q.Claim().Evidence.MasterOffset)
}

func (q *Sequence) abortWithoutReplica() state.Body {
	return state.Abort{Stand: q.precondition(), Why: abortNoReplica, Candidates: q.candidates()}
}

// FoundNoReplica reports whether b aborts a failover for lack of an eligible replica.
func FoundNoReplica(b state.Body) bool {
	abort, _ := b.(state.Abort)
	return abort.Why == abortNoReplica
}

// noteChoice remembers what the switch will record about the choice.
func (q *Sequence) noteChoice() {
	best := q.best()
	q.run.mayLackData = q.Master.SDown.Down && q.judge.NewerDataMayExist(best)
	q.run.failback = q.judge.Supersedes(best)
}

// selectBest commits the target. In no-loss mode, that starts a new term, and removes a dead master from
// the in-sync set unless its zone or its disk is needed.
func (q *Sequence) selectBest() state.Body {
	best := q.best()
	b := state.Select{Stand: q.precondition(), Pick: best.ID.Addr, RunID: best.RunID, Candidates: q.candidates()}
	if q.Agreed.NoLossActive() {
		b.Copy = best.Info.NoLoss.Copy
		spare := len(q.Agreed.Safety.Set) > 2 || q.judge.MayBeOnlyCopy(best)
		if dead := q.masterCopyID(); q.Master.SDown.Down && spare && !q.NeededForZones(dead) {
			b.Dead = dead
		}
	}
	return b
}

// masterCopyID returns the ID under which the in-sync set lists the master, or "".
func (q *Sequence) masterCopyID() string {
	if !q.Agreed.NoLossEnforced() {
		return ""
	}
	for _, c := range q.Agreed.Safety.Set {
		if q.SameAddr(c.Addr, q.Agreed.Addr) {
			return c.ID
		}
	}
	return ""
}
