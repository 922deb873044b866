package failover

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// announceInSyncChanges publishes changes to the in-sync set and the no-loss guarantee.
func (m *Machine) announceInSyncChanges(w *watch, old *Master) {
	prev, cur := old.Safety, w.agreed.Safety
	if prev == cur {
		return
	}
	w.safetyAt = m.now
	if prev == nil {
		prev = &Safety{}
	}
	if cur == nil {
		cur = &Safety{}
	}
	if cur.Kept != prev.Kept {
		event := "+no-loss"
		if prev.Kept {
			event = "-no-loss"
		}
		m.masterEvent(Warning, event, w)
	}
	for _, c := range cur.Set {
		if !prev.Has(c.ID) {
			m.masterEvent(Notice, "+copy-in", w, "#"+m.Shown(c.Addr).String()+" has all acknowledged writes")
		}
	}
	for _, c := range prev.Set {
		if !cur.Has(c.ID) {
			m.masterEvent(Notice, "-copy-out", w, "#"+m.Shown(c.Addr).String()+" "+removalReason(cur, c))
		}
	}
	m.announceGuaranteeWaived(w, prev, cur)
}

// removalReason returns why c left the in-sync set.
func removalReason(cur *Safety, c Copy) string {
	switch {
	case cur.Leader.ID == "":
		return "no-loss mode is off"
	case slices.ContainsFunc(cur.Set, func(o Copy) bool { return o.Addr == c.Addr }):
		return "has a new copy ID"
	case cur.Why != "":
		return cur.Why
	}
	return "is down"
}

// announceGuaranteeWaived warns that the no-loss guarantee was waived in favor of availability.
func (m *Machine) announceGuaranteeWaived(w *watch, prev, cur *Safety) {
	s := w.settings()
	switch {
	case !s.PreferAvailability || !prev.Kept || cur.Leader.ID == "":
	case !prev.Has(cur.Leader.ID):
		lost := "an unknown number of bytes"
		if c := w.agreed.Claim; c != nil {
			if n := lossOf(c.Candidates, c.Target); n >= 0 {
				lost = strconv.FormatInt(n, 10) + " bytes or more"
			}
		}
		m.masterEvent(Warning, "+no-loss-gave-up", w, "#"+lost+" may be lost: no server with all acknowledged writes was available")
	case len(cur.Set) < s.Copies() && len(cur.Set) < len(prev.Set):
		m.masterEvent(Warning, "+no-loss-gave-up", w, fmt.Sprintf("#0 bytes lost so far: writes are acknowledged by only %d of %d required servers", len(cur.Set), s.Copies()))
	}
}

// NoLossState returns "superseded" if another sentinel cluster supervises the master, and
// [Master.NoLossState] otherwise.
func (m *Machine) noLossState(w *watch) string {
	if w.settings().NoLoss && m.foreignSupervised(w, w.master) {
		return "superseded"
	}
	state := w.agreed.NoLossState(w.master.info.NoLoss.Stuck || w.master.sdown.down || m.unconfirmed(w))
	if state == "safe" && slices.ContainsFunc(w.agreed.Safety.Set, func(c Copy) bool { return m.neededForZones(w, c.ID) }) {
		return "degraded"
	}
	if state == "safe" && slices.ContainsFunc(w.nodes, w.inSyncWithFileFault) {
		return "degraded"
	}
	return state
}

// inSyncWithFileFault reports whether n is in the in-sync set, but could not prove that after a crash.
func (w *watch) inSyncWithFileFault(n *node) bool {
	return n.info.FileFaults != "" && w.agreed.Safety.Has(n.info.NoLoss.Copy)
}

// noLossAlert is the last published health of no-loss mode.
type noLossAlert struct {
	degraded, blocked bool
	since             time.Time // when an unpublished degradation began, or zero
}

// noLossAlertDelay debounces alerts, because a replica joins the in-sync set, or rejoins it under a new
// ID, within milliseconds.
const noLossAlertDelay = time.Second

// updateNoLossAlert publishes transitions into and out of the degraded and blocked states.
func (m *Machine) updateNoLossAlert(w *watch) {
	state, c := m.noLossState(w), &w.alert
	blocked := state == "blocked"
	degraded := blocked || state == "degraded"
	if blocked && !c.blocked || degraded && !c.degraded {
		if c.since.IsZero() {
			c.since = m.now
		}
		if due := c.since.Add(noLossAlertDelay); m.now.Before(due) {
			w.wakeAt(due)
			return
		}
	}
	c.since = time.Time{}
	m.announceAlert(w, &c.degraded, degraded, "no-loss-degraded")
	m.announceAlert(w, &c.blocked, blocked, "no-loss-blocked")
}

func (m *Machine) announceAlert(w *watch, prev *bool, cur bool, event string) {
	if *prev == cur {
		return
	}
	*prev = cur
	sign := "-"
	if cur {
		sign = "+"
	}
	m.masterEvent(Warning, sign+event, w)
}
