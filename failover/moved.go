package failover

import (
	"slices"
	"strconv"
	"time"
)

// After a full shutdown, all servers and sentinels may return with new addresses, and only
// sentinel.conf has the master's. Until a known node responds, the sentinel therefore probes the
// configured address, through which the sentinels also rediscover each other. If that server is a
// master and no sentinel can reach any other data node, the Raft leader adopts it.

// configuredAddrDelay is how long to try the known addresses before probing the configured one.
const configuredAddrDelay = time.Second

// tryConfiguredAddr looks for the master at the address in sentinel.conf.
func (m *Machine) tryConfiguredAddr(w *watch) {
	addr, ok := m.configuredAddrs[w.name]
	switch {
	case !ok:
		return
	case m.sameAddr(addr, w.agreed.Addr):
		m.acceptConfiguredAddr(w)
		return
	case w.everConnected():
		m.ignoreConfiguredAddr(w, addr)
		return
	case m.now.Before(m.startedAt.Add(configuredAddrDelay)):
		w.wakeAt(m.startedAt.Add(configuredAddrDelay))
		return
	}
	n := w.node(m.canonicalAddr(w, addr))
	if n == nil {
		n = m.addNode(w, addr, RoleMaster)
		n.probe, n.fromConfig = true, true
	}
	if !n.up || n.infoAt.IsZero() || n.info.Role != RoleMaster {
		return
	}
	adopt := Adopt{Name: w.name, Old: w.agreed.Addr, Addr: n.id.Addr, ConfigEpoch: m.state.Epoch + 1, Why: "moved", Source: m.id}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case !m.isLeader() || !w.allDown():
	case w.claimBeforeSwitch() != nil: // Adopt would be rejected, and would block the failover's next proposal
	case m.peersMayReachNodes():
		w.wakeAt(m.now.Add(reachabilityInterval))
	default:
		w.relocated = m.propose(w, adopt) || w.relocated
	}
}

// keepConfiguredAddr handles former, the master named in sentinel.conf, after the replicated state has
// replaced it. If former never responded, it is not kept as a replica, and tryConfiguredAddr probes its
// address instead.
func (m *Machine) keepConfiguredAddr(w *watch, former *node) {
	addr := former.id.Addr
	if former == w.master || former.everUp || w.agreed.Replica(addr) != nil || m.wasMaster(w, addr) {
		return
	}
	m.removeNode(w, former)
	if m.configuredAddrs == nil {
		m.configuredAddrs = map[string]Addr{}
	}
	m.configuredAddrs[w.name] = addr
}

// everConnected reports whether any member of the replica set has been connected since startup.
func (w *watch) everConnected() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.probe && n.everUp })
}

// peersMayReachNodes reports whether another voter can reach data nodes or has no recent report.
func (m *Machine) peersMayReachNodes() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		return p.voter && p.up && (p.reachable > 0 || m.now.Sub(p.reachableAt) > reachabilityTTL)
	})
}

// acceptConfiguredAddr stops probing the address from sentinel.conf once the master has that address.
// If the master moved, a Reset drops the replicas' old addresses, which have changed too.
func (m *Machine) acceptConfiguredAddr(w *watch) {
	switch {
	case !w.relocated:
	case !m.isLeader() || w.master.infoAt.IsZero() || !m.propose(w, Reset{Name: w.name}):
		return // retry on the next reconcile
	}
	delete(m.configuredAddrs, w.name)
}

// ignoreConfiguredAddr stops probing addr, the master's address in sentinel.conf, because the replica
// set responds at its known addresses. If addr never belonged to the master, an operator edited the
// file, and an event explains the correct procedure.
func (m *Machine) ignoreConfiguredAddr(w *watch, addr Addr) {
	delete(m.configuredAddrs, w.name)
	n := w.node(m.canonicalAddr(w, addr))
	if n != nil && n.fromConfig && n.probe {
		m.removeNode(w, n)
		n = nil
	}
	if n == nil && !m.wasMaster(w, addr) {
		m.ignore(w, addressLine(addr))
		m.masterEvent(Warning, "-address-ignored", w, addr.Host, strconv.Itoa(addr.Port),
			"#sentinel.conf has a different address, but the replica set still responds at the known one: use SENTINEL REMOVE and MONITOR to change it")
	}
}

// Sought returns a master's address from sentinel.conf while it is unverified. A config rewrite must
// preserve it.
func (m *Machine) Sought(name string) (Addr, bool) {
	addr, ok := m.configuredAddrs[name]
	return addr, ok
}
