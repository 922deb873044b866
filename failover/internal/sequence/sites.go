package sequence

import (
	"cmp"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// A planned switch to the standby site of distant-zones is an ordinary planned failover that first waits for that
// site to join the in-sync set. Writes continue meanwhile.

// SiteCatchUp is the default limit of that wait.
const SiteCatchUp = 30 * time.Second

// standbySiteBehind reports whether too few standbys are members to acknowledge writes without the active site.
// If the master is down, one has to do.
func standbySiteBehind(q seq) bool {
	if !q.Agreed.JoinsSites() {
		return false
	}
	members := 0
	for _, n := range q.Servers {
		if n.IsAsyncStandby(q.Settings()) && !q.IsAlias(n) && q.judge.InSyncMember(n) {
			members++
		}
	}
	return members == 0 || q.best() == nil || members < q.Settings().Copies() && !q.Master.SDown.Down
}

// siteSwitchFailed reports whether the wait has timed out, or delays a failover or a new term in the active site.
func siteSwitchFailed(q seq) bool {
	n := q.Master
	serves := !n.SDown.Down && !q.Unconfirmed() && !n.Info.Handover && (n.Info.NoLoss.Leads || n.InfoAt.IsZero())
	return standbySiteBehind(q) && (!serves || q.expired(q.run.began.Add(cmp.Or(q.Claim().Timeout, SiteCatchUp))))
}

func abortSiteSwitch(q seq) state.Body {
	return state.Abort{Stand: q.precondition(), Why: state.AbortStandbyBehind, Candidates: q.candidates()}
}

// isRemote reports whether n is a standby, and the failover stays within the active site. No step waits for it.
func isRemote(q seq, n *monitor.Server) bool {
	return n.IsAsyncStandby(q.Settings()) && !q.Settings().ZoneRules().IsAsync(q.Claim().Zone)
}
