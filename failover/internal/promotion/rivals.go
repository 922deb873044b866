package promotion

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// This file determines which servers have, or may have, newer data than a candidate for master, and how
// long the candidate waits for them. Throughout, n is the candidate. The evidence is the offsets that servers
// report or the Raft log records, except in no-loss mode; see rivals_noloss.go.

// Rival is a server that has, or may have, newer data than a candidate for master.
type Rival struct {
	Server *monitor.Server
	Known  bool      // newer data is proven, not merely possible
	Until  time.Time // how long the candidate waits; zero means indefinitely
}

// AwaitedRivals returns the rivals that n must still wait for. While failovers are paused for
// maintenance, the master waits indefinitely for those known to be newer.
func (j *Judge) AwaitedRivals(n *monitor.Server) (awaited []Rival) {
	if j.canCatchUp(n) || j.Supersedes(n) {
		return nil
	}
	for _, r := range j.Rivals(n) {
		if r.Known && j.Paused && n == j.Master {
			r.Until = time.Time{}
		}
		switch {
		case r.Until.IsZero():
			awaited = append(awaited, r)
		case j.Now().Before(r.Until):
			awaited = append(awaited, r)
			j.recheck(r.Until)
		}
	}
	return awaited
}

// canCatchUp reports whether a serving master can still send n what it lacks, so that rivals are irrelevant.
func (j *Judge) canCatchUp(n *monitor.Server) bool {
	if n != j.Master && j.Agreed.Lineage != nil && j.starting(j.Master) && !j.Uninterrupted(n) {
		return false
	}
	if !j.Master.SDown.Down && !j.Unconfirmed() {
		return !j.InSyncMember(n) // a member is verified even then
	}
	return n != j.Master && j.presumedServing() && !j.Agreed.NoLossEnforced()
}

// starting reports whether a server responds, but has yet to report its data.
func (j *Judge) starting(n *monitor.Server) bool {
	switch {
	case !n.Up || !j.RepliedRecently(n):
		return false
	case n.HasLiveInfo():
		return n.Info.Loading || n.LastClass == monitor.ReplyLoading
	}
	return n.LastValid.After(n.ChangedAt) && (n.LastClass == monitor.ReplyLoading || j.Now().Sub(n.ChangedAt) < absentGrace)
}

// NewerDataMayExist reports whether any server, even one no longer monitored, may have newer data than
// n.
func (j *Judge) NewerDataMayExist(n *monitor.Server) bool {
	l := j.Agreed.Lineage
	if len(j.Rivals(n)) > 0 {
		return true
	}
	return l != nil && !j.InSyncMember(n) && j.Newer(j.RecordedAt(l.Settled), j.DataOf(n))
}

// Rivals returns the servers that may have newer data than n, whether or not the wait for them has ended.
func (j *Judge) Rivals(n *monitor.Server) []Rival {
	onlyMembersCount := j.Agreed.NoLossEnforced() && !j.Settings().PreferAvailability
	switch l := j.Agreed.Lineage; {
	case onlyMembersCount, j.InSyncMember(n):
		return j.inSyncRivals(n)
	case l != nil && j.Uninterrupted(n) && j.DataOf(n).Contains(l.DatasetAt(l.Settled)):
		return nil // replication lag does not delay a failover; Best picks the newest
	}
	return j.offsetRivals(n)
}

// offsetRivals compares n with every other server. The highest recorded offset comes first.
func (j *Judge) offsetRivals(n *monitor.Server) (rivals []Rival) {
	for _, other := range j.Servers {
		at, recorded := j.Position(other)
		switch {
		case other == n, other.Probe, j.IsAlias(other):
		case j.HasCurrentInfo(other):
			if j.reportsNewer(n, other) {
				rivals = append(rivals, Rival{Server: other, Known: true, Until: j.reportedDeadline(n, other)})
			}
		// From here on, other is unreachable or loading, and the Raft log is the only evidence.
		case !recorded, !j.DataOf(n).Known(): // nothing to compare
		case j.RestartedCleanly(n): // n has all that the last master wrote
		case n.Info.Cache && j.isOutdated(j.RecordedAt(at.Sent)):
		case j.Newer(j.RecordedAt(at.Sent), j.DataOf(n)):
			rivals = append(rivals, Rival{Server: other, Known: true, Until: j.recordedDeadline(n, other)})
		case j.mayExceedRecord(n, at):
			rivals = append(rivals, Rival{Server: other, Until: j.graceDeadline(n, other)})
		}
	}
	slices.SortStableFunc(rivals, func(a, b Rival) int {
		x, _ := j.Position(a.Server)
		y, _ := j.Position(b.Server)
		return cmp.Compare(y.Acked, x.Acked)
	})
	return rivals
}

// reportsNewer reports whether the INFO of other shows writes of this replica set that n lacks.
func (j *Judge) reportsNewer(n, other *monitor.Server) bool {
	copiedFromCandidate := n == j.Master && j.SyncedFromMaster(other) // its INFO is merely more recent
	return j.Newer(j.DataOf(other), j.DataOf(n)) && !copiedFromCandidate && !j.isOutdatedCache(other) && j.Identify(other) != monitor.Foreign
}

// mayExceedRecord reports whether a server may have newer data than n although its recorded position is not
// ahead. The possibility is ignored while an up-to-date replica is reachable.
func (j *Judge) mayExceedRecord(n *monitor.Server, at state.Position) bool {
	written := j.Agreed.Lineage.Written
	keptUp := at.Sent >= written                                 // so it may have received writes after the last record
	writesMissing := j.Newer(j.RecordedAt(written), j.DataOf(n)) // their holder may return at any address
	return (keptUp || writesMissing) && !slices.ContainsFunc(j.Servers, j.IsUpToDateReplica)
}

// Deadlines, one for each kind of evidence. The zero time means none.

// reportedDeadline ends the wait for a server that reports newer data.
func (j *Judge) reportedDeadline(n, other *monitor.Server) time.Time {
	if n == j.Master && j.AllowedByConfig(other) {
		return time.Time{} // other can be promoted instead
	}
	return clock.Later(j.candidateSince(n), other.FirstSeenAt).Add(j.Settings().FailoverTimeout)
}

// recordedDeadline ends the wait for a server that has newer data according to the Raft log.
func (j *Judge) recordedDeadline(n, other *monitor.Server) time.Time {
	switch {
	case other.HasLiveInfo() && other.Info.Loading && j.RepliedRecently(other):
		return time.Time{} // it reports its data once that is loaded
	case j.prefersLossToWaiting():
		return clock.Later(n.FirstSeenAt, other.AwaitingSince).Add(j.Settings().DownAfter)
	}
	return j.candidateSince(n).Add(j.Settings().FailoverTimeout)
}

// absentGrace is how long a restarted candidate for master waits for an unreachable server that is not
// known to have newer data. That server may still have some, because the Raft log lacks the last second
// of offsets. After a full shutdown, servers return one by one.
const absentGrace = 10 * time.Second

// graceDeadline ends the wait for a server that only may have newer data.
func (j *Judge) graceDeadline(n, other *monitor.Server) time.Time {
	if j.starting(other) {
		return n.FirstSeenAt.Add(j.Settings().FailoverTimeout)
	}
	grace := min(absentGrace, j.Settings().FailoverTimeout)
	if j.prefersLossToWaiting() {
		grace = min(grace, j.Settings().DownAfter)
	}
	return n.FirstSeenAt.Add(grace)
}

// candidateSince returns when the process of n was first seen or, if later, when the master went down.
func (j *Judge) candidateSince(n *monitor.Server) time.Time {
	if j.Master.SDown.Down {
		return clock.Later(n.FirstSeenAt, j.Master.SDown.Since)
	}
	return n.FirstSeenAt
}

// prefersLossToWaiting reports whether the operator has chosen to lose writes in no-loss mode rather than wait
// for an unreachable server.
func (j *Judge) prefersLossToWaiting() bool {
	return j.Agreed.NoLossEnforced() && j.Settings().PreferAvailability
}
