package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// ClusterStage is a phase of the sentinels' control over a Redis Cluster's failovers.
type ClusterStage int

// Phases in which the sentinels must act on a Redis Cluster. There is no constant for the steady state.
const (
	ClusterFound    ClusterStage = iota // a monitored server is a cluster node
	ClusterBegun                        // the masters are asked to let the sentinels run their failovers
	ClusterEnding                       // the nodes are being released to native elections
	ClusterLocating                     // some of its nodes are down, and may have moved
)

const (
	clusterCheckInterval = time.Second
	// clusterRetryInterval is the delay after a failed attempt to start supervising a Redis Cluster.
	clusterRetryInterval = 10 * time.Second
)

// reconcileClusters takes control of failovers in the Redis Clusters of monitored nodes, and hands
// control back to clusters that are no longer monitored. It runs only on the Raft leader.
func (m *Machine) reconcileClusters() {
	if !m.isLeader() || m.now().Before(m.clusterCheckDue) {
		return
	}
	m.clusterCheckDue = m.now().Add(clusterCheckInterval)
	for _, w := range m.watches {
		if w.Agreed.Shard == nil && !w.Agreed.AwaitsShard() && w.Master.Up && w.Master.Info.Shard.ID != "" && w.Claim() == nil && !w.ObserveOnly() {
			m.takeOverCluster(w, m.state.Redis(w.Name))
		}
	}
	for i := range m.state.Clusters {
		if c := &m.state.Clusters[i]; c.Ending() {
			a := TendCluster{Name: c.Name, Stage: ClusterEnding, Log: m.state.Cluster, Change: c.Change, Nodes: c.Nodes, Parts: c.Parts}
			if c.Settings != nil {
				a.Greeting = handshake(c.Settings)
			}
			m.emit(a)
		} else {
			m.locate(c)
		}
	}
}

// takeOverCluster runs the next step of bringing the master's Redis Cluster under sentinel supervision.
// c is nil before ClusterBegin.
func (m *Machine) takeOverCluster(w *watch, c *Cluster) {
	a := TendCluster{Name: w.Name, Log: m.state.Cluster, Nodes: []Addr{w.Agreed.Addr}, Greeting: handshake(w.Settings())}
	switch {
	case c == nil && !m.now().Before(w.clusterCheckDue):
		w.clusterCheckDue = m.now().Add(clusterRetryInterval)
		m.emit(a)
	case c != nil && !c.Ending():
		a.Stage, a.Change = ClusterBegun, c.Change
		m.emit(a)
	}
}

// inheritLocalConfig copies a cluster's local configuration, the scripts and pending settings, to a new
// shard. A shard added later inherits only the scripts.
func (m *Machine) inheritLocalConfig(w *watch, cause Command) {
	cluster := w.Agreed.Shard.Cluster
	_, joins := cause.Body.(state.TransferSlots)
	if a := m.pending[cluster]; a != nil && !joins && m.pending[w.Name] == nil {
		m.pending[w.Name] = &pendingSettings{Asked: a.Asked}
	}
	for _, name := range []string{w.Name, cause.Master(), cluster, ShardName(cluster, 1)} {
		if scripts, ok := m.scripts[name]; ok {
			m.scripts[w.Name] = scripts
			return
		}
	}
}

// onSlotTransfer reconciles the target and then the source of a committed slot transfer.
func (m *Machine) onSlotTransfer(b state.TransferSlots, c Command) {
	cluster := m.state.Master(b.Name).Shard.Cluster
	for _, name := range []string{m.state.ShardAt(cluster, b.To), b.Name} {
		if name == "" {
			continue
		}
		m.syncWatch(name, c)
		w := m.watch(name)
		w.shard.SlotsChanged()
		m.reconcile(w)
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
		if n := w.Server(b.Addr); n != nil && n != w.Master {
			w.RemoveServer(n)
		}
	}
}
