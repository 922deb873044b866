package diagnosis

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/topology"
)

// checkProxyLinks reports the proxies that cannot reach the master directly, and returns their IDs. Such a
// proxy cannot register with a sentinel on the master's host either, so the peers' observations count too.
func (ck *checker) checkProxyLinks() (reported []string) {
	proxies := slices.Clone(ck.f.Proxies)
	for _, o := range ck.f.Observations {
		proxies = append(proxies, o.PartitionedProxies...)
	}
	for _, p := range proxies {
		if p.LinkFault.Cause != "" && p.Master == ck.f.Master.Addr && !slices.Contains(reported, p.ID) {
			reported = append(reported, p.ID)
			ck.reportProxyLink(&p)
		}
	}
	return reported
}

func (ck *checker) reportProxyLink(p *topology.Proxy) {
	fault := p.LinkFault
	found := ck.reportProxy(KindProxyLink, p, fmt.Sprintf("The proxy %s cannot reach the master %s: %s.", p.Label(), p.Master, fault.Cause))
	if found.peer = p.Master; slices.ContainsFunc(ck.f.Replicas, func(r topology.Server) bool {
		return hostOf(r.Addr) == hostOf(p.Label()) && r.Up && (r.Copy != "" || !r.LinkUp)
	}) {
		found.impact(found.Cause).Cause = fmt.Sprintf("The network from %s to the master %s has failed.", hostOf(p.Label()), p.Master)
	}
	advice := fmt.Sprintf("Check the network and the firewalls between %s and %s.", hostOf(p.Label()), hostOf(p.Master))
	if fault.Relay != "" {
		found.AffectsClients = false
		found.impact("The sentinel " + fault.Relay + " relays its connections, which adds latency.").advise(advice)
		return
	}
	found.impact("Its clients are waiting, because no sentinel relays its connections (" + fault.RelayFault + ").").
		advise(advice + " Relaying needs current Vedette sentinels, and the permission +sentinel|relay for the proxy's user.")
}
