package topology

import (
	"slices"
	"strings"
)

// ZoneRules holds a master's prefer-zones, exclude-zones, only-zones and distant-zones settings. Each
// is a comma-separated list.
type ZoneRules struct {
	Prefer  string `json:"prefer,omitempty"`
	Exclude string `json:"exclude,omitempty"`
	Only    string `json:"only,omitempty"`
	Distant string `json:"distant,omitempty"`
	// DistantActive is set if Distant is the active site, and the other zones are the standby.
	DistantActive bool `json:"distant_active,omitempty"`
}

// ColdStart describes the wait of confirm-cold-start.
type ColdStart struct {
	Awaited  []string `json:",omitempty"` // the standbys that may have been promoted
	Promoted string   `json:",omitempty"` // a standby that shows that its site was
}

// UnfitSite is the [Server.Unfit] of the active site's servers during that wait.
const UnfitSite = "site not confirmed"

// SplitZones returns the zones in a comma-separated list.
func SplitZones(list string) []string {
	if list == "" {
		return nil
	}
	zones := strings.Split(list, ",")
	for i := range zones {
		zones[i] = strings.TrimSpace(zones[i])
	}
	return zones
}

// Allows reports whether the sentinels may choose a master in zone, which is "" for a server without one.
func (r ZoneRules) Allows(zone string) bool {
	if r.Distant != "" {
		return slices.Contains(SplitZones(r.Distant), zone) == r.DistantActive
	}
	return !slices.Contains(SplitZones(r.Exclude), zone) && (r.Only == "" || slices.Contains(SplitZones(r.Only), zone))
}

// IsAsync reports whether zone is in the standby site of distant-zones.
func (r ZoneRules) IsAsync(zone string) bool { return r.Distant != "" && zone != "" && !r.Allows(zone) }

// Rank returns the position of zone among the preferred zones. All other zones share the last rank.
func (r ZoneRules) Rank(zone string) int {
	preferred := SplitZones(r.Prefer)
	if i := slices.Index(preferred, zone); i >= 0 {
		return i
	}
	return len(preferred)
}

// SpansZones reports whether zones has two different names. An empty name is not a zone.
func SpansZones(zones []string) bool {
	named := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return zone == "" })
	return slices.ContainsFunc(named, func(zone string) bool { return zone != named[0] })
}
