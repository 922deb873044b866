package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// The servers may be acting on decisions that this Raft log lacks, because an earlier sentinel cluster
// made them or a disk rollback lost them. The Raft leader then recovers the state from the servers,
// provided that it is consistent with the leader's own record. It skips ahead in the no-loss terms or
// shard epochs, so that the servers reject commands based on the previous Raft log.

// reclaim recovers from the data servers any no-loss or shard state that the Raft log lacks, and
// proposes it. It reports whether a proposal is pending, in which case all other work must wait.
func (m *Machine) reclaim(w *watch) bool {
	if !m.isLeader() || m.state != m.log || m.quorum.PreInherit {
		return false
	}
	b := m.reclaimShards(w)
	if b == nil {
		b = w.noLoss.Reclaim(m.id + m.boot)
	}
	if b != nil {
		w.Propose(b)
	}
	return b != nil
}

// shardEpochGap is the minimum number of epochs skipped when shards are recovered from an earlier
// sentinel cluster. The gap makes the nodes reject that cluster's commands as stale.
const shardEpochGap = 1000

// reclaimShards returns a command that resumes supervising the shards inherited from an earlier
// sentinel cluster, or nil if none is needed or a shard has changed since. It covers all shards
// together, because they share one sentinel cluster ID.
func (m *Machine) reclaimShards(w *watch) Body {
	if !w.Agreed.AwaitsShard() || m.watches[slices.IndexFunc(m.watches, func(v *watch) bool { return v.Agreed.AwaitsShard() })] != w {
		return nil
	}
	b := ReclaimShards{Name: w.Name, Log: w.Agreed.Former.Log, Gap: shardEpochGap + state.Spread(m.id+m.boot)}
	if m.state.Supervises() && m.state.Cluster != b.Log {
		return nil
	}
	confirmed := true
	for _, v := range m.watches {
		if v.Agreed.AwaitsShard() {
			confirmed = v.shard.ConfirmsShard(b.Log) && confirmed
			b.Shards = append(b.Shards, *v.Agreed.Former)
		}
	}
	if !confirmed {
		return nil
	}
	return b
}
