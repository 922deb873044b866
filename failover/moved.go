package failover

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// After a full shutdown, all servers and sentinels may return with new addresses, and only
// sentinel.conf has the master's. Until a known node responds, the sentinel therefore probes the
// configured address, through which the sentinels also rediscover each other. If that server is a
// master and no sentinel can reach any other data node, the Raft leader adopts it.

// configuredAddrDelay is how long to try the known addresses before probing the configured one.
const configuredAddrDelay = time.Second

// tryConfiguredAddr looks for the master at the address in sentinel.conf.
func (m *Machine) tryConfiguredAddr(w *watch) {
	addr, ok := m.configuredAddrs[w.Name]
	switch {
	case !ok:
		return
	case m.names.SameAddr(addr, w.Agreed.Addr):
		m.acceptConfiguredAddr(w)
		return
	case w.EverConnected():
		m.ignoreConfiguredAddr(w, addr)
		return
	case m.now().Before(m.startedAt.Add(configuredAddrDelay)):
		w.WakeAt(m.startedAt.Add(configuredAddrDelay))
		return
	}
	n := w.Server(w.CanonicalAddr(addr))
	if n == nil {
		n = w.ProbeConfigured(addr)
	}
	if !n.Up || n.InfoAt.IsZero() || n.Info.Role != RoleMaster {
		return
	}
	adopt := Adopt{Name: w.Name, Old: w.Agreed.Addr, Addr: n.ID.Addr, ConfigEpoch: m.state.Epoch + 1, Why: "moved", Source: m.id}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case !m.isLeader() || !w.AllDown():
	case w.ClaimBeforeSwitch() != nil: // Adopt would be rejected, and would block the failover's next proposal
	case m.mon.PeersMayReachNodes():
		w.WakeAt(m.now().Add(reachabilityInterval))
	default:
		w.relocated = w.Propose(adopt) || w.relocated
	}
}

// keepConfiguredAddr handles former, the master named in sentinel.conf, after the replicated state has
// replaced it. If former never responded, it is not kept as a replica, and tryConfiguredAddr probes its
// address instead.
func (m *Machine) keepConfiguredAddr(w *watch, former *monitor.Server) {
	addr := former.ID.Addr
	if former == w.Master || former.EverUp || w.Agreed.Replica(addr) != nil || w.WasMaster(addr) {
		return
	}
	w.RemoveServer(former)
	if m.configuredAddrs == nil {
		m.configuredAddrs = map[string]Addr{}
	}
	m.configuredAddrs[w.Name] = addr
}

// acceptConfiguredAddr stops probing the address from sentinel.conf once the master has that address.
// If the master moved, a Reset drops the replicas' old addresses, which have changed too.
func (m *Machine) acceptConfiguredAddr(w *watch) {
	switch {
	case !w.relocated:
	case !m.isLeader() || w.Master.InfoAt.IsZero() || !w.Propose(Reset{Name: w.Name}):
		return // retry on the next reconcile
	}
	delete(m.configuredAddrs, w.Name)
}

// ignoreConfiguredAddr stops probing addr, the master's address in sentinel.conf, because the replica
// set responds at its known addresses. If addr never belonged to the master, an operator edited the
// file, and an event explains the correct procedure.
func (m *Machine) ignoreConfiguredAddr(w *watch, addr Addr) {
	delete(m.configuredAddrs, w.Name)
	n := w.Server(w.CanonicalAddr(addr))
	if n != nil && n.FromConfig && n.Probe {
		w.RemoveServer(n)
		n = nil
	}
	if n == nil && !w.WasMaster(addr) {
		m.ignore(w, addressLine(addr))
		w.MasterEvent(Warning, "-address-ignored", addr.Host, strconv.Itoa(addr.Port),
			"#sentinel.conf has a different address, but the replica set still responds at the known one: use SENTINEL REMOVE and MONITOR to change it")
	}
}

// Sought returns a master's address from sentinel.conf while it is unverified. A config rewrite must
// preserve it.
func (m *Machine) Sought(name string) (Addr, bool) {
	addr, ok := m.configuredAddrs[name]
	return addr, ok
}

// redirect handles a configured master that is actually a replica: it probes the upstream server and
// adopts it if it is a master of no other deployment. This is safe only if no failover was ever
// attempted, because an aborted one may have promoted its target.
func (m *Machine) redirect(w *watch, n *monitor.Server) {
	everFailedOver := w.Agreed.ConfigEpoch > 0 || w.Agreed.Decided || w.Agreed.Failed > 0 || w.Claim() != nil
	if w.Agreed.Shard != nil || w.Agreed.Voting != nil || everFailedOver || w.RestartedAsReplica() || w.ObserveOnly() || monitor.HandingOver(&w.Master.Info) || w.Master.Info.Parked() {
		return
	}
	if n == w.Master && n.Info.Role == RoleSlave && !n.Info.MasterAddr.IsZero() {
		if w.Server(w.CanonicalAddr(n.Info.MasterAddr)) == nil && !w.Probing() {
			w.AddProbe(n.Info.MasterAddr, RoleMaster)
		}
		return
	}
	master := w.Master
	if n == master || n.Info.Role != RoleMaster || master.Info.Role != RoleSlave ||
		!m.names.SameAddr(master.Info.MasterAddr, n.ID.Addr) || !w.MayAdopt(n) {
		return
	}
	adopt := Adopt{Name: w.Name, Old: w.Agreed.Addr, Addr: n.ID.Addr, Why: "redirect"}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case m.isLeader():
		w.Propose(adopt)
	}
}
