package plan

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// This file divides the memory of the smallest data host. A maxmemory that the operator has chosen is reserved,
// for each shard. The other sets get equal shares of the rest.

const (
	serverOverhead = 64 << 20 // of each further data server, with its replication backlog
	minShare       = 32 << 20
	// A limit within 1/tolerance of its share stays, because a host's memory varies with its kernel.
	tolerance = 20
)

func parseSize(text string) int64 {
	size, _ := conf.ParseMemory(text)
	return int64(min(size, 1<<50))
}

// chosenLimit returns the maxmemory of a set, unless that is apply's to derive.
func (p *planner) chosenLimit(set deployfile.Set) (limit int64, chosen bool) {
	item := desired.Item{Kind: desired.KindSetting, Name: "maxmemory"}
	installed, _ := p.spec.Set(set.Name)
	initial, live := p.spec.Only(installed).Reference(p.spec.Revision, nil).ExtraServerSetting(item.Name), p.s.liveSet(set.Name)
	if seed := p.spec.Restored[set.Name]; seed != nil {
		initial = cmp.Or(seed.Maxmemory, initial)
	}
	chosen = set.Settings[item.Name]+initial != "" || slices.Contains(live.Chosen, item) || !p.spec.SharesMemory()
	return parseSize(cmp.Or(set.Settings[item.Name], live.Values[item], initial)), chosen
}

// reserved returns the sum of the chosen limits on one host.
func (p *planner) reserved() (total int64) {
	for _, set := range p.g.File.Sets() {
		if limit, chosen := p.chosenLimit(set); chosen {
			total += limit * int64(max(set.Shards, 1))
		}
	}
	return total
}

// share returns the memory of each set without a chosen limit. known is false unless the hosts have reported theirs.
func (p *planner) share() (bytes int64, known bool) {
	var smallest, sharing, servers int64
	for _, on := range p.members() {
		if h := p.s.Hosts[on.Name]; h.Err != "" && !on.Witness {
			return 0, false
		} else if h.Memory > 0 && !on.Witness {
			smallest = min(cmp.Or(smallest, h.Memory), h.Memory)
		}
	}
	for _, set := range p.g.File.Sets() {
		_, chosen := p.chosenLimit(set)
		sharing, servers = sharing+int64(bit.Of(!chosen)), servers+int64(max(set.Shards, 1))
	}
	var host info.Server
	host.MemorySystem, host.ReportsCgroup = smallest-(servers-1)*serverOverhead, true
	total, _ := info.SafeMaxmemory([]*info.Server{&host})
	return (total - p.reserved()) / max(sharing, 1), smallest > 0
}

// limitMemory plans either the limits that rise or the others.
func (p *planner) limitMemory(rising bool) {
	share, known := p.share()
	// A deployment that does not grow may need this plan for something else.
	object := func(format string, args ...any) { p.note("The "+format+".", args...) }
	if len(p.spec.Instances()) > len(p.s.Spec.Instances()) || p.s.Unused() {
		object = func(format string, args ...any) { p.refuse("the "+format, args...) }
	}
	for _, set := range p.g.File.Sets() {
		if _, chosen := p.chosenLimit(set); chosen || !known {
			continue
		}
		limit := share / int64(max(set.Shards, 1)) >> 20 << 20
		used, low, high := p.compareLimits(set.Name, limit)
		switch {
		case rising != (low && !high) || !low && !high:
		case limit < minShare:
			object("hosts have no memory left for the set %s; lower the maxmemory of another set, or give it one", set.Name)
		case !rising && used > share-share/tolerance && !p.g.MayHarm():
			object("set %s uses %s, but its share of the memory is %s; give the sets a maxmemory, or add --force to evict its keys or stop its writes%s",
				set.Name, human.Size(used), human.Size(share), p.g.ForceHint())
		default:
			p.add(Step{Action: Limit, Set: set.Name, Instances: p.instancesOf(set.Name), Bytes: limit, Blocked: p.incomplete},
				"limit each server of %s to %s, its share of the memory (maxmemory)", set.Name, human.Size(limit))
		}
	}
}

// compareLimits returns the memory that a set uses on a host, and whether a server has less or more than limit.
func (p *planner) compareLimits(set string, limit int64) (used int64, low, high bool) {
	instances := p.instancesOf(set)
	high = p.isNew(instances[0]) || p.s.Live == nil && (!p.record.Formed || p.s.Seeded)
	for _, i := range instances {
		r := p.s.replicaSet(i)
		used += r.Memory
		for _, has := range r.Limits {
			low, high = low || has > 0 && has < limit-limit/tolerance, high || has == 0 || has > limit+limit/tolerance
		}
	}
	return used, low, high
}
