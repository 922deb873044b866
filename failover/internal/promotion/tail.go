package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// When all servers crash under load, the master often has a last write that reached no replica. A restarted
// server has no backlog, so if the master kept its role, every replica would need a full sync, and writes would
// wait for it. Replicas that verify each other prove that the write was never acknowledged. If they also have
// the same data, one of them takes over, and only the old master needs a full sync.

// minTailWait is the least time that such a failover gets, before the master is confirmed after all.
const minTailWait = 10 * time.Second

// hasUnsentTail reports whether a crashed master has just loaded writes that no loaded replica has. It is false
// if the load was short, because a full sync is then short too.
func (j *Judge) hasUnsentTail() bool {
	m := j.Master
	load := m.LoadingAt.Sub(m.FirstSeenAt)
	crashed := j.Unconfirmed() && j.HasCurrentInfo(m) && !j.RestartedCleanly(m)
	if load < loadingGrace || !crashed || j.Paused || j.IsOperatorRestore() || !j.GuaranteedComplete(m) {
		return false
	}
	due := m.LoadingAt.Add(max(minTailWait, load))
	if !j.Now().Before(due) {
		return false
	}
	j.recheck(due)
	return !slices.ContainsFunc(j.Servers, func(r *monitor.Server) bool {
		return r.IsReplica() && j.HasCurrentInfo(r) && !j.Newer(j.DataOf(m), j.DataOf(r))
	})
}

// mayDropTail reports whether n could serve with the members notNewer without a full sync, while the master
// could not.
func (j *Judge) mayDropTail(n *monitor.Server, notNewer []*monitor.Server) bool {
	same := slices.DeleteFunc(slices.Clone(notNewer), func(r *monitor.Server) bool { return j.Newer(j.DataOf(n), j.DataOf(r)) })
	return j.verifiedBy(same) && j.hasUnsentTail()
}

// tail decides whether a restarted master yields to a replica because of its last writes. It is Unverified
// while a replica is still loading.
func (j *Judge) tail() Verdict {
	switch {
	case !j.hasUnsentTail():
	case j.Best(Request{}) != nil:
		return ReplicaEligible
	case slices.ContainsFunc(j.Servers, func(r *monitor.Server) bool { return r.IsReplica() && r.HasLiveInfo() && !j.HasCurrentInfo(r) }):
		return Unverified
	}
	return Eligible
}
