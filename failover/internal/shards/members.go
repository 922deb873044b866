package shards

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// A node without slots can leave a Redis Cluster with CLUSTER RESET HARD, and may rejoin immediately in
// any role. The sentinels detect this and remove it from its former shard.

// RemoveDepartedNodes removes the nodes that have left a shard.
func (sv *Supervisor) RemoveDepartedNodes() {
	if sv.Agreed.Shard == nil || sv.Claim() != nil {
		return
	}
	for _, n := range slices.Clone(sv.Servers) {
		switch {
		case !sv.LeftShard(n):
		case n != sv.Master && sv.Agreed.Replica(n.ID.Addr) == nil:
			sv.host.RemoveServer(n) // known only from a stale INFO of the master
		case sv.Raft().IsLeader:
			sv.host.Propose(state.ClusterLeave{Name: sv.Name, Addr: n.ID.Addr})
		}
	}
}

// ForgetVacated removes a down replica whose address no cluster node uses anymore, and reports whether it
// proposed that. It requires a healthy master, since a failover may have to wait for that replica.
func (sv *Supervisor) ForgetVacated(inUse func(info.Addr) bool) (proposed bool) {
	if !sv.MasterLooksSane() || sv.Unconfirmed() || sv.Claim() != nil {
		return false
	}
	for _, n := range sv.Servers {
		vacated := n.IsReplica() && n.SDown.Down && !n.Up && !inUse(n.ID.Addr)
		if vacated && sv.host.Propose(state.ClusterLeave{Name: sv.Name, Addr: n.ID.Addr}) {
			proposed = true
		}
	}
	return proposed
}
