package state

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file has the replicated state of distant-zones. See failover/DESIGN.md.

// NoSitesWithShards is why a Redis Cluster cannot have a distant standby: its shards would lose different periods.
const NoSitesWithShards = "distant-zones does not support shards"

// SiteConflict returns what would contradict distant-zones after the edits, or "".
func (m *Master) SiteConflict(edits []Edit) string {
	s := m.Settings.Clone()
	for _, e := range edits {
		_ = s.Set(e) // the caller reports invalid edits
	}
	switch {
	case m.Claim != nil && s.DistantZones != m.Settings.DistantZones:
		return "distant-zones cannot change during a failover"
	case s.DistantZones == "":
	case m.Shard != nil:
		return NoSitesWithShards
	case s.OtherZone:
		return "distant-zones cannot be combined with no-loss-other-zone"
	case s.ExcludeZones != "" || s.OnlyZones != "":
		return "distant-zones cannot be combined with exclude-zones or only-zones"
	}
	return ""
}

// IsSiteSwitch reports whether a failover with the options w must first bring the standby site into the in-sync set.
func (m *Master) IsSiteSwitch(w Wanted) bool {
	return m.NoLossActive() && !w.AcceptLoss && m.Settings.ZoneRules().IsAsync(w.Zone)
}

// JoinsSites reports whether a failover is doing so now.
func (m *Master) JoinsSites() bool {
	c := m.Claim
	return c != nil && c.Step == StepClaimed && len(c.Lost) == 0 && m.IsSiteSwitch(c.Wanted)
}

// Sites returns what the master must know about its standbys.
func (m *Master) Sites() info.Sites {
	s := info.Sites{Switching: m.JoinsSites()}
	for _, zone := range topology.SplitZones(m.Settings.DistantZones) {
		s.Distant = append(s.Distant, info.ZoneIDOf(zone))
	}
	return s
}

// ActivateSite makes the master's site the active one, if no failover has: distant-zones or the master's zone has
// changed, or the sentinels have started from their files.
type ActivateSite struct {
	Name string `json:"name"`
	Addr Addr   `json:"addr"` // expected master address
	Zone string `json:"zone"`
}

func (ActivateSite) kind() string     { return "activate-site" }
func (b ActivateSite) master() string { return b.Name }

func (b ActivateSite) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Addr || m.switchPending() || !m.Settings.ZoneRules().IsAsync(b.Zone):
		return Result{Reason: Outdated}
	}
	m.activateZone(b.Zone)
	return Result{}
}
