package failover

import "time"

// ClusterStage says how far the sentinels are with a Redis Cluster.
type ClusterStage int

// The stages, apart from the one in which all is well.
const (
	ClusterFound    ClusterStage = iota // a node of it is monitored
	ClusterBegun                        // its masters are asked to promise that they obey
	ClusterEnding                       // its nodes are told that votes decide again
	ClusterLocating                     // some of its nodes are down, and may have moved
)

const (
	tendPeriod = time.Second
	// foundPeriod is the pause before another try to take a cluster over that was not possible.
	foundPeriod = 10 * time.Second
)

// tendClusters has the Raft leader take over the clusters whose nodes are monitored, and free those that
// were removed.
func (m *Machine) tendClusters() {
	if !m.leads() || m.now.Before(m.tendDue) {
		return
	}
	m.tendDue = m.now.Add(tendPeriod)
	for _, w := range m.watches {
		if w.agreed.Shard == nil && !w.agreed.awaitsShard() && w.master.up && w.master.info.Shard.ID != "" && w.claim() == nil && !w.passive() {
			m.tendFound(w, m.state.Redis(w.name))
		}
	}
	for i := range m.state.Clusters {
		if c := &m.state.Clusters[i]; c.Ending() {
			a := TendCluster{Name: c.Name, Stage: ClusterEnding, Log: m.state.Cluster, Change: c.Change, Nodes: c.Nodes, Parts: c.Parts}
			if c.Settings != nil {
				a.Greeting = c.Settings.greeting()
			}
			m.do(a)
		} else {
			m.locate(c)
		}
	}
}

// tendFound goes on with the cluster to which the master of w belongs. c is nil before it has begun.
func (m *Machine) tendFound(w *watch, c *Cluster) {
	a := TendCluster{Name: w.name, Log: m.state.Cluster, Nodes: []Addr{w.agreed.Addr}, Greeting: w.settings().greeting()}
	switch {
	case c == nil && !m.now.Before(w.tendDue):
		w.tendDue = m.now.Add(foundPeriod)
		m.do(a)
	case c != nil && !c.Ending():
		a.Stage, a.Change = ClusterBegun, c.Change
		m.do(a)
	}
}
