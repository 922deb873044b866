package failover

import "github.com/vedette-ha/vedette/failover/internal/monitor"

// Member is a data server of a replica set.
type Member struct {
	Addr  string
	RunID string
	// Reachable is set if the server responds, and is not known to belong to another replica set. That
	// includes a server that rejects the sentinels' credentials.
	Reachable bool
}

// Members returns the master and then its replicas. It returns nil if the name is unknown, or if another
// sentinel cluster supervises these servers.
func (m *Machine) Members(name string) (members []Member) {
	w := m.watch(name)
	if w == nil || w.ObserveOnly() {
		return nil
	}
	add := func(n *monitor.Server) {
		fault := w.ClassifyFault(n)
		ours := n.HasLiveInfo() && w.Identify(n) != monitor.Foreign && w.MovedTo(n) == "" && (n == w.Master || w.ServesOtherSet(n) == "")
		members = append(members, Member{m.displayAddr(n.ID.Addr), n.RunID, n.Up && fault != TroubleSilent && (ours || fault == TroubleDenied)})
	}
	add(w.Master)
	for _, n := range w.Servers {
		if n.IsReplica() && !w.IsAlias(n) {
			add(n)
		}
	}
	return members
}
