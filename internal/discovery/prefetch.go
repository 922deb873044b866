package discovery

import "github.com/vedette-ha/vedette/internal/resolver"

// Prefetch makes names resolve all data servers and sentinels of the group in advance. It does not block.
func (g Group) Prefetch(names *resolver.Resolver, server, sentinel resolver.Login) {
	for _, r := range g {
		for _, p := range r.Servers {
			names.Prefetch(resolver.Member{Addr: p.Addr, ID: p.ID, Login: server})
		}
		for _, p := range append([]Peer{{r.Sentinel, r.ID}}, r.Peers...) {
			names.Prefetch(resolver.Member{Addr: p.Addr, ID: p.ID, Sentinel: true, Login: sentinel})
		}
	}
}
