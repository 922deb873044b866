package noloss

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// The master keeps the standbys of distant-zones from joining the in-sync set. The sentinels remove those that
// are members already. That needs no request, because the master may always wait for more than the committed set.

const whyStandby = "is in the standby site"

// sitesOutdated reports whether the master needs a new version of the in-sync set, which carries the sites.
func (rc *Reconciler) sitesOutdated() bool {
	noLoss := &rc.Master.Info.NoLoss
	return noLoss.Sites != "" && noLoss.Version == rc.Agreed.Safety.Version && noLoss.Sites != rc.Agreed.Sites().String()
}

// withoutStandbys returns the in-sync set without its standbys. It returns nil if there are none, the master would
// admit them again, or too few working members would remain.
func (rc *Reconciler) withoutStandbys() (set []info.Copy) {
	s, master := rc.Settings(), &rc.Master.Info.NoLoss
	if s.DistantZones == "" || rc.Agreed.JoinsSites() || master.Sites == "" || rc.Master.SDown.Down || s.ZoneRules().IsAsync(rc.Master.Zone()) {
		return nil
	}
	working := 0
	for _, c := range rc.Agreed.Safety.Set {
		n := rc.ServerOf(c)
		if n.IsAsyncStandby(rc.Settings()) && n.Info.NoLoss.Sites != "" {
			continue
		}
		if set = append(set, c); n != nil && n.Up && !n.SDown.Down && n.Info.NoLoss.Copy == c.ID {
			working++
		}
	}
	if len(set) == len(rc.Agreed.Safety.Set) || working < s.Copies() {
		return nil
	}
	return set
}

// TrackActiveSite records that the master serves from what the Raft log takes for the standby site.
func (rc *Reconciler) TrackActiveSite() {
	n := rc.Master
	if rc.Settings().ZoneRules().IsAsync(n.Zone()) && rc.Raft().IsLeader && rc.ClaimBeforeSwitch() == nil && rc.MasterLooksSane() {
		rc.host.Propose(state.ActivateSite{Name: rc.Name, Addr: rc.Agreed.Addr, Zone: n.Zone()})
	}
}

// SitesObjection returns why the servers do not allow the distant-zones of s, or "".
func (rc *Reconciler) SitesObjection(s *state.Settings) string {
	switch {
	case s.DistantZones == "", s.DistantZones == rc.Settings().DistantZones && s.Copies() <= rc.Settings().Copies():
		return ""
	case rc.Master.Info.Shard.ID != "":
		return state.NoSitesWithShards
	case !s.NoLoss:
		return "distant-zones requires no-loss mode. With asynchronous replication, use exclude-zones"
	case !rc.MasterLooksSane():
		return "distant-zones cannot be set while the master is down"
	}
	rules := s.ZoneRules()
	rules.DistantActive = false
	servers := map[bool]int{}
	for _, n := range rc.Servers {
		switch {
		case n.Probe || rc.IsAlias(n) || n.InfoAt.IsZero():
		case n.Zone() == "":
			return fmt.Sprintf("distant-zones requires availability-zone on every server, but %s has none", rc.Shown(n.ID.Addr))
		case n.Info.NoLoss.Sites == "":
			return fmt.Sprintf("%s does not support distant-zones: upgrade all servers first", rc.Shown(n.ID.Addr))
		default:
			servers[rules.IsAsync(n.Zone())]++
		}
	}
	if min(servers[true], servers[false]) < s.Copies() {
		return fmt.Sprintf("distant-zones requires %d servers in each site, but found %d in %s and %d elsewhere", s.Copies(), servers[true], s.DistantZones, servers[false])
	}
	return ""
}

// SwitchObjection returns why the standby site cannot catch up for a planned switch, or "".
func (rc *Reconciler) SwitchObjection() string {
	connected := 0
	for _, n := range rc.Servers {
		if n.IsAsyncStandby(rc.Settings()) && !rc.IsAlias(n) && rc.CannotSyncCode(n) == "" {
			connected++
		}
	}
	if need := rc.Settings().Copies(); connected < need {
		return fmt.Sprintf("A site switch requires %d connected standby servers, found %d", need, connected)
	}
	return ""
}

// ReclaimWithoutSite is like Reclaim after a takeover, but does not wait for the members in a site that an operator
// has given up. It returns nil if nothing needs to be recovered.
func (rc *Reconciler) ReclaimWithoutSite(processID string) state.Body {
	f := rc.Agreed.Former
	foreign := func(n *monitor.Server) bool { return n.IsAsyncStandby(rc.Settings()) && rc.ForeignSupervised(n) }
	if f == nil || !f.Master.NoLossActive() || rc.Agreed.NoLossActive() || !slices.ContainsFunc(rc.Servers, foreign) {
		return nil
	}
	leader := f.Master.Safety.Leader
	term := state.NewGeneration(processID, max(rc.HighestTerm(), f.Master.Term())) + 1
	return state.ReclaimNoLoss{Name: rc.Name, Seen: rc.Agreed.Safety, Addr: rc.Agreed.Addr, Settings: f.Master.Settings,
		Safety: state.Safety{Term: term, Leader: leader, Set: []info.Copy{leader}, Kept: true}}
}
