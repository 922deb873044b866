package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A server that executes FAILOVER becomes a replica and blocks writes until its target replies, without a
// time limit. Meanwhile it rejects REPLICAOF. After StuckAfter such a master is replaced, if a replica has
// all its writes. Otherwise FAILOVER ABORT gives it its role back.

// HandingOver reports whether the server waits for the target of FAILOVER to take over.
func HandingOver(i *info.Server) bool { return i.FailoverState == "failover-in-progress" }

// InFailover reports whether the server is at any stage of FAILOVER.
func InFailover(i *info.Server) bool { return HandingOver(i) || i.FailoverState == "waiting-for-sync" }

// StuckFor reports whether the master's FAILOVER has been in progress for at least limit.
func (w *Watch) StuckFor(limit time.Duration) bool {
	n := w.Master
	if !HandingOver(&n.Info) {
		return false
	}
	due := n.FollowsAt.Add(limit)
	if w.Now().Before(due) {
		w.WakeAt(due)
		return false
	}
	for _, x := range w.Servers {
		if x.LastInfoRequest.Before(due) {
			w.RequestInfo(x)
		}
	}
	return !n.InfoSentAt.Before(due)
}

// maxStuck caps StuckAfter. It is also the longest write pause of a manual failover.
const maxStuck = 5 * time.Second

// StuckAfter is how long a handover, normally one round trip, may block writes.
func (rs *ReplicaSet) StuckAfter() time.Duration { return min(rs.Settings().DownAfter, maxStuck) }

// stuckAndReplaceable reports whether the master is stuck in the FAILOVER command, and promoting a
// replica would lose no writes.
func (w *Watch) stuckAndReplaceable() bool {
	ourHandover := w.Claim() != nil && !w.Master.SDown.Down
	if !HandingOver(&w.Master.Info) || ourHandover {
		return false
	}
	limit := w.StuckAfter()
	if w.Votes() > 0 {
		// The master is already reported down. The Raft leader polls more often and has already seen
		// FAILOVER stuck for the full time limit, so do not wait again.
		limit = 0
	}
	return w.StuckFor(limit) && w.assessor.HasCaughtUpReplica()
}
