package plan

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/release"
)

// This file plans upgrades, and the other changes that need a restart.

// IsOlder reports whether the release of version a precedes that of b. It is false if either is unknown.
func IsOlder(a, b string) bool { return release.Compare(a, b) < 0 }

// firstHandover is the first release whose proxy keeps its connections across a restart.
const firstHandover = "0.3.0"

func (p *planner) needsSoftware(on Placement) bool {
	h, want := p.s.Hosts[on.Name], p.g.Software
	switch {
	case h.Err != "" || on.Manual:
		return false
	case h.Binary == "" || !p.g.Upgrade:
		return h.Binary == ""
	case want.Format != "":
		return h.PackageFormat != want.Format || h.Package != want.Version
	}
	return h.Digest != want.Digest
}

// deliver adds step as a delivery, if its host needs one.
func (p *planner) deliver(step Step) {
	name, want := step.On.Name, p.g.Software
	h := p.s.Hosts[name]
	if !p.needsSoftware(step.On) || p.delivered[h.Machine] {
		return
	}
	switch {
	case want.Arch != h.Arch:
		p.refuse("%s is an %s host, but %s is for %s; name another binary or package in the file, or install Vedette there yourself", name, h.Arch, want.Path, want.Arch)
	case h.PackageFormat != "" && want.Format == "":
		p.refuse("%s runs %s, which a binary must not overwrite; add this to the file: package: PATH.%s", name, h.PackageFormat.Name(), h.PackageFormat)
	case h.PackageFormat != "" && want.Format != h.PackageFormat:
		p.refuse("%s runs %s, which %s must not overwrite; name a .%s file instead", name, h.PackageFormat.Name(), want.Format.Name(), h.PackageFormat)
	case !h.CanInstall(want.Format) && len(h.Formats) > 0:
		p.refuse("%s cannot install %s; name a .%s file instead", name, want.Format.Name(), h.Formats[0])
	case !h.CanInstall(want.Format):
		p.refuse("%s cannot install %s; name a binary instead", name, want.Format.Name())
	case IsOlder(want.Version, h.Version) && want.Running:
		p.refuse("%s runs Vedette %s, which is newer than this one; to downgrade, name the binary in the file", name, h.Version)
	case h.Rejection != "" && !slices.Contains(p.installed, name) && !p.isOutsider(step.On):
		p.refuse("%s would not start with Vedette %s: %s. Stop using that first: see docs/reference/versions.md", name, want.Version, h.Rejection)
	case IsOlder(want.Version, h.Version) && IsOlder(want.Version, previousRelease):
		p.note("This is a downgrade by several releases. First stop using what %s lacks: see docs/reference/versions.md.", want.Version)
	case want.Format != "" && h.PackageFormat == "" && IsOlder(h.Version, want.Version) && p.isInstalled(step.On):
		p.note("The package replaces a binary, so a rollback then needs Vedette %s as a .%s file. If you have none, upgrade with a binary first.", h.Version, want.Format)
	}
	replacing := ""
	if h.Version == want.Version && h.Package == "" {
		replacing = ", replacing another build"
	} else if h.Binary != "" {
		replacing = ", replacing " + cmp.Or(h.Package, h.Version, "one that does not run")
	}
	step.Action, p.delivered[h.Machine] = Deliver, true
	form := "binary"
	if want.Format != "" {
		form = "package"
	}
	p.add(step, form, want.Version, replacing)
}

// isStale reports whether a running process will not be of the host's binary.
func (p *planner) isStale(on Placement, process string) bool {
	u := p.s.Hosts[on.Name].Units[process]
	runs := u.Running || slices.Contains(p.copied, Move{process, on.Name})
	return runs && (u.Stale != "" || p.needsSoftware(on))
}

// restartMembers completes one host before it touches the next, so that a bad version stops at the first.
func (p *planner) restartMembers() {
	begun := func(on Placement) bool { return p.hasUnit(on, func(u Unit) bool { return u.Stale != "" }) }
	rank := func(on Placement) int {
		return 4*bit.Of(!begun(on)) + 2*bit.Of(p.becomesStandby(on)) + bit.Of(p.masters[on.Name])
	}
	for _, on := range sorted(p.members(), rank) {
		if p.s.FormerName(on.Name) != "" || slices.Contains(p.installed, on.Name) {
			continue
		}
		if begun(on) { // the installed binary may be why the deployment is unhealthy
			p.deliver(Step{On: on})
		} else {
			p.deliver(Step{On: on, Vacates: on.Name})
		}
		p.restartProcesses(on)
	}
}

// restartProcesses restarts each process of a member once, unless its data also moves.
func (p *planner) restartProcesses(on Placement) {
	moves := p.needsRelocation(on)
	if moves || slices.ContainsFunc(p.spec.InstancesOn(on.Name), func(i bundle.Instance) bool {
		return p.isStale(on, i.Process()) || len(p.reconfiguration(on, i).Values) > 0
	}) {
		p.failOver(on, on.Name)
	}
	first := len(p.Steps)
	restart := func(process string) {
		if p.isStale(on, process) {
			p.add(Step{Action: Restart, On: on, Process: process, Vacates: on.Name}, process)
		}
	}
	if !p.rezone(on) && p.spec.Runs(on.Name, bundle.Sentinel) {
		restart(service.Sentinel)
	}
	for _, i := range p.spec.InstancesOn(on.Name) {
		if !p.reconfigure(on, i) {
			restart(i.Process())
		}
	}
	if moves {
		p.relocate(Step{On: on, Vacates: on.Name})
	}
	if slices.ContainsFunc(p.Steps[first:], func(s Step) bool { return s.Action != Rezone }) {
		p.note("Clients of port %d, and those without a proxy, reconnect when their host restarts.", p.spec.Ports.Proxy)
	}
}

func (p *planner) rezone(on Placement) (planned bool) {
	if p.needsRezoning(on) && !p.spec.Runs(on.Name, bundle.Sentinel) {
		p.add(Step{Action: Rezone, On: on, variant: ofServers}, on.Zone)
		return true
	} else if p.needsRezoning(on) {
		p.add(Step{Action: Rezone, On: on, Process: service.Sentinel, Vacates: on.Name}, on.Zone)
		return true
	}
	if live, known := p.liveZone(on); known && live != on.Zone {
		p.Drift = append(p.Drift, Drift{Item: "zone of " + on.Name, Live: &live, File: &on.Zone})
	}
	return false
}

// restartClient upgrades a proxy or the backup, which must not be newer than the data servers.
func (p *planner) restartClient(on Placement) {
	h, process, blocked := p.s.Hosts[on.Name], string(on.Role), p.membersLag()
	if p.deliver(Step{On: on, Blocked: blocked}); !p.isStale(on, process) {
		return
	}
	p.add(Step{Action: Restart, On: on, Process: process, Blocked: blocked, variant: ofClient}, p.describe(on))
	if blocked == "" {
		p.current = append(p.current, on)
	}
	from, to := cmp.Or(h.Units[process].Stale, h.Version), p.nextVersion(on)
	if on.Role == Proxy && (IsOlder(from, firstHandover) || IsOlder(to, from)) {
		p.note("A proxy cannot hand its connections from %s to %s, so applications reconnect once, and may be refused for a moment.", from, to)
	}
}

// membersLag returns why a member may keep its old version, or "".
func (p *planner) membersLag() string {
	for _, step := range p.Steps {
		if step.Blocked != "" && step.On.Role == Member && slices.Contains([]Action{Check, Deliver, Restart}, step.Action) {
			return step.Host + " must be upgraded first"
		}
	}
	return ""
}

// update completes an upgrade to this release with its settings and users.
func (p *planner) update() {
	g := p.g
	for _, on := range p.wanted {
		if version := p.s.Hosts[on.Name].Version; !g.Upgrade && IsOlder(version, g.Version) {
			p.note("Hosts run Vedette %s, and this is %s. To upgrade, name a package or a binary in the file, or add --upgrade.", version, g.Version)
		}
	}
	switch {
	case g.Upgrade && IsOlder(g.Version, g.Software.Version):
		p.note("Run vedette apply with %s too, which adds the settings of that version.", g.Software.Version)
	case p.spec.AppliedRevision == reference.Revision(), g.RollsBack() && p.spec.AppliedRevision >= previousRevision:
	case g.Upgrade && !slices.ContainsFunc(p.members(), p.staysOlder):
		p.add(Step{Action: Update, Blocked: cmp.Or(p.incomplete, p.membersLag())})
		p.spec.Revision, p.spec.AppliedRevision = reference.Revision(), reference.Revision()
	default:
		p.note("An earlier version wrote this deployment. An upgrade, or vedette init --update, adds this version's settings.")
	}
	if len(g.File.Applications) > 0 && !p.spec.HasApplicationBundle() || g.File.Set.Backup != nil && !p.s.Spec.HasBackupUser() {
		p.refuse("this deployment lacks the users for local proxies and backups; upgrade it first, and then add them to the file")
	}
}

// staysOlder reports whether a host will run an earlier release than this program.
func (p *planner) staysOlder(on Placement) bool { return IsOlder(p.nextVersion(on), p.g.Version) }

func (p *planner) nextVersion(on Placement) string {
	if p.needsSoftware(on) {
		return p.g.Software.Version
	}
	return p.s.Hosts[on.Name].Version
}
