package voters

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// INFO does not show a server's command line. Only its first role tells whether it has started parked, and only if no
// sentinel has changed that role yet.

// uptimeMargin covers the rounding of uptime_in_seconds.
const uptimeMargin = 1500 * time.Millisecond

// observedStart is a start that the Raft log lacks.
type observedStart struct {
	state.Start
	// earliest is when the process may have started, if this sentinel has not seen its predecessor. Otherwise it is zero.
	earliest time.Time
}

// ObserveStart is called with the first INFO of each process.
func (rc *Reconciler) ObserveStart(n *monitor.Server) {
	parked, known := rc.startedParked(n)
	if !known || n.Info.Vedette {
		return
	}
	seen := rc.starts.At(n)
	*seen = observedStart{Start: state.Start{Copy: n.Process(), Parked: parked}}
	if n.FormerRunID == "" {
		seen.earliest = rc.earliestStart(n)
	}
}

func (rc *Reconciler) earliestStart(n *monitor.Server) time.Time {
	return rc.Now().Add(-n.Info.Uptime - uptimeMargin)
}

// mayBeParkedByFailover reports whether a failover can have parked the process before this sentinel first saw it.
func (rc *Reconciler) mayBeParkedByFailover(seen *observedStart) bool {
	return rc.Agreed.Voting != nil && !seen.earliest.IsZero() && (rc.Agreed.IsVacant() || rc.Agreed.SwitchedAt.After(seen.earliest))
}

func (rc *Reconciler) startedParked(n *monitor.Server) (parked, known bool) {
	v, started := rc.Agreed.Voting, rc.earliestStart(n)
	switch {
	case n.Info.Parked(): // but see mayBeParkedByFailover
		return true, true
	case n.FormerRunID == "": // this sentinel has started later
		return false, false
	case v == nil:
		_, recorded := rc.Agreed.StartOf(n.ID.Addr)
		return false, recorded && rc.aloneInCommandSince(started)
	case rc.IsListedVoter(n), slices.Contains(v.Targets, n.RunID):
		return false, false
	}
	return false, (n.Info.Role == info.RoleMaster && rc.Raft().IsLeader) || rc.aloneInCommandSince(started)
}

// aloneInCommandSince reports whether no other sentinel can have changed a role since t.
func (rc *Reconciler) aloneInCommandSince(t time.Time) bool {
	raft := rc.Raft()
	ledByOther := func(c *state.Attempt) bool { return c.Claimant != raft.ID || c.Takeovers > 0 }
	if c := rc.Claim(); c != nil && ledByOther(c) {
		return false
	}
	return raft.IsLeader && raft.LeaderSince.Before(t) && rc.OutnumbersForeign() && !slices.ContainsFunc(rc.Replicated().History, func(r state.Record) bool {
		return r.Name == rc.Name && !r.Switched.IsZero() && r.Ended.After(t) && ledByOther(&r.Attempt)
	})
}

// masterStartedUnparked reports whether a process that no failover has selected acts as the master. That shows its
// start even to a sentinel that has started later.
func (rc *Reconciler) masterStartedUnparked() bool {
	v, n := rc.Agreed.Voting, rc.Master
	if v == nil || len(v.Voters) == 0 || !rc.Raft().IsLeader || !n.HasLiveInfo() || n.InfoSentAt.Before(rc.MasterChangedAt) {
		return false
	}
	return !n.Info.Vedette && n.Info.Role == info.RoleMaster && !rc.IsListedVoter(n) && !slices.Contains(v.Targets, n.RunID)
}

// RecordStarts proposes an observation that the Raft log lacks. This sentinel must have caught up with that log.
func (rc *Reconciler) RecordStarts() {
	if rc.masterStartedUnparked() {
		*rc.starts.At(rc.Master) = observedStart{Start: state.Start{Copy: rc.Master.Process()}}
	}
	if !rc.Replicated().Formed() || rc.Claim() != nil {
		return
	}
	for _, n := range rc.Servers {
		seen := rc.starts.Get(n)
		if seen.ID == "" {
			continue
		}
		recorded, _ := rc.Agreed.StartOf(seen.Addr)
		useless := recorded.Copy == seen.Copy || seen.ID != n.RunID || rc.mayBeParkedByFailover(&seen)
		if useless || rc.host.Propose(state.RecordStart{Name: rc.Name, Start: seen.Start}) {
			*rc.starts.At(n) = observedStart{} // one attempt each, because a Raft leader of an older version rejects it
		}
	}
}
