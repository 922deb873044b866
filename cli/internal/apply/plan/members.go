package plan

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// This file plans where the deployment is installed.

func (p *planner) describe(on Placement) string {
	_, hasSentinel := p.s.Hosts[on.Name].Units[service.Sentinel]
	leavesWithoutSentinel := on.In(p.leaving) && !on.Manual && !hasSentinel
	switch _, set := on.Role.Split(); {
	case on.Witness:
		return "the sentinel"
	case set != "":
		return "the backup service of " + set
	case on.Role == Member && (selectsHosts(p.g.File, &p.spec) || leavesWithoutSentinel):
		return "its services"
	}
	return map[Role]string{Member: "the data server and the sentinel", Proxy: "the local proxy", Backup: "the backup service"}[on.Role]
}

func membersOf(list []Placement) []Placement {
	return slices.DeleteFunc(slices.Clone(list), func(on Placement) bool { return on.Role != Member })
}

func (p *planner) members() []Placement { return membersOf(p.wanted) }

func sorted(list []Placement, rank func(Placement) int) []Placement {
	return slices.SortedStableFunc(slices.Values(list), func(a, b Placement) int { return cmp.Compare(rank(a), rank(b)) })
}

// hasUnit reports whether one of the units of on exists, and passes the test.
func (p *planner) hasUnit(on Placement, test func(Unit) bool) bool {
	return slices.ContainsFunc(on.Processes(&p.spec), func(role string) bool { u, exists := p.s.Hosts[on.Name].Units[role]; return exists && test(u) })
}

// isInstalled reports whether on has a unit or, like a member without any process, only its certificate.
func (p *planner) isInstalled(on Placement) bool {
	return p.hasUnit(on, anyUnit) || (on.Role == Member && p.s.Hosts[on.Name].Bundles[Member].Serial > 0)
}

func anyUnit(Unit) bool     { return true }
func isRunning(u Unit) bool { return u.Running }

func (p *planner) inService(on Placement) bool {
	if len(on.Processes(&p.spec)) == 0 { // it awaits its first copy
		return p.s.Hosts[on.Name].Bundles[on.Role].Serial > 0
	}
	return !slices.ContainsFunc(on.Processes(&p.spec), func(role string) bool { u := p.s.Hosts[on.Name].Units[role]; return !u.Running || !u.Enabled })
}

func (p *planner) isListed(name string) bool {
	return p.s.Live != nil && slices.Contains(p.s.Live.Listed, name)
}

// FormerName returns the other address under which the host with this name was installed, or "".
func (s *State) FormerName(name string) string {
	if former := s.Hosts[name].Bundles[Member].Name; former != name {
		return former
	}
	return ""
}

// startMembers brings every member into service: first those that may have data, then the initial master, then
// the sentinels.
func (p *planner) startMembers() {
	first := p.spec.InitialMaster(p.spec.FirstInstance())
	for _, on := range sorted(p.members(), func(on Placement) int {
		return 4*bit.Of(!p.s.Hosts[on.Name].Configured) + 2*bit.Of(on.Name != first) + bit.Of(!p.spec.Runs(on.Name, bundle.Sentinel))
	}) {
		h := p.s.Hosts[on.Name]
		responds := h.Responding >= len(on.Processes(&p.spec))
		switch {
		case h.Err != "" && (p.s.Unused() || !slices.Contains(p.s.Spec.HostNames(), on.Name)):
			p.refuse("%s: %s", on.Name, h.Err)
		case h.Err != "":
			p.add(Step{Action: Check, On: on}, p.describe(on))
		case p.isOutsider(on) && !p.isRelied(on):
			p.rejoin(on, "")
		case on.Manual && responds, p.inService(on), p.s.FormerName(on.Name) != "":
		case !h.Configured:
			if p.install(on, p.awaitedMaster(on)); p.s.Seeded && p.s.Live == nil {
				p.note("The hosts start with the data of the last vedette init --rebuild. If the deployment has served writes since, run that again first.")
			}
		case p.lacksOnlyNewServers(on):
			p.add(Step{Action: Start, On: on, variant: newServers})
			p.current = append(p.current, on)
		default:
			if h.Binary == "" || !p.awaitsDowngrade() {
				p.deliver(Step{On: on})
			}
			p.add(Step{Action: Start, On: on}, p.describe(on))
			p.started, p.current = append(p.started, on), append(p.current, on)
		}
		if (h.Err != "" || on.Manual) && !responds {
			p.incomplete = cmp.Or(p.incomplete, on.Name+" is not in service")
		}
	}
}

// awaitedMaster returns why a new member must wait for another, or "".
func (p *planner) awaitedMaster(joining Placement) string {
	if p.s.Live == nil && p.incomplete != "" && !joining.Manual {
		return p.incomplete
	}
	for _, on := range p.members() {
		if p.s.Live == nil && p.s.Hosts[on.Name].Err != "" {
			return "no master responds, and " + on.Name + " may have the data"
		}
	}
	return ""
}

func (p *planner) install(on Placement, blocked string) {
	p.deliver(Step{On: on, Blocked: blocked})
	if p.needsRelocation(on) {
		p.relocate(Step{On: on, Blocked: blocked})
	}
	p.add(Step{Action: Install, On: on, Blocked: blocked}, p.describe(on))
	if on.Role == Member {
		p.installed = append(p.installed, on.Name)
	}
	p.started, p.current = append(p.started, on), append(p.current, on)
}

// refresh installs the current bundle where an outdated one is.
func (p *planner) refresh(list []Placement, blocked string) {
	for _, on := range list {
		h, required := p.s.Hosts[on.Name], p.record.Required
		if r := p.spec.Rotation; r != nil && concerns(r.Kind, on.Role) && (r.Kind == bundle.RotateCA || r.Step > bundle.StepAdd) {
			required = max(required, r.Serial)
		}
		serial := h.Bundles[on.Role].Serial
		if on.Manual {
			serial = h.Serial
		}
		moves := on.Role == Member && p.s.FormerName(on.Name) != "" && !on.In(p.started)
		moves = moves || (on.Role == Member && p.isOutsider(on))
		if serial < required && !on.In(p.current) && h.Err == "" && !moves && (!on.Manual || on.Role == Member) {
			p.add(Step{Action: Refresh, On: on, Blocked: blocked}, p.describe(on))
			p.current = append(p.current, on)
		}
	}
}

// removeMembers takes hosts and addresses out of the deployment, one at a time: first those that are lost,
// because the others need a healthy deployment, and the master last, so that it moves only once.
func (p *planner) removeMembers() {
	if quorum := p.record.Quorum; quorum > 0 {
		values := map[desired.Item]string{{Kind: desired.KindSetting, Name: "quorum"}: strconv.Itoa(quorum)}
		p.add(Step{Action: SetQuorum, Values: values, Blocked: p.incomplete}, quorum)
	}
	list := membersOf(p.leaving)
	for _, on := range p.members() {
		if former := p.s.FormerName(on.Name); former != "" {
			list = append(slices.DeleteFunc(list, func(old Placement) bool { return old.Name == former }), on)
		}
	}
	address := func(on Placement) string {
		if on.In(p.wanted) {
			return p.s.FormerName(on.Name)
		}
		return on.Name
	}
	// The sentinels forget no host while another has only some of its processes. If the sentinels that stay are a
	// majority, all degraded ones therefore stop first.
	var stopped []Placement
	staying := len(slices.DeleteFunc(p.members(), func(on Placement) bool { return on.In(list) || !p.spec.Runs(on.Name, bundle.Sentinel) }))
	leaving := len(slices.DeleteFunc(slices.Clone(list), func(on Placement) bool { return p.s.Live != nil && !p.s.isVoter(address(on)) }))
	for _, on := range list {
		if staying > leaving && staying >= p.record.Quorum && !on.In(p.wanted) && p.serving(on, on.Name) < p.expected(on.Name) {
			p.stopMember(on, on)
			stopped = append(stopped, on)
		}
	}
	for _, on := range sorted(list, func(on Placement) int {
		return bit.Of(p.serving(on, address(on)) >= p.expected(address(on))) + bit.Of(p.masters[address(on)])
	}) {
		old := on
		if old.Name = address(on); !on.In(stopped) {
			p.stopMember(on, old)
		}
		if old.In(p.leaving) {
			p.add(Step{Action: Forget, On: old, Blocked: p.incomplete})
		}
		if on.Name != old.Name {
			p.rejoin(on, p.incomplete)
		}
	}
}

// serving counts the processes of on that work under an address. One slow login must not make a host count as lost.
func (p *planner) serving(on Placement, address string) int {
	if p.s.Live != nil && (p.inService(on) || p.lacksOnlyNewServers(on)) {
		return max(p.s.Hosts[address].Responding, p.s.Live.Up[address])
	}
	return p.s.Hosts[address].Responding
}

// expected counts the processes that a healthy member has under an address. One that leaves gets no new instance.
func (p *planner) expected(address string) int {
	listed := bit.Of(p.s.isVoter(address))
	for _, i := range p.spec.Instances() {
		listed += bit.Of(slices.Contains(p.s.replicaSet(i).Hosts, address))
	}
	return max(listed, 1)
}

// stopMember takes the address old out of service. on is its machine, which stays if it has a new address.
func (p *planner) stopMember(on, old Placement) {
	step, responding := Step{Action: Uninstall, On: on, Blocked: p.incomplete}, p.serving(on, old.Name)
	p.failOver(on, old.Name)
	// A member that has lost a process keeps the deployment from being healthy.
	if responding >= p.expected(old.Name) && p.isListed(old.Name) {
		step.Vacates = old.Name
	}
	moves := on.Name != old.Name
	switch {
	case moves && p.hasUnit(on, func(u Unit) bool { return u.Running || u.Enabled }):
		step.Action, step.variant = Stop, oldAddress
		p.add(step, p.describe(on), old.Name)
	case moves:
	case responding > 0 || (p.isInstalled(on) && p.s.FormerName(on.Name) == ""):
		p.add(step, p.describe(on))
		if p.lastIsBlocked() {
			p.incomplete = cmp.Or(p.incomplete, on.Name+" is still running")
		}
		p.note("%s keeps valid credentials. Erase it, or replace them with --rotate.", on.Name)
	case p.s.Hosts[on.Name].Err != "":
		p.note("%s cannot be reached, so nothing is uninstalled there. Keep it switched off, or run vedette uninstall on it.", on.Name)
	}
}

func (p *planner) failOver(on Placement, address string) {
	if p.masters[address] {
		p.add(Step{Action: FailOver, On: on, Instances: p.spec.Instances(), Vacates: address})
		p.masters[address], p.record.Uneven = false, true
	}
}

// clients plans the local proxies and the backup. Removals come first: two backups must not share a location.
func (p *planner) clients() {
	for _, on := range p.leaving {
		h := p.s.Hosts[on.Name]
		isRenamed := slices.ContainsFunc(p.wanted, func(w Placement) bool { return w.Role == on.Role && p.s.Hosts[w.Name].Machine == h.Machine })
		switch {
		case on.Role == Member:
		case h.Err != "" || on.Manual:
			p.add(Step{Action: Forget, On: on, variant: lostClient}, p.describe(on))
		case isRenamed || h.Bundles[on.Role].Name == "":
			p.add(Step{Action: Forget, On: on, variant: renamed}, p.describe(on))
		default:
			p.uninstallClient(on, p.awaitedSuccessor(on))
		}
	}
	for _, on := range p.wanted {
		switch {
		case on.Role == Member, on.Manual:
		case p.s.Hosts[on.Name].Err != "":
			p.add(Step{Action: Check, On: on}, p.describe(on))
		case !p.inService(on):
			p.install(on, "")
			p.rebind(on)
		default:
			p.restartClient(on)
			p.refresh([]Placement{on}, "")
			p.rebind(on)
		}
	}
}

// rebind plans the addresses of a local proxy for containers.
func (p *planner) rebind(on Placement) {
	switch has := p.s.Hosts[on.Name].Units[string(on.Role)].Containers; {
	case on.Containers != "" && IsOlder(p.nextVersion(on), firstWithContainers):
		p.refuse("%s would run Vedette %s, which lacks container-address", on.Name, p.nextVersion(on))
	case on.Containers == has:
	case on.Containers == "":
		p.add(Step{Action: Rebind, On: on, variant: ending}, has)
	default:
		p.add(Step{Action: Rebind, On: on}, on.Containers)
	}
}

// awaitedSuccessor returns why a proxy or the backup cannot leave yet, or "". A new name may be the same machine.
func (p *planner) awaitedSuccessor(leaving Placement) string {
	for _, on := range p.wanted {
		if err := p.s.Hosts[on.Name].Err; on.Role == leaving.Role && err != "" && (on.Role.Kind() == Backup || slices.Contains(p.record.Unreached, on.Name)) {
			return on.Name + ", which may replace it, cannot be reached: " + err
		}
	}
	return ""
}

func (p *planner) uninstallClient(on Placement, blocked string) {
	p.add(Step{Action: Uninstall, On: on, Blocked: blocked, variant: ofClient}, p.describe(on), map[Role]string{Proxy: "applications there lose their connections", Backup: "the backups stay"}[on.Role.Kind()])
}

// uninstallAll stops the sentinels before any data server, so that no failover changes the data that stays.
func (p *planner) uninstallAll() {
	var members []Placement
	for _, on := range p.s.Known(p.g.File).Placed {
		h := p.s.Hosts[on.Name]
		remains := p.isInstalled(on) || (p.g.Purge && h.Bundles[on.Role].Name != "")
		switch {
		case on.Manual && h.Responding == 0, !remains && h.Err == "" && !on.Manual:
		case h.Err != "" && !on.In(p.wanted):
			p.note("%s cannot be reached and is not in the file, so nothing is uninstalled there.", on.Name)
		case on.Role == Member:
			members = append(members, on)
		default:
			p.uninstallClient(on, "")
		}
	}
	for _, on := range members {
		if p.s.Hosts[on.Name].Units[service.Sentinel].Running {
			p.add(Step{Action: Stop, On: on, Process: service.Sentinel}, "the sentinel")
		}
	}
	for _, on := range members {
		p.add(Step{Action: Uninstall, On: on, variant: purging.when(p.g.Purge)}, p.describe(on))
	}
	if p.g.Purge && (p.s.hasRun() || p.record.Formed) && !slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Blocked != "" }) {
		p.add(Step{Action: Clear}, p.s.Path)
		for _, set := range p.s.Spec.Sets() {
			if b := set.Backup; b != nil {
				p.note("To keep the backups in %s out of a new installation's retention, give that another location.", b.Location)
			}
		}
	}
}
