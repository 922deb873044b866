package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/reference/placement"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// This file plans which instances the hosts run. The description gains an instance before any host does, and keeps
// it until it has no slots. From [Withdraw] on, its removal is completed whatever the file says.

// addInstances gives spec the sets and shards that only the file has.
func addInstances(f *deployfile.File, spec *bundle.Spec) (changes []string) {
	var added []bundle.Set
	for n, wanted := range f.Sets() {
		switch set, exists := spec.Set(wanted.Name); {
		case !exists && n > 0:
			added, changes = append(added, wanted.Spec()), append(changes, "add the set "+wanted.Name)
		case set.Shards > 0 && wanted.Shards > set.Shards:
			set.Shards, changes = wanted.Shards, append(changes, fmt.Sprintf("%d shards for %s", wanted.Shards, set.Name))
			spec.Put(set)
		}
	}
	spec.AddSets(added...)
	return changes
}

func (p *planner) instancesOf(name string) []bundle.Instance {
	return slices.DeleteFunc(p.spec.Instances(), func(i bundle.Instance) bool { return i.Set != name })
}

func (p *planner) isWanted(i bundle.Instance) bool {
	set, exists := p.g.File.Named(i.Set)
	return exists && i.Shard <= set.Shards
}

// isNew reports whether i has yet to be formed. The hosts' bundles form the first instance.
func (p *planner) isNew(i bundle.Instance) bool {
	switch {
	case i == p.spec.FirstInstance():
		return false
	case p.record.HasBegun(Form, i):
		return true
	case p.s.Live != nil:
		return p.s.replicaSet(i).Master == ""
	}
	return !p.record.Formed || p.s.Seeded || !slices.Contains(p.s.Spec.Instances(), i)
}

// startsWhole reports whether the bundles of a rebuild give i its slots.
func (p *planner) startsWhole(i bundle.Instance) bool {
	return p.spec.Restored[i.Set].IsHeld() && slices.Contains(p.s.Spec.Instances(), i)
}

// startsEmpty reports whether a set will have only the settings and users of the bundles.
func (p *planner) startsEmpty(set string) bool {
	return p.isNew(p.instancesOf(set)[0]) && p.spec.Restored[set] == nil
}

// lacksOnlyNewServers reports whether a member runs all the units that it has.
func (p *planner) lacksOnlyNewServers(on Placement) bool {
	return p.hasUnit(on, isRunning) && !p.hasUnit(on, func(u Unit) bool { return !u.Running || !u.Enabled })
}

// noteClusterUsers names the users that lack a command with which cluster clients start.
func (p *planner) noteClusterUsers(set deployfile.Set) {
	for _, name := range slices.Sorted(maps.Keys(set.Users)) {
		user := acl.Preview(frontend.RoleServer.ACL(), strings.Fields(set.Users[name]))
		lacking := slices.DeleteFunc([]string{"info", "command", "cluster|slots"}, func(command string) bool { return user.MayRun(command) })
		if len(lacking) > 0 {
			p.note("Cluster clients may fail to start as the user %s of %s. Add +%s to its rules.", name, set.Name, strings.Join(lacking, " +"))
		}
	}
}

// firstWithSets is the first release that installs more than one unsharded set.
const firstWithSets = "0.3.0"

// checkSets refuses what no set can do while it runs. It reports whether the sets can be planned.
func (p *planner) checkSets() (valid bool) {
	before := len(p.Refusals)
	for n, set := range p.spec.Sets() {
		wanted, stays := p.g.File.Named(set.Name)
		differs := func(given, has int) bool { return given != 0 && has != 0 && given != has }
		switch {
		case !stays && n == 0:
			return false // checkFile has said why
		case !stays && !set.Cache && slices.ContainsFunc(p.instancesOf(set.Name), p.mayHaveKeys):
			p.cause(RemoveSet, set.Name, "stops the set %s, which may have keys, but is not in the file; its files stay on the hosts", set.Name)
		case !stays:
		case wanted.Cache != set.Cache:
			p.refuse("the kind of the set %s cannot change; add another set", set.Name)
		case wanted.Shards > 0 != (set.Shards > 0):
			p.refuse("the set %s cannot gain or lose the key shards, which changes its clients' protocol; add another set, and move the data with vedette migrate", set.Name)
		case differs(wanted.Port, set.Port), differs(wanted.ShardPorts, set.ShardPorts), differs(wanted.ServerPort, set.ServerPort):
			p.refuse("the ports of the set %s cannot change; see %s/application/README.md", set.Name, p.s.Path)
		}
	}
	for _, set := range p.g.File.Sets() {
		if set.Shards > 0 {
			p.noteClusterUsers(set)
		}
	}
	if p.spec.IsPlain() {
		return len(p.Refusals) == before
	}
	if err := p.spec.Validate(); err != nil {
		p.refuse("%v", err)
	}
	if ports := bundle.DefaultSpec().Ports; p.spec.Layout.Shards > 0 && (p.spec.Ports.Server != ports.Server || p.spec.Ports.Proxy != ports.Proxy) {
		p.refuse("ports.server and ports.proxy do not apply to shards; give the set %s a server-port", p.spec.Master)
	}
	for _, on := range p.wanted {
		isOld := p.hasUnit(on, func(u Unit) bool { return IsOlder(cmp.Or(u.Stale, p.s.Hosts[on.Name].Version), firstWithSets) })
		hasOldConfiguration := p.s.Spec.IsPlain() && p.spec.AppliedRevision < previousRevision
		if isOld || IsOlder(p.nextVersion(on), firstWithSets) || hasOldConfiguration {
			p.refuse("several sets, shards and caches need Vedette %s or later on all hosts; complete the upgrade first, and then add them to the file", firstWithSets)
		}
	}
	return len(p.Refusals) == before
}

func (p *planner) mayHaveKeys(i bundle.Instance) bool {
	r := p.s.replicaSet(i)
	return r.Keys > 0 || !r.Responds && !p.isNew(i) || p.spec.Restored[i.Set] != nil
}

// checkNewPorts refuses the ports of new sets and shards that a host already uses, or cannot reach.
func (p *planner) checkNewPorts(on Placement, h *Host) {
	had, needs := p.s.Spec.HostPorts(on.Witness), p.spec.HostPorts(on.Witness)
	if on.Role == Proxy {
		had, needs = nil, p.spec.LocalPorts()
		for _, set := range p.s.Spec.Sets() {
			if set.Shards = bundle.MaxShards * bit.Of(set.Shards > 0); p.hasUnit(on, anyUnit) { // a removed shard's port stays open
				had = append(had, p.s.Spec.Only(set).LocalPorts()...)
			}
		}
		if own := cmp.Or(h.Units[service.Proxy].Port, on.Port, bundle.ProxyPort); slices.Contains(needs, own) {
			p.refuse("%s: port %d belongs to the set %s; give the other set another port", on.Name, own, p.spec.Master)
		}
	}
	for _, member := range p.members() {
		target := p.s.Hosts[member.Name]
		if reason := h.Unreachable[member.Name]; reason != "" && (target.Responding > 0 || target.Machine != "") && p.hadUnit(on) && !p.g.SkipChecks {
			p.refuse("%s: it cannot connect to %s, %s (--skip-checks proceeds anyway)", on.Name, member.Name, reason)
		}
	}
	for _, port := range needs {
		if on.Role.Kind() != Backup && !slices.Contains(had, port) && slices.Contains(h.Listening, port) {
			p.refuse("%s: port %d is in use", on.Name, port)
		}
	}
}

func names(instances []bundle.Instance) string {
	var list []string
	for _, i := range instances {
		list = append(list, i.Monitored())
	}
	return human.List(list)
}

// refreshMembers installs the members' bundles. These stop the withdrawn instances, which the sentinels must
// not fail over meanwhile.
func (p *planner) refreshMembers() {
	leaving := p.spec.Leaving
	if slices.ContainsFunc(leaving, func(i bundle.Instance) bool { return p.s.replicaSet(i).Master != "" }) {
		p.add(Step{Action: Unmonitor, Instances: leaving}, names(leaving))
	}
	first := len(p.Steps)
	if p.refresh(p.members(), ""); len(leaving) == 0 {
		return
	}
	blocked := p.incomplete
	for _, step := range p.Steps[first:] {
		blocked = cmp.Or(blocked, step.Blocked)
	}
	for _, on := range p.members() {
		blocked = cmp.Or(blocked, p.s.Hosts[on.Name].Err)
	}
	p.add(Step{Action: Drop, Instances: leaving, Blocked: blocked}, names(leaving), bundle.ServerDir, bundle.RemovedDir)
	p.spec.Leaving = nil
}

// joinShards completes a host's interrupted installation. Unlike a replica, a cluster node does not join by itself.
func (p *planner) joinShards() {
	for _, on := range p.members() {
		missing := slices.DeleteFunc(p.spec.Instances(), func(i bundle.Instance) bool {
			r := p.s.replicaSet(i)
			return i.Shard == 0 || !p.spec.Runs(on.Name, i.Process()) || r.Master == "" || !r.Responds || slices.Contains(r.Hosts, on.Name)
		})
		h := p.s.Hosts[on.Name]
		hasJoined := h.Responding > 0 || (h.Configured && p.isListed(on.Name))
		if len(missing) > 0 && hasJoined && p.s.FormerName(on.Name) == "" && !p.isOutsider(on) {
			p.add(Step{Action: Join, On: on, Instances: missing}, names(missing))
		}
	}
}

// changeSets forms, reshards and removes instances. Memory limits rise before keys move, and fall afterward.
func (p *planner) changeSets() {
	p.limitMemory(true)
	for _, i := range p.spec.Instances() {
		// The sentinels find all shards of a rebuilt cluster through the first.
		if p.isNew(i) && p.isWanted(i) && (i.Shard <= 1 || !p.startsWhole(i)) {
			p.form(i)
		}
	}
	for _, set := range p.g.File.Sets() {
		if p.needsResharding(set) {
			p.add(Step{Action: Reshard, Set: set.Name, Instances: p.instancesOf(set.Name)[:1], Blocked: p.incomplete}, set.Name, plural.Count(set.Shards, "shard"))
		}
		if p.spec.Restored[set.Name] != nil {
			p.add(Step{Action: Adopt, Set: set.Name, Blocked: p.incomplete}, set.Name)
		}
	}
	p.limitMemory(false)
	p.withdraw(slices.DeleteFunc(p.spec.Instances(), p.isWanted))
}

// withdrawSets removes the sets that the file lacks before any copy moves. They free memory, and may have lost all
// their hosts.
func (p *planner) withdrawSets() {
	if p.spec.Placement != nil {
		p.withdraw(slices.DeleteFunc(p.spec.Instances(), func(i bundle.Instance) bool { _, stays := p.g.File.Named(i.Set); return stays }))
	}
}

func (p *planner) withdraw(unwanted []bundle.Instance) {
	if len(unwanted) == 0 {
		return
	}
	waits, blocked := false, p.incomplete
	for _, i := range unwanted {
		if _, stays := p.g.File.Named(i.Set); !stays {
			p.note("Applications of the set %s lose their connections. A set that is added under that name later starts empty.", i.Set)
		} else if r := p.s.replicaSet(i); r.Master == "" && r.Slots > 0 {
			blocked = cmp.Or(blocked, i.Monitored()+" has slots, but the sentinels do not list it; apply the previous number of shards first")
		} else {
			waits = true
		}
	}
	p.add(Step{Action: Withdraw, Instances: unwanted, Blocked: blocked, variant: withWait.when(waits)}, names(unwanted))
	if !p.lastIsBlocked() {
		p.spec.Withdraw(unwanted)
		p.record.Required, p.current = p.spec.Serial+2, nil // after any Save of this plan
		p.refreshMembers()
	}
}

func (p *planner) form(i bundle.Instance) {
	step, host := Step{Action: Form, Set: i.Set, Instances: []bundle.Instance{i}, Blocked: p.incomplete}, p.spec.InitialMaster(i)
	if i.Shard > 1 {
		step.variant = ofShard
		p.add(step, i.Monitored(), host)
		return
	}
	if p.startsEmpty(i.Set) {
		step.Prefix = p.prefix(i.Set)
	}
	set, _ := p.spec.Set(i.Set)
	p.add(step, i.Set, host)
	p.note("Applications reach %s at 127.0.0.1:%d, with the password in %s/%s.", i.Set, set.Port, p.s.Path, p.spec.PasswordOf(i.Set))
	if set.ShardPorts != 0 {
		p.note("Cluster clients of %s also connect to one local port per shard, from %d up.", i.Set, set.ShardPorts+1)
	}
	if set.Cache {
		p.note("%s is a cache: a failover can lose its latest writes, and a restart of all its servers empties it.", i.Set)
	}
}

// needsResharding leaves an uneven distribution alone, because vedette cluster rebalance may have chosen it.
func (p *planner) needsResharding(set deployfile.Set) bool {
	list := p.instancesOf(set.Name)
	return len(list) > 1 && (p.record.HasBegun(Reshard, list[0]) || slices.ContainsFunc(list, func(i bundle.Instance) bool {
		r := p.s.replicaSet(i)
		if p.isWanted(i) {
			return (i.Shard > 1 && p.isNew(i) && !p.startsWhole(i)) || (r.Responds && r.Slots == 0)
		}
		return !p.isNew(i) && (r.Slots > 0 || !r.Responds)
	}))
}

// spread moves masters only after apply has disturbed them, or on request: adding a set must not fail over another.
func (p *planner) spread() {
	switch uneven := len(Moves(p.spec.Instances(), p.s.Live)) > 0; {
	case len(p.spec.Instances()) < 2:
	case p.record.Uneven || p.g.Spread && uneven:
		p.add(Step{Action: Spread, Blocked: cmp.Or(p.incomplete, p.membersLag())})
	case uneven && len(p.Steps) == 0:
		p.note("The masters are spread unevenly over the hosts. vedette apply --spread moves them.")
	}
}

// Moves returns the fewest new masters with which the hosts have equal numbers, as far as their replicas allow.
func Moves(instances []bundle.Instance, live *Live) map[bundle.Instance]string {
	if live == nil {
		return nil
	}
	var list []placement.Master
	for _, i := range instances {
		list = append(list, placement.Master{Name: i.Process(), Now: live.Instances[i].Master, Eligible: live.Instances[i].Eligible})
	}
	masters, moves := placement.Masters(list), map[bundle.Instance]string{}
	for _, i := range instances {
		if to := masters[i.Process()]; to != live.Instances[i].Master {
			moves[i] = to
		}
	}
	return moves
}
