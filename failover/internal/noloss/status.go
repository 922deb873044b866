package noloss

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file publishes the state of no-loss mode.

// announceNoLoss publishes a no-loss event, suppressing consecutive duplicates.
func (rc *Reconciler) announceNoLoss(event, text string) {
	if rc.lastNoLossEvent != event+text {
		rc.lastNoLossEvent = event + text
		rc.host.MasterEvent(monitor.Warning, event, text)
	}
}

// AnnounceInSyncChanges publishes changes to the in-sync set and the no-loss guarantee.
func (rc *Reconciler) AnnounceInSyncChanges(old *state.Master) {
	prev, cur := old.Safety, rc.Agreed.Safety
	if prev == cur {
		return
	}
	if prev == nil {
		prev = &state.Safety{}
	}
	if cur == nil {
		cur = &state.Safety{}
	}
	if cur.Kept != prev.Kept {
		event := "+no-loss"
		if prev.Kept {
			event = "-no-loss"
		}
		rc.host.MasterEvent(monitor.Warning, event)
	}
	for _, c := range cur.Set {
		if !prev.Has(c.ID) {
			rc.host.MasterEvent(monitor.Notice, "+copy-in", "#"+rc.Shown(c.Addr).String()+" has all acknowledged writes")
		}
	}
	for _, c := range prev.Set {
		if !cur.Has(c.ID) {
			rc.host.MasterEvent(monitor.Notice, "-copy-out", "#"+rc.Shown(c.Addr).String()+" "+removalReason(cur, c))
		}
	}
	rc.announceGuaranteeWaived(prev, cur)
	switch alone := rc.Agreed.HasOneCopy(); {
	case alone == old.HasOneCopy():
	case alone:
		rc.host.MasterEvent(monitor.Warning, "+no-loss-one-copy", "#new writes are stored only on "+rc.Shown(cur.Leader.Addr).String())
	default:
		rc.host.MasterEvent(monitor.Warning, "-no-loss-one-copy")
	}
}

// removalReason returns why c left the in-sync set.
func removalReason(cur *state.Safety, c info.Copy) string {
	switch {
	case cur.Leader.ID == "":
		return "no-loss mode is off"
	case slices.ContainsFunc(cur.Set, func(o info.Copy) bool { return o.Addr == c.Addr }):
		return "has a new copy ID"
	case cur.Why != "":
		return cur.Why
	}
	return "is down"
}

// announceGuaranteeWaived warns that the no-loss guarantee was waived in favor of availability.
func (rc *Reconciler) announceGuaranteeWaived(prev, cur *state.Safety) {
	s := rc.Settings()
	switch {
	case !s.PreferAvailability || !prev.Kept || cur.Leader.ID == "":
	case !prev.Has(cur.Leader.ID):
		lost := "an unknown number of bytes"
		if c := rc.Agreed.Claim; c != nil {
			if n := promotion.LossOf(c.Candidates, c.Target); n >= 0 {
				lost = strconv.FormatInt(n, 10) + " bytes or more"
			}
		}
		rc.host.MasterEvent(monitor.Warning, "+no-loss-gave-up", "#"+lost+" may be lost: no server with all acknowledged writes was available")
	case len(cur.Set) < s.Copies() && len(cur.Set) < len(prev.Set):
		rc.host.MasterEvent(monitor.Warning, "+no-loss-gave-up", fmt.Sprintf("#0 bytes lost so far: writes are acknowledged by only %d of %d required servers", len(cur.Set), s.Copies()))
	}
}

// State returns "superseded" if another sentinel cluster supervises the master, and
// [state.Master.NoLossState] otherwise.
func (rc *Reconciler) State() string {
	if rc.Settings().NoLoss && rc.ForeignSupervised(rc.Master) {
		return "superseded"
	}
	if rc.Agreed.Voting != nil {
		return rc.VotingState()
	}
	status := rc.Agreed.NoLossState(rc.Master.Info.NoLoss.Stuck || rc.Master.SDown.Down || rc.Unconfirmed())
	if status == "safe" && slices.ContainsFunc(rc.Agreed.Safety.Set, func(c info.Copy) bool { return rc.NeededForZones(c.ID) }) {
		return "degraded"
	}
	if status == "safe" && slices.ContainsFunc(rc.Servers, rc.inSyncWithFileFault) {
		return "degraded"
	}
	if status == "safe" && len(rc.Agreed.Safety.Set) == 2 && slices.ContainsFunc(rc.Servers, rc.inSyncButVolatile) {
		return "degraded"
	}
	return status
}

// inSyncWithFileFault reports whether n is in the in-sync set, but could not prove that after a crash.
func (rc *Reconciler) inSyncWithFileFault(n *monitor.Server) bool {
	return n.Info.FileFaults != "" && rc.Agreed.Safety.Has(n.Info.NoLoss.Copy)
}

// inSyncButVolatile reports whether n is in the in-sync set, but has a setting with which it may not continue alone.
func (rc *Reconciler) inSyncButVolatile(n *monitor.Server) bool {
	return n.Info.VolatileSetting != "" && rc.Agreed.Safety.Has(n.Info.NoLoss.Copy)
}

// noLossAlert is the last published health of no-loss mode.
type noLossAlert struct {
	degraded, blocked bool
	since             time.Time // when an unpublished degradation began, or zero
}

// NoLossAlertDelay debounces alerts, because a replica joins the in-sync set, or rejoins it under a new
// ID, within milliseconds.
const NoLossAlertDelay = time.Second

// UpdateAlerts publishes transitions into and out of the degraded and blocked states.
func (rc *Reconciler) UpdateAlerts() {
	status, c := rc.State(), &rc.alert
	blocked := status == "blocked"
	degraded := blocked || status == "degraded"
	newlyBlocked, newlyDegraded := blocked && !c.blocked, degraded && !c.degraded
	if newlyBlocked || newlyDegraded {
		if c.since.IsZero() {
			c.since = rc.Now()
		}
		if due := c.since.Add(NoLossAlertDelay); rc.Now().Before(due) {
			rc.host.WakeAt(due)
			return
		}
	}
	c.since = time.Time{}
	rc.announceAlert(&c.degraded, degraded, "no-loss-degraded")
	rc.announceAlert(&c.blocked, blocked, "no-loss-blocked")
}

func (rc *Reconciler) announceAlert(prev *bool, cur bool, event string) {
	if *prev == cur {
		return
	}
	*prev = cur
	sign := "-"
	if cur {
		sign = "+"
	}
	rc.host.MasterEvent(monitor.Warning, sign+event)
}
