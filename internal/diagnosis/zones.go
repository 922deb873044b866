package diagnosis

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkZones reports zone settings that do not match the servers.
func (ck *checker) checkZones() {
	f := ck.f
	var zones, inSync []string
	for _, s := range append([]topology.Server{f.Master}, f.Replicas...) {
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
			found.instruct("Set its zone", cliCommand(f.Master.Addr, "CONFIG SET availability-zone ZONE"))
		} else {
			found.instruct("If it should stay there, make its site the active one", ck.toolCommand("failover", "--zone", shellquote.Quote(zone)))
		}
	}
	for _, rule := range [][2]string{{"prefer-zones", f.Zones.Prefer}, {"exclude-zones", f.Zones.Exclude}, {"only-zones", f.Zones.Only}} {
		for _, zone := range topology.SplitZones(rule[1]) {
			if !slices.Contains(zones, zone) {
				ck.report(KindZoneUnused, "", fmt.Sprintf("%s names the zone %q, which has no server.", rule[0], zone)).
					advise("Check the spelling, and availability-zone on the servers.")
			}
		}
	}
	if c := f.Copies; c != nil && c.OtherZone && c.State != "blocked" && !f.Master.Down && !topology.SpansZones(inSync) {
		ck.report(KindZone, "", "no-loss-other-zone is set, but no in-sync replica is known to be outside the master's zone.").
			impact("Losing that zone can lose acknowledged writes.").advise("Start a replica in another zone, and check availability-zone on the servers.")
	}
}
