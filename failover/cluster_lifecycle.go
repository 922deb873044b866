package failover

import "time"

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
	if !m.isLeader() || m.now.Before(m.clusterCheckDue) {
		return
	}
	m.clusterCheckDue = m.now.Add(clusterCheckInterval)
	for _, w := range m.watches {
		if w.agreed.Shard == nil && !w.agreed.AwaitsShard() && w.master.up && w.master.info.Shard.ID != "" && w.claim() == nil && !w.observeOnly() {
			m.takeOverCluster(w, m.state.Redis(w.name))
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
	a := TendCluster{Name: w.name, Log: m.state.Cluster, Nodes: []Addr{w.agreed.Addr}, Greeting: handshake(w.settings())}
	switch {
	case c == nil && !m.now.Before(w.clusterCheckDue):
		w.clusterCheckDue = m.now.Add(clusterRetryInterval)
		m.emit(a)
	case c != nil && !c.Ending():
		a.Stage, a.Change = ClusterBegun, c.Change
		m.emit(a)
	}
}
