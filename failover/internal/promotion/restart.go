package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// This file holds the evidence about a new process at the master's address.

const (
	ConfirmWait = time.Second // timeout for a connected replica to report its offset
	// replicaDiscoveryWait is how long replicas get to connect to a newly started master that awaits
	// the sentinels' confirmation. It applies if the Raft log records no replication history yet.
	replicaDiscoveryWait = 2 * time.Second
	// loadingGrace is how long a master may keep loading while an up-to-date replica is available. A
	// short load costs less than a failover.
	loadingGrace = time.Second
)

// presumedServing reports whether the sentinels have not accepted the master's dataset only because the
// Raft log records no replication history yet. In a planned failover, the selected replica can still
// catch up with such a master.
func (j *Judge) presumedServing() bool {
	return j.Agreed.Lineage == nil && !j.Master.SDown.Down && j.Master.Info.Guard != lineage.GuardWaiting
}

// MasterStale reports whether a responsive master must be replaced because another server has newer
// data, or because it could not load its own.
func (j *Judge) MasterStale() bool {
	n := j.Master
	if n.Info.Damage != "" {
		return true
	}
	if !j.Unconfirmed() {
		return j.shouldFailBack()
	}
	return !n.Info.Loading && !j.IsOperatorRestore() && slices.ContainsFunc(j.AwaitedRivals(n), func(r Rival) bool {
		return r.Known && (j.HasCurrentInfo(r.Server) || !j.awaitingOffsets())
	})
}

// awaitingOffsets reports whether a replica is still expected to report its offset after the master's
// restart.
func (j *Judge) awaitingOffsets() bool {
	since, wait := j.Master.FirstSeenAt, replicaDiscoveryWait
	if len(j.Master.Info.Dataset.Chain) > 1 && !slices.ContainsFunc(j.Servers, (*monitor.Server).IsReplica) {
		wait = absentGrace // the master has a replication history, but no other server is back
	}
	if due := since.Add(wait); j.Agreed.Lineage == nil && j.Master.Info.Guard == lineage.GuardWaiting && j.Now().Before(due) {
		j.recheck(due)
		return true
	}
	return !j.RestartedCleanly(j.Master) && slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool {
		limit := clock.Later(since, n.UpdatedAt).Add(ConfirmWait)
		dialing := !n.Up && n.Fault == monitor.FaultLost
		reported := n.HasLiveInfo() && !n.InfoSentAt.Before(since)
		awaitingInfo := n.Up && !reported
		irrelevant := n.IsAsyncStandby(j.Settings()) && j.LacksAckedWrites(n)
		expected := n.IsReplica() && !irrelevant && !n.SDown.Down && j.Now().Before(limit) && (dialing || awaitingInfo)
		if expected {
			j.recheck(limit)
		}
		return expected
	})
}

// loadsTooLong reports whether a restarted master is still loading although an up-to-date replica could
// serve. master-reboot-down-after-period overrides this rule.
func (j *Judge) loadsTooLong() bool {
	reloading := j.Master.Info.Loading && j.Unconfirmed() && !j.IsOperatorRestore()
	if !reloading || j.Settings().RebootDownAfter != 0 || j.Now().Sub(j.Master.FirstSeenAt) < loadingGrace {
		return false
	}
	return slices.ContainsFunc(j.Servers, func(r *monitor.Server) bool {
		return r.IsReplica() && j.IsUpToDateReplica(r) && r.Info.Skipped == 0 && j.Replica(r, Request{}) == Eligible
	})
}

// loadsWithTheOthers reports whether a restarted master in no-loss mode may finish loading, because the
// in-sync replicas have restarted too. A failover would save little time, and may cost a full sync. Once
// replicas are eligible, the master gets another half of their load time.
func (j *Judge) loadsWithTheOthers() bool {
	if !j.Agreed.NoLossEnforced() || !j.Master.Info.Loading || !j.Unconfirmed() {
		return false
	}
	var due time.Time
	for _, r := range j.Servers {
		switch {
		case !r.IsReplica() || !r.HasLiveInfo() || r.Info.Loading:
		case j.InSyncMember(r) && !j.Recovered(r):
			return false
		case j.Replica(r, Request{}) == Eligible:
			loaded := clock.Later(r.LoadingAt, r.FirstSeenAt)
			due = clock.Later(due, loaded.Add(max(loadingGrace, loaded.Sub(r.FirstSeenAt)/2)))
		}
	}
	if j.Now().Before(due) {
		j.recheck(due)
		return true
	}
	return due.IsZero()
}

// IsOperatorRestore reports whether an operator has restored a backup: failovers were paused, and the
// master stopped gracefully and returned with different files. While it is loading, a restore is
// assumed.
func (j *Judge) IsOperatorRestore() bool {
	n, l := j.Master, j.Agreed.Lineage
	announced := n.StoppedInPause != "" && n.StoppedInPause == n.FormerRunID
	switch in := &n.Info; {
	case l == nil, !j.Unconfirmed(), !n.FirstSeenInPause && !announced:
		return false
	case in.Loading:
		return true
	case in.Keys == 0 || j.RestartedCleanly(n):
		return false
	case in.LastStop == "":
		// Redis does not report how it stopped, so a crash and a restore look the same. Older data
		// counts as a restore if no replica can refuse a sync, since the replicas copy that data either
		// way.
		data := j.DataOf(n)
		return (data.Anonymous || !data.Contains(l.DatasetAt(l.Written))) &&
			!slices.ContainsFunc(j.Servers, func(r *monitor.Server) bool { return r.Info.Guard != "" })
	case in.LastRunID == l.RunID, in.LastRunID != "" && in.LastRunID == n.FormerRunID:
		return in.LastStop == lineage.StopReplaced
	}
	// The whole data directory was replaced, so rely on the master's announcement of a graceful stop.
	return announced
}

// staleInCycle reports whether a responsive master must be treated as down, because it is in a
// replication cycle and a replica has newer data.
func (j *Judge) staleInCycle() bool {
	due, cycle := j.ReplicationCycle()
	if !cycle || j.Unconfirmed() || !j.ReplicaIsNewer() {
		return false
	}
	if j.Now().Before(due) {
		j.recheck(due)
		return false
	}
	return true
}

// ReplicaIsNewer reports whether a replica has reported newer data than the master's.
func (j *Judge) ReplicaIsNewer() bool {
	return slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool {
		data := j.DataOf(n)
		// n or the master replicates from the other, so the data belongs to this replica set.
		data.Member = true
		return n.IsReplica() && !j.IsAlias(n) && n.HasLiveInfo() && j.Identify(n) != monitor.Foreign && j.Newer(data, j.DataOf(j.Master))
	})
}

// parkedMasterMayServe reports whether a parked master has the best data that the sentinels can expect. If it is empty,
// it waits for the other servers, even if the Raft log records no data.
func (j *Judge) parkedMasterMayServe() bool {
	n := j.Master
	if !j.HasCurrentInfo(n) || n.InfoSentAt.Before(j.MasterChangedAt) {
		return false
	}
	if j.IsOperatorRestore() {
		return true
	}
	return j.MasterData() == Eligible && !(n.Info.Keys == 0 && j.ExpectsData(j.MissingServerTimeout(), n))
}
