package failover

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
	if w == nil || w.observeOnly() {
		return nil
	}
	add := func(n *node) {
		fault := m.classifyFault(w, n)
		ours := n.hasLiveInfo() && m.identify(w, n) != identityForeign && m.movedTo(w, n) == "" && (n == w.master || m.servesOtherSet(w, n) == "")
		members = append(members, Member{m.displayAddr(n.id.Addr), n.runID, n.up && fault != TroubleSilent && (ours || fault == TroubleDenied)})
	}
	add(w.master)
	for _, n := range w.nodes {
		if n.isReplica() && !w.isAlias(n) {
			add(n)
		}
	}
	return members
}
