package state

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/topology"
)

// maxZoneListBytes limits the value of a zone option.
const maxZoneListBytes = 1024

// IsZone reports whether name can be used in a zone option.
func IsZone(name string) bool {
	return name != "" && len(name) <= maxZoneListBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == ',' || unicode.IsControl(r) })
}

// zoneOption returns an option whose value is a comma-separated list of zones.
func zoneOption(name string, field func(s *Settings) *string) option {
	return option{name, 1, func(s *Settings, v []string) bool {
		zones := topology.SplitZones(v[0])
		valid := len(v[0]) <= maxZoneListBytes && !slices.ContainsFunc(zones, func(zone string) bool { return !IsZone(zone) })
		if valid {
			*field(s) = strings.Join(zones, ",")
		}
		return valid
	}, func(s *Settings) string { return *field(s) }, ""}
}

// ConcernsZones reports whether an option of [Settings.Set] refers to zones.
func ConcernsZones(option string) bool {
	switch strings.ToLower(option) {
	case "prefer-zones", "exclude-zones", "only-zones", "distant-zones", "no-loss-other-zone":
		return true
	}
	return false
}

// UsesZones reports whether any zone option is set.
func (s *Settings) UsesZones() bool {
	return s.PreferZones != "" || s.ExcludeZones != "" || s.OnlyZones != "" || s.DistantZones != "" || s.OtherZone
}

// ZoneRules returns the zone options that apply to promotion.
func (s *Settings) ZoneRules() topology.ZoneRules {
	return topology.ZoneRules{Prefer: s.PreferZones, Exclude: s.ExcludeZones, Only: s.OnlyZones,
		Distant: s.DistantZones, DistantActive: s.DistantActive}
}

// ActivateZone returns the edits after which the sentinels may promote in zone: none, or those that swap
// the active and the standby zones. ok is false if no swap achieves that.
func (s *Settings) ActivateZone(zone string) (edits []Edit, ok bool) {
	rules := s.ZoneRules()
	switch {
	case zone == "" || rules.Allows(zone) || rules.Distant != "":
		return nil, true
	case rules.Exclude != "" && rules.Only != "":
		return nil, false
	}
	// Exactly one list is set, so swapping the two inverts the rule.
	return []Edit{{"exclude-zones", []string{rules.Only}}, {"only-zones", []string{rules.Exclude}}}, true
}

// activateZone makes the site of zone the active one, when a failover to that zone commits.
func (m *Master) activateZone(zone string) {
	if m.Settings.ZoneRules().IsAsync(zone) {
		m.Settings.DistantActive, m.Edited = !m.Settings.DistantActive, true
	}
	edits, _ := m.Settings.ActivateZone(zone) // checked before the failover began
	for _, e := range edits {
		_ = m.Settings.Set(e) // each value is already a valid list
		m.Edited = true
	}
}

// RequiresOtherZone reports whether the in-sync set must never shrink to one zone.
func (s *Settings) RequiresOtherZone() bool { return s.OtherZone && !s.PreferAvailability }
