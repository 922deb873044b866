package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Without replica-announce-ip, a master lists a replica at the source address of its connection. Behind a
// service mesh or NAT, that address leads to another server, or to a different one on each host. Such an
// address is reported, but never promoted, reconfigured or given to clients.

// wrongAddress returns why the address of n is not that of the replica that the master lists there, as a
// diagnosis code. It returns "" if there is no such evidence.
func (m *Machine) wrongAddress(w *watch, n *node) string {
	switch {
	case n == w.master || w.agreed.Shard != nil: // cluster nodes are identified by node ID
		return ""
	case m.isLoopback(n.id.Addr) && !m.onSingleHost(w, n):
		return diagnosis.AddressLoopback
	case n.runID != "" && n.runID == n.unlistedRunID && (n.runID != n.memberRunID || w.isAlias(n)):
		return diagnosis.AddressOtherServer
	}
	return ""
}

func (m *Machine) isLoopback(a Addr) bool { return diagnosis.IsLoopback(m.ip(a.Host)) }

// onSingleHost reports whether the loopback address of n means the same server to all sentinels. It does
// if the master was configured or has served at such an address. Otherwise, the replica must itself
// connect over loopback, and no sentinel may be on another host.
func (m *Machine) onSingleHost(w *watch, n *node) bool {
	if m.isLoopback(w.agreed.Addr) || m.isLoopback(w.agreed.First) || m.wasMaster(w, n.id.Addr) {
		return true
	}
	return m.isLoopback(n.info.MasterAddr) && n.info.MasterAddr.Port == w.agreed.Addr.Port && w.sharesHistory(n) &&
		!slices.ContainsFunc(w.peerViews, func(s *peerView) bool {
			return !m.isLoopback(s.peer.addr) && m.ip(s.peer.addr.Host) != m.ip(w.agreed.Addr.Host)
		})
}

// checkListed compares the servers that respond at the replicas' addresses with the master's current list
// of its replicas.
func (m *Machine) checkListed(w *watch, listed []Addr) {
	for _, n := range w.nodes {
		n.listed = slices.ContainsFunc(listed, func(a Addr) bool { return m.sameAddr(a, n.id.Addr) })
	}
	for _, n := range w.nodes {
		if n.listed && m.cannotBeListed(w, n) {
			n.unlistedRunID = n.runID
		}
	}
}

// cannotBeListed reports whether the server that responds at the address of n is not a replica that the
// master could list there: it is the master itself, or it has never been a member.
func (m *Machine) cannotBeListed(w *watch, n *node) bool {
	if !n.isReplica() || !n.up || n.infoAt.IsZero() || n.runID == "" {
		return false
	}
	return n.runID == w.master.runID || n.memberRunID == "" && !m.wasMaster(w, n.id.Addr) &&
		(n.info.Role != RoleSlave || n.info.MasterLinkUp && !m.followsOurs(w, n))
}

// isAdvertised reports whether clients are told about n as a replica.
func (m *Machine) isAdvertised(w *watch, n *node) bool {
	return n.isReplica() && !w.isAlias(n) && m.wrongAddress(w, n) == ""
}
