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
		a.Greeting = handshake(w.Settings())
		for _, n := range w.Servers {
			switch {
			case n.Up && !n.SDown.Down && n.Info.Shard.Log == m.state.Cluster:
				a.Nodes = append(a.Nodes, n.ID.Addr)
			case n.SDown.Down && (n == w.Master || !m.now().Before(w.clusterCheckDue)):
				w.clusterCheckDue, due = m.now().Add(locateRetry), true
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
		return w.Agreed.Shard == nil || w.Agreed.Shard.Cluster != cluster
	})
}

// clusterView tracks the nodes whose address has changed.
func (m *Machine) clusterView(ev ClusterView) {
	inUse := func(a Addr) bool {
		return slices.ContainsFunc(ev.Members, func(x ClusterMember) bool { return m.names.SameAddr(x.Addr, a) })
	}
	for _, w := range m.shardsOf(ev.Name) {
		id := w.NodeID(w.Master)
		if id == "" || !m.isLeader() {
			continue
		}
		for _, member := range ev.Members {
			switch {
			case w.Master.SDown.Down && member.Connected && (member.ID == id || member.Master == id):
				w.AddReplica(member.Addr)
			case member.ID == id && m.names.SameAddr(member.Addr, w.Agreed.Addr):
				if w.shard.ForgetVacated(inUse) {
					w.clusterCheckDue = m.now() // look for more unused addresses on the next tick
				}
			}
		}
		m.reconcile(w)
	}
}
