package plan

import (
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/reference/placement"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// This file decides where the processes are to run, and describes that. The goal is recorded, and computed again only
// if what it was computed from changes, so growing data moves no copy. moves.go plans the way to it.

// firstWithPlacement is the first release whose hosts can run different processes.
const firstWithPlacement = "0.4.0"

// place gives spec the placement for a file, and reports whether that is a change.
func place(f *deployfile.File, s *State, spec *bundle.Spec, r *Record) (changed bool) {
	before, request := spec.Placement, f.Request()
	for n, h := range request.Hosts {
		if seen := s.Hosts[h.Name]; seen.Memory > 0 {
			request.Hosts[n].Memory, request.Hosts[n].Disk = seen.Memory, seen.diskCapacity()
		} else if before != nil {
			known := before.Request.Host(h.Name)
			request.Hosts[n].Memory, request.Hosts[n].Disk = known.Memory, known.Disk
		}
	}
	switch {
	case before == nil && !selectsHosts(f, spec), before != nil && before.Request.Matches(request):
		return false
	case s.Unused():
		spec.Place(request, bundle.Observation{})
	default:
		spec.Place(request, s.observePlacement(f, spec, r))
	}
	return before != nil || spec.Placement != nil
}

// selectsHosts reports whether a file asks for a process on fewer than all hosts.
func selectsHosts(f *deployfile.File, spec *bundle.Spec) bool {
	isBelow := func(count, all int) bool { return count > 0 && count < all }
	return isBelow(f.Sentinels, len(spec.Hosts)) || slices.ContainsFunc(f.Sets(), func(set deployfile.Set) bool { return isBelow(set.Copies, len(spec.DataHosts())) })
}

// diskCapacity returns the space that the data servers have or can get, or 0.
func (s *Survey) diskCapacity() int64 {
	if s.Disk == 0 {
		return 0
	}
	return s.Disk + s.DataSize
}

func (s *State) observePlacement(f *deployfile.File, spec *bundle.Spec, r *Record) bundle.Observation {
	o := bundle.Observation{Running: placement.Layout{}, Forming: map[string]bool{}, Sizes: map[string]int64{}, Masters: map[string]string{}}
	for _, h := range f.Hosts {
		if h.Manual {
			o.Fixed = append(o.Fixed, h.Name)
		}
	}
	// A host keeps its processes under a new address, and so does one whose removal has only begun.
	running := func(process string, isListed func(host string) bool) []string {
		hosts := s.Spec.HostsOf(process)
		for _, h := range f.Hosts {
			stillHas := isListed(h.Name) && (Placement{Member, h}).In(s.Record.Placed) && !slices.Contains(r.Returning, h.Name)
			if !slices.Contains(hosts, h.Name) && (stillHas || slices.Contains(hosts, s.FormerName(h.Name))) {
				hosts = append(hosts, h.Name)
			}
		}
		return hosts
	}
	o.Running[bundle.Sentinel], o.Forming[bundle.Sentinel] = running(bundle.Sentinel, s.isVoter), !r.Formed
	for _, i := range s.Spec.Instances() {
		set := s.replicaSet(i)
		o.Running[i.Process()] = running(i.Process(), func(host string) bool { return slices.Contains(set.Hosts, host) })
		o.Forming[i.Process()] = !r.Formed || r.HasBegun(Form, i) || (s.Live != nil && set.Master == "")
		o.Masters[i.Process()] = set.Master
	}
	for _, i := range spec.Instances() {
		o.Sizes[i.Process()] = s.finalSize(f, i)
	}
	return o
}

func (s *State) isVoter(host string) (votes bool) {
	if s.Live != nil {
		_, votes = s.Live.Voters[host]
	}
	return votes
}

// usageOf returns the memory that the masters of a set use, and how many of them have slots.
func (s *State) usageOf(set string) (bytes int64, shards int) {
	if s.Live == nil {
		return 0, 0
	}
	for i, r := range s.Live.Instances {
		if i.Set == set {
			bytes, shards = bytes+r.Memory, shards+bit.Of(r.Slots > 0)
		}
	}
	return bytes, shards
}

// finalSize returns the memory that a server of i uses once its set has the file's shards.
func (s *State) finalSize(f *deployfile.File, i bundle.Instance) int64 {
	set, _ := f.Named(i.Set)
	if total, shards := s.usageOf(i.Set); i.Shard > 0 && i.Shard <= set.Shards && shards != set.Shards {
		return total / int64(set.Shards)
	}
	return s.replicaSet(i).Memory
}

// checkPlacement refuses a placement that a member could not read.
func (p *planner) checkPlacement() {
	if p.spec.Placement == nil {
		return
	}
	if err := p.spec.Validate(); err != nil {
		p.refuse("%v", err)
	}
	for _, on := range p.members() {
		h := p.s.Hosts[on.Name]
		runsOlder := h.Configured && IsOlder(h.Version, firstWithPlacement) && !p.isOutsider(on)
		if runsOlder || IsOlder(p.nextVersion(on), firstWithPlacement) {
			p.refuse("fewer copies or sentinels than hosts need Vedette %s or later on all hosts; change the version in a commit of its own, while every host runs everything", firstWithPlacement)
		}
	}
}

// noteIdleHosts names the members that the goal gives no process.
func (p *planner) noteIdleHosts() {
	idle := p.spec.HostNames()
	for _, process := range p.spec.Processes() {
		hosts := p.spec.GoalOf(process)
		idle = slices.DeleteFunc(idle, func(name string) bool { return slices.Contains(hosts, name) })
	}
	if len(idle) > 0 {
		p.note("Nothing runs on %s. To use more hosts, raise shards, copies or sentinels, or add a set.", human.List(idle))
	}
}

// noteUnevenGrowth names the fullest host if the plan spreads the same servers over more hosts, but takes none from it.
func (p *planner) noteUnevenGrowth() {
	var fullest *HostLoad
	addedHosts, addedServers := 0, 0
	for n, h := range p.Hosts {
		addedHosts += bit.Of(h.After.Servers > 0) - bit.Of(h.Before.Servers > 0)
		addedServers += h.After.Servers - h.Before.Servers
		if h.roomPerServer() > 0 && (fullest == nil || h.roomPerServer() < fullest.roomPerServer()) {
			fullest = &p.Hosts[n]
		}
	}
	if addedHosts > 0 && addedServers == 0 && fullest != nil && fullest.After.Servers == fullest.Before.Servers {
		p.note("%s keeps all its servers, so their limit does not rise. For more capacity, raise shards until the copies divide evenly among the hosts.", fullest.Host)
	}
}

// noteLoneZones names a new zone with one host beside larger zones, which is what a misspelled zone looks like.
func (p *planner) noteLoneZones() {
	if p.spec.Placement == nil || p.s.Unused() {
		return
	}
	sizes, largest := map[string]int{}, 0
	for _, on := range p.members() {
		sizes[on.Zone]++
		largest = max(largest, sizes[on.Zone])
	}
	for _, on := range p.members() {
		isKnown := slices.ContainsFunc(p.s.Spec.Hosts, func(old bundle.Host) bool { return old.Zone == on.Zone })
		if on.Zone != "" && !on.Witness && !isKnown && sizes[on.Zone] == 1 && largest > 1 {
			p.note("%s is the only host of the new zone %s. The zones decide where copies go, so check the spelling.", on.Name, on.Zone)
		}
	}
}

// HostLoad is what a host runs before and after a plan.
type HostLoad struct {
	Host   string `json:"host"`
	Zone   string `json:"zone,omitempty"`
	Before Load   `json:"before"`
	After  Load   `json:"after"`
	Room   int64  `json:"room_bytes"` // for the data of its servers afterward; 0 if that is unknown
}

// roomPerServer returns 0 if the host will have no server, or if its room is unknown.
func (h HostLoad) roomPerServer() int64 {
	if h.After.Servers == 0 {
		return 0
	}
	return h.Room / int64(h.After.Servers)
}

// Load is the processes of a host, and the memory of its data.
type Load struct {
	Sentinel bool `json:"sentinel"`
	placement.Load
}

// describeHosts says what each host runs, if the plan changes that. goal is the description after [Save].
func (p *planner) describeHosts(goal *bundle.Spec) {
	changes := func(s Step) bool {
		return slices.Contains([]Action{AddCopy, Discard, Form, Reshard, Withdraw}, s.Action)
	}
	isPlaced := goal.Placement != nil || p.s.Spec.Placement != nil
	if !isPlaced || (!slices.ContainsFunc(p.Steps, changes) && !p.s.Unused()) {
		return
	}
	for _, on := range slices.Concat(p.members(), membersOf(p.leaving)) {
		h := HostLoad{Host: on.Name, Zone: on.Zone}
		// Without a Raft leader, the voters are unknown.
		h.Before.Sentinel = p.s.isVoter(on.Name) || p.s.Hosts[on.Name].Units[service.Sentinel].Running
		h.After.Sentinel = slices.Contains(goal.GoalOf(bundle.Sentinel), on.Name)
		for _, i := range goal.Instances() {
			if r := p.s.replicaSet(i); slices.Contains(r.Hosts, on.Name) {
				h.Before.Servers++
				h.Before.Bytes += r.Memory
			}
			if p.isWanted(i) && slices.Contains(goal.GoalOf(i.Process()), on.Name) {
				h.After.Servers++
				h.After.Bytes += p.s.finalSize(p.g.File, i)
			}
		}
		if size := p.sizeOf(on.Name); size.Memory > 0 && !on.Witness && on.In(p.wanted) {
			h.Room = size.Room(h.After.Servers)
		}
		p.Hosts = append(p.Hosts, h)
	}
	for _, step := range p.Steps {
		switch step.Action {
		case AddCopy:
			p.MovedBytes += step.Bytes
		case Reshard: // each copy of the target receives the keys
			set, _ := p.g.File.Named(step.Set)
			total, shards := p.s.usageOf(set.Name)
			moved := total - total/int64(max(shards, set.Shards))*int64(min(shards, set.Shards))
			p.MovedBytes += moved * int64(len(goal.GoalOf(step.Instances[0].Process())))
		}
	}
}

func (p *planner) sizeOf(host string) placement.Host {
	h := p.s.Hosts[host]
	return placement.Host{Name: host, Memory: h.Memory, Disk: h.diskCapacity()}
}
