package node

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
)

// Measures returns the cluster metrics in INFO format: the CLUSTER INFO fields plus some extra
// counters.
func (n *Node) Measures() []byte {
	open, failed := 0, 0
	for i := range slot.Count {
		if n.Migrating(i) != nil || n.Importing(i) != nil {
			open++
		}
	}
	for _, node := range n.Nodes() {
		if node.Flags&cluster.Failed != 0 {
			failed++
		}
	}
	return info.Append([]byte(n.Info()), "cluster_slots_open", open, "cluster_nodes_failed", failed, "cluster_links", len(n.Links()),
		"cluster_failovers", n.promotions)
}
