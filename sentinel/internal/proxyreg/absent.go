package proxyreg

import (
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/topology"
)

// registerWithin is how long proxies may take to find a sentinel that has started, or a new master name.
const registerWithin = 15 * time.Second

// Absent returns the proxies of the roster that do not run, followed by the others that were stopped with clients.
// It also gives the rest their names in the roster, so call it before List and Gone.
func (reg *Registry) Absent(name string, roster desired.Roster) (list []topology.Proxy) {
	if reg.groups[name] == nil && len(roster.Processes) == 0 {
		return nil
	}
	g := reg.ensureGroup(name)
	var candidates []*Registration // the running ones first
	for _, p := range reg.List(name) {
		if r := g.members[p.ID]; p.OfApplication() {
			candidates = append(candidates, r)
		}
	}
	g.gone = slices.DeleteFunc(g.gone, func(r *Registration) bool {
		_, listed := roster.Find(topology.RoleProxy, r.name)
		return r.name != "" && !listed || r.name == "" && time.Since(r.at) > goneFor // the operator has removed the former
	})
	for _, r := range slices.Backward(g.gone) {
		candidates = append(candidates, r)
	}
	for _, p := range assign(roster, candidates) {
		if time.Since(g.created) >= registerWithin {
			list = append(list, topology.Proxy{ID: p.Addr, Addr: p.Addr, Name: p.Addr, Local: true})
		}
	}
	for _, r := range g.gone {
		if r.Sentinel == "" && time.Since(r.at) >= GoneAfter && (r.name != "" || r.Leaving && r.lastClients > 0) {
			p := reg.describe(r)
			p.LastSeen, p.Stopped, p.Clients = reg.cfg.Wall(r.at).Round(0), r.Leaving, r.lastClients
			list = append(list, p)
		}
	}
	return list
}

// assign names one candidate after each proxy of the roster, and returns the proxies that have none.
func assign(roster desired.Roster, candidates []*Registration) (unmatched []desired.Process) {
	unmatched = slices.DeleteFunc(slices.Clone(roster.Processes), func(p desired.Process) bool { return p.Role != topology.RoleProxy })
	for _, r := range candidates {
		if _, listed := roster.Find(topology.RoleProxy, r.name); listed {
			r.name = ""
		}
	}
	for _, matches := range []func(desired.Process, *Registration) bool{
		func(p desired.Process, r *Registration) bool {
			host, _, _ := net.SplitHostPort(p.Addr)
			return r.Host == host
		},
		func(p desired.Process, r *Registration) bool { return r.Hostname == p.Hostname },
		func(_ desired.Process, r *Registration) bool { return r.Hostname == "" }, // an older version
	} {
		unmatched = slices.DeleteFunc(unmatched, func(p desired.Process) bool {
			i := slices.IndexFunc(candidates, func(r *Registration) bool { return r.Sentinel == "" && matches(p, r) })
			if i >= 0 {
				candidates[i].name = p.Addr
				candidates = slices.Delete(candidates, i, i+1)
			}
			return i >= 0
		})
	}
	return unmatched
}
