package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A set's zone rules must suit the hosts' zones after every step, or no replica could be promoted, and the health gate
// would never open again. So while both change, the rules allow what either the old or the new ones do.

// The settings that name zones, or depend on them.
const (
	onlyZones    = "only-zones"
	excludeZones = "exclude-zones"
	distantZones = "distant-zones"
	otherZone    = "no-loss-other-zone"
)

// needsRezoning reports whether a member gets the zone of its line.
func (p *planner) needsRezoning(on Placement) bool {
	live, known := p.liveZone(on)
	return (slices.Contains(p.record.Rezone, on.Name) && !on.Manual) || (known && live != on.Zone && p.g.Overwrite)
}

// becomesStandby reports whether a member gets a zone that the file's rules do not allow. The others go first, so
// that they can take its place.
func (p *planner) becomesStandby(on Placement) bool {
	return p.needsRezoning(on) && slices.ContainsFunc(p.g.File.Sets(), func(set deployfile.Set) bool { return !zoneRules(set.Settings).Allows(on.Zone) })
}

func zoneRules(settings map[string]string) topology.ZoneRules {
	return topology.ZoneRules{Only: settings[onlyZones], Exclude: settings[excludeZones]}
}

func (p *planner) liveZone(on Placement) (zone string, known bool) {
	if p.s.Live != nil {
		zone, known = p.s.Live.Zones[on.Name]
	}
	return zone, known
}

// interimRule returns the value that a zone rule needs while the members change, if they do.
func (p *planner) interimRule(name, live, wanted string) (interim string, needed bool) {
	rezones, removes := slices.ContainsFunc(p.members(), p.needsRezoning), len(membersOf(p.leaving)) > 0
	before, after := topology.SplitZones(live), topology.SplitZones(wanted)
	switch {
	case name == excludeZones && (rezones || removes):
		return listLike(slices.DeleteFunc(slices.Clone(after), func(zone string) bool { return !slices.Contains(before, zone) }), wanted, live), true
	case (name == onlyZones && (rezones || removes)) || (name == distantZones && rezones):
		if live == "" || wanted == "" {
			return "", true
		}
		return listLike(slices.Concat(before, after), wanted, live), true
	}
	return "", false
}

// listLike returns zones as the value of a setting, which is one of the candidates if that has the same zones.
func listLike(zones []string, candidates ...string) string {
	normalize := func(zones []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(zones))), ",")
	}
	for _, list := range candidates {
		if normalize(topology.SplitZones(list)) == normalize(zones) {
			return list
		}
	}
	return normalize(zones)
}

// relaxesZones reports whether a setting's new value must precede the changes of the members.
func (p *planner) relaxesZones(name, live, wanted string) bool {
	interim, needed := p.interimRule(name, live, wanted)
	return (needed && interim == wanted) || (name == otherZone && !strings.EqualFold(wanted, "yes"))
}

// bridgeZoneRules plans the interim values that are neither the old nor the new ones.
func (p *planner) bridgeZoneRules() {
	for _, set := range p.g.File.Sets() {
		for _, name := range []string{distantZones, excludeZones, onlyZones} {
			wanted, inFile := set.Settings[name]
			live, exists := p.s.liveValue(set.Name, setting(name))
			isSet := inFile && exists && (p.g.Overwrite || !p.isUnedited(set, setting(name), wanted))
			if interim, needed := p.interimRule(name, live, wanted); isSet && needed && interim != live && interim != wanted {
				step := Step{Action: Configure, Set: set.Name, Prefix: p.prefix(set.Name), Values: map[desired.Item]string{setting(name): interim}}
				p.add(step, step.Prefix, fmt.Sprintf("set %s to %q while the hosts change (now %q)", name, interim, live))
			}
		}
	}
}

// judgeZones refuses a plan after which, or during which, the zones and the rules of a set do not suit each other.
// changes are all settings that it gives the set.
func (p *planner) judgeZones(set deployfile.Set, changes map[string]string) {
	settings, zones := settingsOf(p.s.liveSet(set.Name).Values), p.initialZones()
	isAffected, interim := len(membersOf(p.leaving)) > 0, ""
	for _, step := range p.Steps {
		switch {
		case step.Action == Configure && step.Set == set.Name:
			maps.Copy(settings, settingsOf(step.Values))
		case step.Action == Rezone && !step.On.Witness:
			interim = cmp.Or(interim, p.zoneProblem(set, settings, zones)) // the hosts that leave are gone by now
			zones[step.Host], isAffected = step.On.Zone, true
			interim = cmp.Or(interim, p.zoneProblem(set, settings, zones))
		}
	}
	maps.Copy(settings, changes)
	for name := range changes {
		isAffected = isAffected || name == onlyZones || name == excludeZones || name == otherZone
	}
	switch problem := p.zoneProblem(set, settings, zones); {
	case !isAffected:
	case problem != "":
		p.refuse("%s. Change that, or the hosts' zones, as in HOST@ZONE", problem)
	case interim != "":
		p.refuse("while the zones change, %s. First apply a commit that relaxes that setting", interim)
	}
}

// initialZones returns the zones of the file's data hosts before any is changed.
func (p *planner) initialZones() map[string]string {
	zones := map[string]string{}
	for _, on := range p.members() {
		zone, known := p.liveZone(on)
		if !known || slices.Contains(p.installed, on.Name) {
			zone = on.Zone
		}
		if !on.Witness {
			zones[on.Name] = zone
		}
	}
	return zones
}

// zoneProblem says why the settings of a set do not suit the zones of the data hosts, or returns "".
func (p *planner) zoneProblem(set deployfile.Set, settings, zoneOfHost map[string]string) string {
	zones := slices.Collect(maps.Values(zoneOfHost))
	isNoLoss := !set.Cache && !strings.EqualFold(set.Settings["no-loss"], "no") // the live value is no while a set forms
	if isNoLoss && strings.EqualFold(settings[otherZone], "yes") && !topology.SpansZones(zones) {
		return fmt.Sprintf("%s would stop the writes to %s, because the data hosts are not in two zones", otherZone, set.Name)
	}
	rules := zoneRules(settings)
	allowed := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return !rules.Allows(zone) })
	if len(allowed) < min(len(zones), 2) && !p.g.SkipChecks {
		return fmt.Sprintf("%s would have no replica that can be promoted, because %s %q and %s %q allow %d of the data hosts (--skip-checks proceeds anyway)",
			set.Name, onlyZones, rules.Only, excludeZones, rules.Exclude, len(allowed))
	}
	return ""
}
