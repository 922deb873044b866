package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/sequence"
)

// This file checks an operator's requests that concern distant-zones.

// SiteCatchUp is how long a planned site switch waits for the standby site by default.
const SiteCatchUp = sequence.SiteCatchUp

// withSite adds the zone to options that name a standby by its address, so that the sites swap roles with the switch.
func (w *watch) withSite(options Wanted) Wanted {
	if n := w.Server(w.CanonicalAddr(options.To)); options.Zone == "" && w.IsAsyncStandby(n) {
		options.Zone = n.Zone()
	}
	return options
}

// checkSiteSwitch returns the options under which a replica must be eligible now, or an error reply.
func (w *watch) checkSiteSwitch(r *FailoverRequest) (options Wanted, refusal string) {
	options = r.Wanted
	toStandby := w.Settings().ZoneRules().IsAsync(r.Zone)
	switch {
	case r.SiteStopped && !(toStandby && r.AcceptLoss):
		return options, "ERR OLD-SITE-STOPPED requires ACCEPT-DATA-LOSS, and a target in the standby site of distant-zones"
	case r.SiteStopped:
		runs := func(n *monitor.Server) bool { return !n.Probe && n.Up && !n.SDown.Down && !w.IsAsyncStandby(n) }
		if i := slices.IndexFunc(w.Servers, runs); i >= 0 {
			refusal = "ERR The active site is not stopped: " + w.Shown(w.Servers[i].ID.Addr).String() + " is not down"
		}
	case !toStandby || r.Restore:
	case w.Master.SDown.Down:
		if best := w.judge.Best(promotion.Request{Wanted: options}); r.AcceptLoss || best == nil || !w.judge.InSyncMember(best) {
			refusal = "NOGOODSLAVE The standby site may lack acknowledged writes. If the active site is lost, " +
				"make sure that it is stopped, and add ACCEPT-DATA-LOSS OLD-SITE-STOPPED"
		}
	case w.Agreed.IsSiteSwitch(options):
		if why := w.noLoss.SwitchObjection(); why != "" {
			refusal = "NOGOODSLAVE " + why
		}
		options.AcceptLoss = true // its data is judged once it has caught up
	}
	return options, refusal
}

// SitesObjection returns why the edits contradict distant-zones, or the servers do not allow it. Otherwise it
// returns "".
func (m *Machine) SitesObjection(name string, edits []Edit) string {
	w := m.watch(name)
	if why := w.Agreed.SiteConflict(edits); why != "" {
		return why
	}
	s := w.Settings().Clone()
	for _, e := range edits {
		_ = s.Set(e) // validated by the caller
	}
	return w.noLoss.SitesObjection(&s)
}

// AbandonSite returns the command that must be committed between a takeover and the failover r, or nil.
func (m *Machine) AbandonSite(name string, r FailoverRequest) Body {
	w := m.watch(name)
	r.Wanted = w.withSite(r.Wanted)
	if _, refusal := w.checkSiteSwitch(&r); !r.SiteStopped || refusal != "" {
		return nil
	}
	return w.noLoss.ReclaimWithoutSite(m.id + m.boot)
}
