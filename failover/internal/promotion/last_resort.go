package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// This file has the evidence for [Judge.Automatic]: whether a missing server may still bring more data.

// NextMaster returns the replica that an automatic failover would promote now, or nil.
func (j *Judge) NextMaster() *monitor.Server { return j.Best(j.Automatic()) }

// Ambiguous reports whether a reachable replica has stale data while an unreachable server may have
// newer data. An operator must then decide.
func (j *Judge) Ambiguous() bool {
	unreachable, stale := false, false
	for _, n := range j.Servers {
		switch {
		case n.Probe || j.IsAlias(n):
		case !n.HasLiveInfo():
			unreachable = true
		case n.IsReplica() && !neverConnected(n) && n.Info.Keys > 0:
			longDisconnected := !j.inRecordedHistory(n) && j.linkDownTooLong(n)
			stale = stale || longDisconnected || j.otherHistory(n)
		}
	}
	return unreachable && stale
}

// MissingServerTimeout returns how long to wait for an unreachable server that may have newer data.
func (j *Judge) MissingServerTimeout() time.Duration { return j.Settings().FailoverTimeout }

// ExpectsData reports whether a server other than except may still report newer data: its dataset is
// unknown, and it has been unreachable for less than timeout.
func (j *Judge) ExpectsData(timeout time.Duration, except *monitor.Server) bool {
	return !j.DataDue(timeout, except).IsZero()
}

// DataDue returns how long to wait for servers that may still report newer data (see ExpectsData), as a
// deadline. It returns zero if there are no such servers.
func (j *Judge) DataDue(timeout time.Duration, except *monitor.Server) (until time.Time) {
	for _, n := range j.Servers {
		switch {
		case n == except || n.Probe || j.IsAlias(n):
		case n.HasLiveInfo() && !n.Info.Loading && n.LastClass != monitor.ReplyLoading:
		case !n.Up || n.SDown.Down:
			if due := clock.Later(n.AwaitingSince, n.ChangedAt).Add(timeout); j.Now().Before(due) {
				j.recheck(due)
				until = clock.Later(until, due)
			}
		default: // connected, so INFO is expected shortly
			until = clock.Later(until, j.Now().Add(time.Second))
		}
	}
	return until
}

// Supersedes reports whether the returning server n should replace a master chosen as a last resort: n
// has a strict superset of its writes, or the master started empty and still has few keys.
func (j *Judge) Supersedes(n *monitor.Server) bool {
	if !j.IsFailbackCandidate(n) || j.Master.InfoSentAt.Before(n.ChangedAt) {
		return false
	}
	data, master := j.DataOf(n), j.DataOf(j.Master)
	r := lineage.Compare(data.Dataset, master.Dataset)
	if l := j.Agreed.Lineage; r == lineage.Unrelated && l != nil && l.Presumed && !data.Member {
		return false // a new replica with data from elsewhere
	}
	masterStartedEmpty := r == lineage.Unrelated && monitor.FarMore(data.Keys, master.Keys)
	return r == lineage.Ahead || masterStartedEmpty
}

// IsFailbackCandidate reports whether n must be compared with the master before its data is
// overwritten, because the master was chosen although newer data might exist.
func (j *Judge) IsFailbackCandidate(n *monitor.Server) bool {
	if !j.LastResort || j.Agreed.NoLossEnforced() || j.Agreed.Voting != nil || j.Unconfirmed() {
		return false
	}
	if n.Info.Cache { // clients have since deleted keys that the master lacked, which leaves no trace
		return false
	}
	returned := n.IsReplica() && n.HasLiveInfo() && !n.Info.Loading && !n.Info.MasterLinkUp
	return returned && j.AllowedByConfig(n) && !j.DataOf(n).Chain.Has(j.Master.Info.ReplID) && j.Identify(n) != monitor.Foreign
}

// shouldFailBack reports whether a returning server has better data than a master that was chosen
// although newer data might exist.
func (j *Judge) shouldFailBack() bool {
	return slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool { return j.Supersedes(n) })
}
