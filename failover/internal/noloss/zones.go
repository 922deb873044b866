package noloss

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Servers report their availability-zone in INFO. Zones restrict and rank the candidates for promotion,
// and no-loss mode can require that the in-sync set spans two of them.
//
// The master replies only after every in-sync member has a write, so the sentinels enforce that
// requirement alone: they never commit a removal that leaves a single zone.

// keepOtherZone returns the in-sync set to commit for the master's request. If that would leave one
// zone, it keeps the members that may be in another, and the master continues to wait for them.
func (rc *Reconciler) keepOtherZone(requested []info.Copy) []info.Copy {
	if !rc.Settings().RequiresOtherZone() || !rc.Agreed.NoLossEnforced() || rc.SpansZones(requested) {
		return requested
	}
	set := slices.Clone(requested)
	for _, c := range removedMembers(rc.Agreed.Safety.Set, requested) {
		if zone := rc.ZoneOf(c); zone == "" || zone != rc.Master.Zone() {
			set = append(set, c)
		}
	}
	return set
}

// proposeInSyncSet proposes the in-sync set that the master requests, as far as the zones, its disk and its links allow.
func (rc *Reconciler) proposeInSyncSet(requested []info.Copy, why string) {
	s, set := rc.Agreed.Safety, rc.keepOtherZone(requested)
	if rc.MayBeIsolated() {
		// An isolated master asks to remove the replicas that its successor needs. Only removals may wait for
		// the verdict, which never comes if too few replicas could continue without the master.
		if removed := removedMembers(s.Set, set); len(removed) > 0 {
			set, why = slices.Concat(set, removed), ""
		}
	}
	unchanged := len(set) == len(s.Set) && !slices.ContainsFunc(set, func(c info.Copy) bool { return !slices.Contains(s.Set, c) })
	if len(set) > len(requested) && unchanged || rc.leavesMasterAlone(set) && !rc.mayContinueAlone() {
		return
	}
	oneZone := !s.Kept && rc.Settings().OtherZone && !rc.SpansZones(set)
	rc.host.Propose(state.ChangeInSyncSet{Name: rc.Name, Term: s.Term, Version: s.Version, Set: set, Why: why, OneZone: oneZone})
}

// removedMembers returns the members of old that next lacks, even under a new ID or address.
func removedMembers(old, next []info.Copy) []info.Copy {
	return slices.DeleteFunc(slices.Clone(old), func(c info.Copy) bool {
		return slices.ContainsFunc(next, func(n info.Copy) bool { return n.ID == c.ID || n.Addr == c.Addr })
	})
}

// zonesNowSuffice reports whether the guarantee was delayed only by no-loss-other-zone, and a changed
// zone or setting has ended that without any request from the master.
func (rc *Reconciler) zonesNowSuffice() bool {
	s := rc.Agreed.Safety
	return !s.Kept && len(s.Set) >= rc.Settings().Copies() && (!rc.Settings().OtherZone || rc.SpansZones(s.Set))
}

// otherZoneObjection returns why the settings s require a second zone that no suitable replica is in,
// or "".
func (rc *Reconciler) otherZoneObjection(s *state.Settings, suitable func(*monitor.Server) bool) string {
	zones := []string{rc.Master.Zone()}
	for _, n := range rc.Servers {
		if n.IsReplica() && suitable(n) {
			zones = append(zones, n.Zone())
		}
	}
	if !s.OtherZone || topology.SpansZones(zones) {
		return ""
	}
	return "no-loss-other-zone requires in-sync servers in two zones: set availability-zone on the servers"
}
