package promotion

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// Judge applies the promotion rule to one replica set. It has no state of its own, and changes nothing.
type Judge struct {
	*monitor.ReplicaSet
	recheck func(time.Time)
}

// New returns the judge of a replica set. If a result can change merely because time passes, as when
// the wait for a missing server ends, the judge passes that time to recheck.
func New(rs *monitor.ReplicaSet, recheck func(time.Time)) *Judge { return &Judge{rs, recheck} }

// MustReplaceMaster reports whether the rule denies the master its role.
func (j *Judge) MustReplaceMaster() bool { return j.incumbent() != Eligible }

// HasCaughtUpReplica reports whether a replica has all writes of a master that has stopped accepting any.
func (j *Judge) HasCaughtUpReplica() bool {
	return slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool {
		reportedSince := n.HasLiveInfo() && !n.InfoSentAt.Before(j.Master.FollowsAt)
		return n.IsReplica() && !j.IsAlias(n) && !n.SDown.Down && reportedSince && j.AllowedByConfig(n) && !j.Newer(j.DataOf(j.Master), j.DataOf(n))
	})
}

// MayOverwrite reports whether it is safe to replace the data of n with the master's.
func (j *Judge) MayOverwrite(n *monitor.Server) bool {
	if j.IsFailbackCandidate(n) && j.Master.InfoSentAt.Before(n.ChangedAt) {
		return false // the datasets have not been compared yet
	}
	return j.MasterLooksSane() && !j.Unconfirmed() && !j.Agreed.IsVacant() && !j.shouldFailBack()
}

// GuaranteedComplete reports whether the no-loss guarantee, without any exception, covers the dataset of n.
func (j *Judge) GuaranteedComplete(n *monitor.Server) bool {
	uncompared := j.Agreed.HasOneCopy() && j.Recovered(n) && !j.RestartedCleanly(n) // its disk may have been rolled back
	return j.InSyncMember(n) && !j.Settings().PreferAvailability && !uncompared && n.Info.Skipped == 0
}

// Candidates lists the replicas with their verdicts, for the failover history. masterOffset is the master's
// last known offset.
func (j *Judge) Candidates(r Request, masterOffset int64) []state.Candidate {
	known := masterOffset
	for _, n := range j.Servers {
		if n.IsReplica() && !n.InfoAt.IsZero() && !j.otherHistory(n) {
			known = max(known, n.Info.Offset)
		}
	}
	var out []state.Candidate
	for _, n := range j.Servers {
		if !n.IsReplica() || len(out) >= state.MaxEvidence {
			continue
		}
		one := state.Candidate{Addr: n.ID.Addr, RunID: n.RunID, Priority: n.Info.Priority, Offset: n.Info.Offset,
			Lag: state.UnknownBytes, Why: string(j.Replica(n, r))}
		if has, ok := sharedOffset(&n.Info, &j.Master.Info); ok && !n.InfoAt.IsZero() && known >= 0 {
			one.Lag = max(0, known-has)
		}
		out = append(out, one)
	}
	return out
}

// sharedOffset returns how much of the master's replication stream a server has: its offset or, if it
// was promoted manually, its offset at promotion.
func sharedOffset(i *info.Server, master *info.Server) (offset int64, known bool) {
	if i.Role != info.RoleMaster {
		return i.Offset, true
	}
	return i.SecondOffset - 1, i.SecondOffset > 0 && i.ReplID2 != "" && i.ReplID2 == master.ReplID
}

// LossOf returns the target's lag in bytes, or -1 if the lag is zero or the target is not a candidate.
// Zero lag does not prove zero loss, because a crashed or partitioned master may have accepted further
// writes.
func LossOf(candidates []state.Candidate, target info.Addr) int64 {
	i := slices.IndexFunc(candidates, func(c state.Candidate) bool { return c.Addr == target })
	if i < 0 || candidates[i].Lag == 0 {
		return state.UnknownBytes
	}
	return candidates[i].Lag
}

// KnownLoss returns how many bytes of writes n lacks compared with the Raft log and the other servers.
// It returns -1 instead of 0, because the master may have had further writes.
func (j *Judge) KnownLoss(n *monitor.Server) int64 {
	l, data := j.Agreed.Lineage, j.DataOf(n)
	if l == nil || data.Anonymous {
		return state.UnknownBytes
	}
	bytes := data.Lacks(l.DatasetAt(l.Written))
	for _, other := range j.Servers {
		if !other.Probe && !other.Info.Loading {
			bytes = max(bytes, data.Lacks(l.ClipAbandoned(j.DataOf(other).Dataset)))
		}
	}
	return cmp.Or(bytes, state.UnknownBytes)
}
