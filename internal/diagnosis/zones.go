package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// UnfitZone is the [Server.Unfit] code of a standby replica, which only an operator can promote.
const UnfitZone = "standby zone"

// ZoneRules holds a master's prefer-zones, exclude-zones and only-zones settings. Each is a
// comma-separated list.
type ZoneRules struct {
	Prefer  string `json:"prefer,omitempty"`
	Exclude string `json:"exclude,omitempty"`
	Only    string `json:"only,omitempty"`
}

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
	return !slices.Contains(SplitZones(r.Exclude), zone) && (r.Only == "" || slices.Contains(SplitZones(r.Only), zone))
}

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

// Standby reports whether s is a replica that only an operator can promote because of its zone.
func (s *Server) Standby() bool { return s.Unfit == UnfitZone }

// checkZones reports zone settings that do not match the servers.
func (ck *checker) checkZones() {
	f := ck.f
	var zones, inSync []string
	for _, s := range append([]Server{f.Master}, f.Replicas...) {
		if !s.Info.Known() {
			return
		}
		if zones = append(zones, s.Info.Placement.Zone); s.Copy == "" {
			inSync = append(inSync, s.Info.Placement.Zone)
		}
	}
	if zone := zones[0]; !f.Zones.Allows(zone) && f.Running == nil && !f.Master.Down {
		found := ck.report(KindZone, "", "The master "+f.Master.Addr+" is in a standby zone.").impact("An automatic failover would move it to another site.")
		if zone == "" {
			found.advise("Set its zone", cliCommand(f.Master.Addr, "CONFIG SET availability-zone ZONE"))
		} else {
			found.advise("If it should stay there, make its site the active one", ck.toolCommand("failover", "--zone", shellquote.Quote(zone)))
		}
	}
	for _, rule := range [][2]string{{"prefer-zones", f.Zones.Prefer}, {"exclude-zones", f.Zones.Exclude}, {"only-zones", f.Zones.Only}} {
		for _, zone := range SplitZones(rule[1]) {
			if !slices.Contains(zones, zone) {
				ck.report(KindZoneUnused, "", fmt.Sprintf("%s names the zone %q, which has no server.", rule[0], zone)).
					advise("Check the spelling, and availability-zone on the servers.")
			}
		}
	}
	if c := f.Copies; c != nil && c.OtherZone && c.State != "blocked" && !f.Master.Down && !SpansZones(inSync) {
		ck.report(KindZone, "", "no-loss-other-zone is set, but no in-sync replica is known to be outside the master's zone.").
			impact("Losing that zone can lose acknowledged writes.").advise("Start a replica in another zone, and check availability-zone on the servers.")
	}
}
