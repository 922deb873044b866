package proxyreg

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/topology"
)

// registerWithin is how long proxies may take to find a sentinel that has started, or a new master name.
const registerWithin = 15 * time.Second

// maxSurgeTime is how long a rolling update may run a proxy beside the one that it replaces.
const maxSurgeTime = time.Minute

// Absent returns the proxies of the roster that do not run, followed by the others that were stopped with clients.
// It also gives the rest their names in the roster, so call it before List and Gone.
func (reg *Registry) Absent(name string, roster desired.Roster) (list []topology.Proxy) {
	if reg.groups[name] == nil && len(roster.Processes) == 0 {
		return nil
	}
	g := reg.ensureGroup(name)
	proxies := slices.DeleteFunc(slices.Clone(roster.Processes), func(p desired.Process) bool { return p.Role != topology.RoleProxy })
	listed := map[string]bool{}
	for _, p := range proxies {
		listed[p.Addr] = true
	}
	running := slices.SortedFunc(maps.Values(reg.Live(name)), func(a, b *Registration) int {
		return cmp.Or(bit.Of(b.Local)-bit.Of(a.Local), cmp.Compare(a.Host, b.Host), a.Port-b.Port, cmp.Compare(a.ID, b.ID))
	})
	g.gone = slices.DeleteFunc(g.gone, func(r *Registration) bool {
		return r.name != "" && !listed[r.name] || r.name == "" && time.Since(r.at) > goneFor // the operator has removed the former
	})
	ended := slices.Clone(g.gone)
	slices.Reverse(ended)
	for _, r := range slices.Concat(running, ended) {
		if listed[r.name] {
			r.name = ""
		}
	}
	taken := map[*Registration]bool{}
	assign := func(candidates []*Registration, id identity) { proxies = id.assign(proxies, candidates, taken) }
	byAddress := identity{func(r *Registration) string { return r.Host }, hostOf}
	byHostname := identity{func(r *Registration) string { return r.Hostname }, func(p desired.Process) string { return p.Hostname }}
	for _, candidates := range [][]*Registration{running, ended} {
		assign(candidates, byAddress)
		assign(candidates, byHostname)
	}
	// An older version sends no host name.
	assign(slices.DeleteFunc(slices.Concat(running, ended), func(r *Registration) bool { return !r.Local }),
		identity{byHostname.ofRegistration, func(desired.Process) string { return "" }})
	for _, p := range proxies {
		if time.Since(g.created) >= registerWithin {
			list = append(list, topology.Proxy{ID: p.Addr, Addr: p.Addr, Name: p.Addr, Local: true})
		}
	}
	g.forgetReplaced(running)
	for _, r := range g.gone {
		if r.Sentinel == "" && time.Since(r.at) >= GoneAfter && (r.name != "" || r.Leaving && r.lastClients > 0) {
			p := reg.describe(r)
			p.LastSeen, p.Stopped, p.Clients = reg.cfg.Wall(r.at).Round(0), r.Leaving, r.lastClients
			list = append(list, p)
		}
	}
	return list
}

// isAddition reports whether a proxy that registers for the first time has just started, at a new address.
func (g *Group) isAddition(r *Registration) bool {
	for _, other := range g.members {
		if r.sharesAddress(other) {
			return false
		}
	}
	return time.Since(g.created) >= registerWithin && !slices.ContainsFunc(g.gone, r.sharesAddress)
}

// forgetReplaced drops one unlisted proxy that was stopped for each that was added in its place, as pods are.
func (g *Group) forgetReplaced(running []*Registration) {
	g.gone = slices.DeleteFunc(g.gone, func(old *Registration) bool {
		if old.name != "" || !old.Leaving {
			return false
		}
		i := slices.IndexFunc(running, func(r *Registration) bool { return r.name == "" && r.addedAt.After(old.at.Add(-maxSurgeTime)) })
		if i >= 0 {
			running[i].addedAt = time.Time{}
		}
		return i >= 0
	})
}

// identity is a key by which a registration matches a proxy of the roster.
type identity struct {
	ofRegistration func(*Registration) string
	ofProcess      func(desired.Process) string
}

// assign names the first free candidate with its key after each proxy, and returns the proxies that have none.
func (id identity) assign(proxies []desired.Process, candidates []*Registration, taken map[*Registration]bool) []desired.Process {
	free := map[string][]*Registration{}
	for _, r := range candidates {
		if key := id.ofRegistration(r); r.Sentinel == "" && !r.Embedded && !taken[r] {
			free[key] = append(free[key], r)
		}
	}
	return slices.DeleteFunc(proxies, func(p desired.Process) bool {
		key := id.ofProcess(p)
		matches := free[key]
		if len(matches) > 0 {
			matches[0].name, taken[matches[0]], free[key] = p.Addr, true, matches[1:]
		}
		return len(matches) > 0
	})
}

func hostOf(p desired.Process) string {
	host, _, _ := net.SplitHostPort(p.Addr)
	return host
}
