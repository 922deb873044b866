package noloss

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// With no-loss-prefer consistency, removing the last replica also removes the only possible successor. A master
// whose host is failing often loses its connections first, so it must prove that it has outlived the request,
// and that its disk works. Like the zone rule, this needs nothing from the servers: the master waits for the
// replica until the removal is committed.

// lonePollInterval limits how often the master is asked for that proof.
const lonePollInterval = 100 * time.Millisecond

// loneRequest is the master's current request to continue without replicas. The zero value means none.
type loneRequest struct {
	term, version uint64 // of the master's in-sync set
	firstSeen     time.Time
}

// TrackLoneRequest notes when the master begins to ask for an in-sync set without replicas, and polls it while
// it does. Every sentinel does so, so that a Raft election does not restart the wait.
func (rc *Reconciler) TrackLoneRequest() {
	n, r := rc.Master, &rc.lone
	noLoss := &n.Info.NoLoss
	if !n.Up || !rc.leavesMasterAlone(noLoss.Wish) || !rc.hasCurrentRequest() {
		*r = loneRequest{}
		return
	}
	if r.term != noLoss.Term || r.version != noLoss.Version {
		*r = loneRequest{noLoss.Term, noLoss.Version, rc.Now()}
	}
	due := rc.loneProofDue()
	if !n.LastInfoRequest.Before(due) {
		due = n.LastInfoRequest.Add(lonePollInterval)
	}
	if rc.Now().Before(due) {
		rc.host.WakeAt(due)
	} else if !n.AwaitsInfo() {
		rc.host.RequestInfo(n)
	}
}

// leavesMasterAlone reports whether set lacks the last in-sync replica, with no-loss-prefer consistency.
func (rc *Reconciler) leavesMasterAlone(set []info.Copy) bool {
	return len(set) == 1 && rc.Settings().PreferConsistency && rc.Agreed.NoLossEnforced() && !rc.Agreed.HasOneCopy()
}

// loneProofDue returns from when the master's INFO counts as proof. The master has already waited for a silent
// replica, and one that is stopping needs no wait.
func (rc *Reconciler) loneProofDue() time.Time {
	if rc.Master.Info.NoLoss.Why == info.WhyDisconnected {
		return rc.lone.firstSeen.Add(rc.Settings().Patience())
	}
	return rc.lone.firstSeen
}

// mayContinueAlone reports whether the master's request to remove its last replica may be committed.
func (rc *Reconciler) mayContinueAlone() bool {
	proven := !rc.lone.firstSeen.IsZero() && !rc.Master.InfoSentAt.Before(rc.loneProofDue())
	return proven && rc.judge.MayBeOnlyCopy(rc.Master)
}
