package monitor

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A server may be known by two addresses, for example by host name and by IP address, or because it has
// two interfaces. Such duplicates are detected by run ID. The server is counted once, at the first
// known address that responds.

// IsAlias reports whether n is a duplicate address of another node. Aliases are hidden and never
// reconfigured; otherwise the master could be told to replicate from itself.
func (rs *ReplicaSet) IsAlias(n *Server) bool {
	if n == rs.Master || n.RunID == "" {
		return false
	}
	duplicatesReplica := rs.mayHaveAliases && rs.canonicalNode(n.RunID) != n
	return n.RunID == rs.Master.RunID || duplicatesReplica
}

// canonicalNode returns the first responsive node with the run ID, or else the first node with it.
func (rs *ReplicaSet) canonicalNode(runID string) (first *Server) { // nil if there is none
	for _, n := range rs.Servers {
		switch {
		case n.Probe || n.RunID != runID:
		case n.Up && !n.SDown.Down:
			return n
		case first == nil:
			first = n
		}
	}
	return first
}

// setRunID records the run ID of n and checks for aliases.
func (w *Watch) setRunID(n *Server, runID string) {
	n.RunID = runID
	if runID != "" && slices.ContainsFunc(w.Servers, func(o *Server) bool { return o != n && o.RunID == runID }) {
		w.mayHaveAliases = true
	}
}

// Without replica-announce-ip, a master lists a replica at the source address of its connection. Behind a
// service mesh or NAT, that address leads to another server, or to a different one on each host. Such an
// address is reported, but never promoted, reconfigured or given to clients.

// WrongAddress returns why the address of n is not that of the replica that the master lists there, as a
// diagnosis code. It returns "" if there is no such evidence.
func (rs *ReplicaSet) WrongAddress(n *Server) string {
	switch {
	case n == rs.Master || rs.Agreed.Shard != nil: // cluster nodes are identified by node ID
		return ""
	case rs.mon.names.isLoopback(n.ID.Addr) && !rs.onSingleHost(n):
		return topology.AddressLoopback
	case n.RunID != "" && n.RunID == n.unlistedRunID && (n.RunID != n.MemberRunID || rs.IsAlias(n)):
		return topology.AddressOtherServer
	}
	return ""
}

// onSingleHost reports whether the loopback address of n means the same server to all sentinels. It does
// if the master was configured or has served at such an address. Otherwise, no sentinel may be on another
// host, and this sentinel or the replica itself must connect to the master over loopback.
func (rs *ReplicaSet) onSingleHost(n *Server) bool {
	names := rs.mon.names
	if names.isLoopback(rs.Agreed.Addr) || names.isLoopback(rs.Agreed.First) || rs.WasMaster(n.ID.Addr) {
		return true
	}
	if rs.hasPeerOnOtherHost() {
		return false
	}
	if names.isLoopbackHere(rs.Agreed.Addr) {
		return true
	}
	return names.isLoopbackHere(n.Info.MasterAddr) && n.Info.MasterAddr.Port == rs.Agreed.Addr.Port && rs.SharesHistory(n)
}

// hasPeerOnOtherHost reports whether some peer may be neither on this host nor on the master's.
func (rs *ReplicaSet) hasPeerOnOtherHost() bool {
	names := rs.mon.names
	return slices.ContainsFunc(rs.PeerViews, func(s *PeerView) bool {
		return !names.isLoopbackHere(s.Peer.Addr) && !names.sameHost(s.Peer.Addr, rs.Agreed.Addr)
	})
}

// checkListed compares the servers that respond at the replicas' addresses with the master's current list
// of its replicas.
func (w *Watch) checkListed(listed []info.Addr) {
	for _, n := range w.Servers {
		n.Listed = slices.ContainsFunc(listed, func(a info.Addr) bool { return w.SameAddr(a, n.ID.Addr) })
	}
	for _, n := range w.Servers {
		if n.Listed && w.cannotBeListed(n) {
			n.unlistedRunID = n.RunID
		}
	}
}

// cannotBeListed reports whether the server that responds at the address of n is not a replica that the
// master could list there: it is the master itself, or it has never been a member.
func (rs *ReplicaSet) cannotBeListed(n *Server) bool {
	if !n.IsReplica() || !n.Up || n.InfoAt.IsZero() || n.RunID == "" {
		return false
	}
	if n.RunID == rs.Master.RunID {
		return true
	}
	if n.MemberRunID != "" || rs.WasMaster(n.ID.Addr) {
		return false
	}
	replicatesElsewhere := n.Info.MasterLinkUp && !rs.followsOurs(n)
	return n.Info.Role != info.RoleSlave || replicatesElsewhere
}

// IsAdvertised reports whether clients are told about n as a replica.
func (rs *ReplicaSet) IsAdvertised(n *Server) bool {
	return n.IsReplica() && !rs.IsAlias(n) && rs.WrongAddress(n) == ""
}
