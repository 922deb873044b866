package failover

import "slices"

// A node without slots can leave a Redis Cluster with CLUSTER RESET HARD, and may rejoin immediately in
// any role. The sentinels detect this and remove it from its former shard.

// leftShard reports whether n no longer belongs to the shard of w.
func (m *Machine) leftShard(w *watch, n *node) bool {
	shard, info := w.agreed.Shard, &n.info
	switch {
	case shard == nil || !n.up || n.infoAt.IsZero() || n.infoSentAt.Before(w.changedAt) || info.Shard.ID == "":
		return false
	case n == w.master && shard.Slots != "":
		return false // the master lost its files; a normal failover replaces it
	case info.Role == RoleSlave:
		other := m.state.ShardAt(shard.Cluster, info.MasterAddr)
		// If n shares this shard's replication history, it has not left: its master moved to that
		// address.
		return info.MasterLinkUp && other != "" && other != w.name && !w.inLineage(datasetOf(info))
	case n == w.master:
		return info.Shard.Alone
	}
	return info.Role == RoleMaster && info.Shard.Log == "" && info.Keys == 0
}

// removeDepartedNodes removes the nodes that have left a shard.
func (m *Machine) removeDepartedNodes(w *watch) {
	if w.agreed.Shard == nil || w.claim() != nil {
		return
	}
	for _, n := range slices.Clone(w.nodes) {
		switch {
		case !m.leftShard(w, n):
		case n != w.master && w.agreed.Replica(n.id.Addr) == nil:
			m.removeNode(w, n) // known only from a stale INFO of the master
		case m.isLeader():
			m.propose(w, ClusterLeave{Name: w.name, Addr: n.id.Addr})
		}
	}
}

// onClusterLeave stops monitoring the removed node or shard.
func (m *Machine) onClusterLeave(b ClusterLeave, c Command) {
	w := m.watch(b.Name)
	switch {
	case w == nil:
	case m.state.Master(b.Name) == nil:
		m.stopWatching(w)
		m.dropLocalState(b.Name)
	default:
		m.syncWatch(b.Name, c)
		if n := w.node(b.Addr); n != nil && n != w.master {
			m.removeNode(w, n)
		}
	}
}
