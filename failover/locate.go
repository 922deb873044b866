package failover

import (
	"slices"
	"time"
)

// Nodes of a supervised cluster can return at new addresses. A master lists its replicas, but nothing lists a
// master, so while a node is down the leader asks another node for CLUSTER NODES. It monitors the members of a shard
// without a master as replicas, and an ordinary failover promotes the one with the newest data, which may be the
// former master.

// locateRetry is the interval between lookups while only replicas are down.
const locateRetry = 5 * time.Second

// ClusterMember is a line of CLUSTER NODES.
type ClusterMember struct {
	ID        string
	Master    string // the ID of the node that it replicates; empty for a master
	Addr      Addr
	Connected bool // connected to the queried node
}

// locate asks for a [ClusterView] of c if one of its nodes is down.
func (m *Machine) locate(c *Cluster) {
	a := TendCluster{Name: c.Name, Stage: ClusterLocating}
	due := false
	for _, w := range m.shardsOf(c.Name) {
		a.Greeting = handshake(w.settings())
		for _, n := range w.nodes {
			switch {
			case n.up && !n.sdown.down && n.info.Shard.Log == m.state.Cluster:
				a.Nodes = append(a.Nodes, n.id.Addr)
			case n.sdown.down && (n == w.master || !m.now.Before(w.clusterCheckDue)):
				w.clusterCheckDue, due = m.now.Add(locateRetry), true
			}
		}
	}
	if !due {
		return
	}
	if filed, ok := m.configuredAddrs[c.Name]; len(a.Nodes) == 0 {
		if a.Nodes = append(a.Nodes, c.First); ok {
			a.Nodes = append(a.Nodes, filed)
		}
	}
	m.locateCount++ // round-robin, because one node may be partitioned from the others
	a.Nodes = []Addr{a.Nodes[m.locateCount%len(a.Nodes)]}
	m.emit(a)
}

func (m *Machine) shardsOf(cluster string) []*watch {
	return slices.DeleteFunc(slices.Clone(m.watches), func(w *watch) bool {
		return w.agreed.Shard == nil || w.agreed.Shard.Cluster != cluster
	})
}

// clusterView tracks the nodes whose address has changed.
func (m *Machine) clusterView(ev ClusterView) {
	for _, w := range m.shardsOf(ev.Name) {
		id := w.nodeID(w.master)
		if id == "" || !m.isLeader() {
			continue
		}
		for _, member := range ev.Members {
			switch {
			case w.master.sdown.down && member.Connected && (member.ID == id || member.Master == id):
				m.addReplica(w, member.Addr)
			case member.ID == id && m.sameAddr(member.Addr, w.agreed.Addr):
				m.forgetVacated(w, ev.Members)
			}
		}
		m.reconcile(w)
	}
}

// movedMaster reports whether n is the shard's master, back at another address. Like a master that
// restarts in place, it keeps its role if no server has newer data.
func (w *watch) movedMaster(n *node) bool {
	return w.agreed.Shard != nil && n.info.Shard.ID != "" && n.info.Shard.ID == w.nodeID(w.master)
}

// forgetVacated removes a down replica whose address no cluster node uses anymore. It requires a
// healthy master, since a failover may have to wait for that replica.
func (m *Machine) forgetVacated(w *watch, members []ClusterMember) {
	if !m.masterLooksSane(w) || m.unconfirmed(w) || w.claim() != nil {
		return
	}
	for _, n := range w.nodes {
		listed := slices.ContainsFunc(members, func(x ClusterMember) bool { return m.sameAddr(x.Addr, n.id.Addr) })
		if n.isReplica() && n.sdown.down && !n.up && !listed && m.propose(w, ClusterLeave{Name: w.name, Addr: n.id.Addr}) {
			w.clusterCheckDue = m.now // look for more unused addresses on the next tick
		}
	}
}
