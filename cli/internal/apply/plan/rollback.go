package plan

import (
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file plans the way back to the previous release. No host gets it before the servers have lost the settings that
// it would reject. For an earlier one, there is only the trial of its binary on each host.

// The last release that has added [NewerSettings], the one before it, and the revision of the reference deployment
// that the latter writes. A release that adds settings updates all of them.
const (
	newerRelease     = "0.4.0"
	previousRelease  = "0.3.0"
	previousRevision = 8
)

// NewerSettings returns the settings and options that the previous release does not know.
func NewerSettings() []string { return []string{"fair-client-limits", "confirm-cold-start"} }

// firstWithContainers is the first release whose proxy has --container-address.
const firstWithContainers = "0.4.0"

// RollsBack reports whether the hosts are to run a release that lacks settings of this program.
func (g *Goal) RollsBack() bool {
	return g.Upgrade && IsOlder(g.Software.Version, g.Version) && IsOlder(g.Software.Version, newerRelease)
}

// lowerRevision makes the bundles those that the goal's release can install.
func (g *Goal) lowerRevision(s *State, spec *bundle.Spec, r *Record) (changes []string) {
	if !g.RollsBack() || IsOlder(g.Software.Version, previousRelease) || spec.Revision <= previousRevision {
		return nil
	}
	spec.Revision, spec.AppliedRevision = previousRevision, min(spec.AppliedRevision, previousRevision)
	r.Downgrading = !s.Unused()
	return []string{"the configuration of Vedette " + previousRelease}
}

// isNewer reports whether an item is in the way of a rollback.
func (p *planner) isNewer(item desired.Item) bool {
	return p.g.RollsBack() && item.Kind == desired.KindSetting && slices.Contains(NewerSettings(), item.Name)
}

// awaitsDowngrade reports whether the configuration files of the members still have settings of this release.
func (p *planner) awaitsDowngrade() bool {
	return p.g.RollsBack() && !p.downgraded && (p.record.Downgrading || slices.ContainsFunc(p.g.File.Sets(), func(set deployfile.Set) bool {
		return slices.ContainsFunc(p.deleted(set), p.isNewer)
	}))
}

// downgrade takes back what the update to this release has added, and refuses what the operator has.
func (p *planner) downgrade() {
	if !p.g.RollsBack() {
		return
	}
	for _, set := range p.g.File.Sets() {
		for _, name := range NewerSettings() {
			item, live := setting(name), p.s.liveSet(set.Name)
			_, inFile := set.Settings[name]
			inUse := slices.Contains(live.Chosen, item) || (desired.IsMasterOption(name) && live.Values[item] != "")
			switch {
			case inFile:
				p.refuse("Vedette %s lacks %s; to go back to it, delete that setting of %s", p.g.Software.Version, name, set.Name)
			case inUse && desired.IsMasterOption(name) && (!p.reverts(set, item) || p.freshValue(set, item) != ""):
				p.refuse("Vedette %s lacks %s, which %s uses; to go back to it, first run: vedette config set %[2]s '' --master %[3]s", p.g.Software.Version, name, set.Name)
			case inUse && !p.reverts(set, item):
				p.refuse("Vedette %s lacks %s, which %s uses; to go back to it, first run: vedette config unset %[2]s --master %[3]s", p.g.Software.Version, name, set.Name)
			}
		}
		p.release(set, p.isNewer)
	}
	if p.record.Downgrading {
		p.add(Step{Action: Downgrade, Blocked: p.incomplete}, p.g.Software.Version)
	}
	p.downgraded = true
}
