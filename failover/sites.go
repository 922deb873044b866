package failover

import (
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/sequence"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file checks an operator's requests that concern distant-zones.

// SiteCatchUp is how long a planned site switch waits for the standby site by default.
const SiteCatchUp = sequence.SiteCatchUp

// withSite adds the zone to options that name a standby by its address, so that the sites swap roles with the switch.
func (w *watch) withSite(options Wanted) Wanted {
	if n := w.Server(w.CanonicalAddr(options.To)); options.Zone == "" && n.IsAsyncStandby(w.Settings()) {
		options.Zone = n.Zone()
	}
	return options
}

// checkSiteSwitch returns the options under which a replica must be eligible now, or an error reply.
func (w *watch) checkSiteSwitch(r *FailoverRequest) (options Wanted, refusal string) {
	options = r.Wanted
	toStandby := w.Settings().ZoneRules().IsAsync(r.Zone)
	notDown := w.PeerOpinions().NotDown
	switch {
	case r.SiteStopped && !(toStandby && r.AcceptLoss):
		return options, "ERR OLD-SITE-STOPPED requires ACCEPT-DATA-LOSS, and a target in the standby site of distant-zones"
	case r.SiteStopped:
		runs := func(n *monitor.Server) bool {
			return !n.Probe && n.Up && !n.SDown.Down && !n.IsAsyncStandby(w.Settings())
		}
		if i := slices.IndexFunc(w.Servers, runs); i >= 0 {
			refusal = "ERR The active site is not stopped: " + w.Shown(w.Servers[i].ID.Addr).String() + " is not down"
		} else if len(notDown) > 0 {
			refusal = "ERR The active site may not be stopped: the sentinel " + w.m.sentinelName(notDown[0]) + " does not report the master down"
		}
	case !toStandby || r.Restore:
	case w.Master.SDown.Down && (w.ODown || len(notDown) == 0):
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

// Sites checks requests against the two sites of one master.
type Sites struct {
	w         *watch
	processID string
}

// SitesOf returns the Sites of a master that m monitors.
func SitesOf(m *Machine, name string) Sites { return Sites{m.watch(name), m.id + m.boot} }

// Objection returns why the edits contradict distant-zones, or the servers do not allow it. Otherwise it
// returns "".
func (x Sites) Objection(edits []Edit) string {
	w := x.w
	if why := w.Agreed.SiteConflict(edits); why != "" {
		return why
	}
	s := w.Settings().Clone()
	for _, e := range edits {
		_ = s.Set(e) // validated by the caller
	}
	return w.noLoss.SitesObjection(&s)
}

// Abandon returns the command that must be committed between a takeover and the failover r, or nil.
func (x Sites) Abandon(r FailoverRequest) Body {
	w := x.w
	r.Wanted = w.withSite(r.Wanted)
	if _, refusal := w.checkSiteSwitch(&r); !r.SiteStopped || refusal != "" {
		return nil
	}
	return w.noLoss.ReclaimWithoutSite(x.processID)
}

// Confirm returns the command with which an operator states that the standby site was not promoted, or nil if the
// active site does not wait for that.
func (x Sites) Confirm() (Body, error) {
	w := x.w
	switch c := w.judge.ColdStart(); {
	case !w.Settings().ConfirmsColdStart():
		return nil, errors.New("the set does not have distant-zones and confirm-cold-start yes")
	case !w.judge.AwaitsSiteConfirmation():
		return nil, nil
	case c == nil:
		return nil, errors.New("no server of the active site responds; start one first")
	case !c.Promoted.IsZero():
		return nil, errors.New("the standby site was promoted: " + w.Shown(c.Promoted).String() + " knows a later term")
	default:
		return state.ConfirmSite{Name: w.Name, RunIDs: c.RunIDs}, nil
	}
}

// coldStartFacts describes the wait of the active site, or returns nil.
func (w *watch) coldStartFacts() *topology.ColdStart {
	c := w.judge.ColdStart()
	if c == nil || c.RuledOut {
		return nil
	}
	f := &topology.ColdStart{Promoted: w.m.displayAddr(c.Promoted)}
	for _, addr := range c.Awaited {
		f.Awaited = append(f.Awaited, w.m.displayAddr(addr))
	}
	return f
}
