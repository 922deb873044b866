package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Servers report their availability-zone in INFO. Zones restrict and rank the candidates for promotion,
// and no-loss mode can require that the in-sync set spans two of them.
//
// The master replies only after every in-sync member has a write, so the sentinels enforce that
// requirement alone: they never commit a removal that leaves a single zone.

// ServesFromZone reports whether the master is up and in zone.
func (m *Machine) ServesFromZone(name, zone string) bool {
	w := m.watch(name)
	return w != nil && w.claim() == nil && w.master.up && !w.master.sdown.down && w.master.zone() == zone
}

func (n *node) zone() string { return n.info.Placement.Zone }

// mayPromote reports whether the configuration lets the sentinels choose n without an operator.
func (w *watch) mayPromote(n *node) bool {
	return n.info.Priority != 0 && w.settings().ZoneRules().Allows(n.zone())
}

// preferredZoneFirst orders two candidates by the position of their zones in prefer-zones.
func (w *watch) preferredZoneFirst(a, b *node) int {
	rules := w.settings().ZoneRules()
	return rules.Rank(a.zone()) - rules.Rank(b.zone())
}

// zoneOf returns the zone of an in-sync member, or "" if it is unknown.
func (m *Machine) zoneOf(w *watch, c Copy) string {
	if n := m.serverOf(w, c); n != nil {
		return n.zone()
	}
	return ""
}

// spansZones reports whether the members are known to be in at least two zones.
func (m *Machine) spansZones(w *watch, set []Copy) bool {
	zones := make([]string, len(set))
	for i, c := range set {
		zones[i] = m.zoneOf(w, c)
	}
	return diagnosis.SpansZones(zones)
}

// keepOtherZone returns the in-sync set to commit for the master's request. If that would leave one
// zone, it keeps the members that may be in another, and the master continues to wait for them.
func (m *Machine) keepOtherZone(w *watch, requested []Copy) []Copy {
	if !w.settings().RequiresOtherZone() || !w.agreed.NoLossEnforced() || m.spansZones(w, requested) {
		return requested
	}
	set := slices.Clone(requested)
	for _, c := range w.agreed.Safety.Set {
		listed := slices.ContainsFunc(requested, func(r Copy) bool { return r.ID == c.ID || r.Addr == c.Addr })
		if zone := m.zoneOf(w, c); !listed && (zone == "" || zone != w.master.zone()) {
			set = append(set, c)
		}
	}
	return set
}

// proposeInSyncSet proposes the in-sync set that the master requests, as far as the zones allow.
func (m *Machine) proposeInSyncSet(w *watch, requested []Copy, why string) {
	s, set := w.agreed.Safety, m.keepOtherZone(w, requested)
	unchanged := len(set) == len(s.Set) && !slices.ContainsFunc(set, func(c Copy) bool { return !slices.Contains(s.Set, c) })
	if len(set) > len(requested) && unchanged {
		return
	}
	oneZone := !s.Kept && w.settings().OtherZone && !m.spansZones(w, set)
	m.propose(w, state.ChangeInSyncSet{Name: w.name, Term: s.Term, Version: s.Version, Set: set, Why: why, OneZone: oneZone})
}

// zonesNowSuffice reports whether the guarantee was delayed only by no-loss-other-zone, and a changed
// zone or setting has ended that without any request from the master.
func (m *Machine) zonesNowSuffice(w *watch) bool {
	s := w.agreed.Safety
	return !s.Kept && len(s.Set) >= w.settings().Copies() && (!w.settings().OtherZone || m.spansZones(w, s.Set))
}

// neededForZones reports whether the in-sync set would lack a required second zone without the member
// that has the given ID.
func (m *Machine) neededForZones(w *watch, id string) bool {
	return w.settings().RequiresOtherZone() &&
		!m.spansZones(w, slices.DeleteFunc(slices.Clone(w.agreed.Safety.Set), func(c Copy) bool { return c.ID == id }))
}

// otherZoneObjection returns why the settings s require a second zone that no suitable replica is in,
// or "".
func (m *Machine) otherZoneObjection(w *watch, s *Settings, suitable func(*node) bool) string {
	zones := []string{w.master.zone()}
	for _, n := range w.nodes {
		if n.isReplica() && suitable(n) {
			zones = append(zones, n.zone())
		}
	}
	if !s.OtherZone || diagnosis.SpansZones(zones) {
		return ""
	}
	return "no-loss-other-zone requires in-sync servers in two zones: set availability-zone on the servers"
}
