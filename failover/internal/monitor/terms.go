package monitor

import (
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// This file compares the no-loss terms and shard epochs that servers report with those in the Raft log.

// ForeignSupervised reports whether no-loss mode was enabled on n by another sentinel cluster, or by
// this one before it lost its Raft stores. Such a server rejects our role changes until an operator
// sets no-loss here.
func (rs *ReplicaSet) ForeignSupervised(n *Server) bool {
	switch noLoss := &n.Info.NoLoss; {
	case !noLoss.On:
		return false
	case rs.Agreed.NoLossActive():
		return generation.Of(noLoss.Term) > generation.Of(rs.Agreed.Term())
	case rs.Settings().NoLoss:
		return false // n will accept the range of terms that we are about to start
	default:
		return rs.Agreed.Safety == nil || noLoss.Term > rs.Agreed.Term()
	}
}

// HighestKnownTerm returns the highest no-loss term that n has seen. A fenced replica, which refuses to
// replicate, reports that term minus one in INFO.
func (n *Server) HighestKnownTerm() uint64 {
	if noLoss := &n.Info.NoLoss; noLoss.Fenced && n.Info.Role == info.RoleSlave {
		return noLoss.Term + 1
	}
	return n.Info.NoLoss.Term
}

// AheadOfLog reports whether n has a no-loss term or in-sync set that this sentinel cluster issued and
// then lost from its Raft log, as in a disk rollback.
func (rs *ReplicaSet) AheadOfLog(n *Server) bool {
	s, noLoss := rs.Agreed.Safety, &n.Info.NoLoss
	if !rs.Agreed.NoLossEnforced() || !noLoss.On || generation.Of(noLoss.Term) != generation.Of(s.Term) {
		return false
	}
	laterTerm := noLoss.Term > s.Term && (noLoss.Leads || n.Info.Role == info.RoleSlave)
	laterSet := noLoss.Term == s.Term && noLoss.Leads && noLoss.Version > s.Version
	return (laterTerm || laterSet) && !rs.OfOtherShard(n)
}

// OfOtherShard reports whether n has another shard's data. Its no-loss term is then meaningless here,
// although all shards draw their terms from the same range.
func (rs *ReplicaSet) OfOtherShard(n *Server) bool {
	d := DatasetOf(&n.Info)
	return rs.Agreed.Shard != nil && rs.Agreed.Lineage != nil && d.Written > 0 && !rs.InLineage(d)
}

// ForeignEpoch reports whether n has a newer shard epoch that this Raft log did not assign. Our slot
// map may then be stale, and a promotion would delete keys.
func (rs *ReplicaSet) ForeignEpoch(n *Server) bool {
	shard, epoch := rs.Agreed.Shard, n.Info.Shard.Epoch
	if shard == nil || epoch/state.EpochsPerAssignment <= shard.Epoch/state.EpochsPerAssignment {
		return false
	}
	c, count := rs.Replicated().Redis(shard.Cluster), epoch%state.EpochsPerChange/state.EpochsPerAssignment
	return c != nil && (count > c.Given || count <= c.Skipped)
}

// NodeID returns the ID of the cluster node that is expected at the address of n. The Raft log records the master's.
func (rs *ReplicaSet) NodeID(n *Server) string {
	if l := rs.Agreed.Lineage; n == rs.Master && l != nil && l.Node != "" {
		return l.Node
	}
	return n.Info.Shard.ID
}

// Displaced reports whether another node of the cluster responds at the master's address. The master counts as down.
func (rs *ReplicaSet) Displaced() bool {
	status := &rs.Master.Info.Shard
	return rs.Agreed.Shard != nil && status.Log == rs.Replicated().Cluster && status.ID != rs.NodeID(rs.Master)
}

// MovedMaster reports whether n is the shard's master, back at another address. Like a master that
// restarts in place, it keeps its role if no server has newer data.
func (rs *ReplicaSet) MovedMaster(n *Server) bool {
	return rs.Agreed.Shard != nil && n.Info.Shard.ID != "" && n.Info.Shard.ID == rs.NodeID(rs.Master)
}

// IdentifyInCluster decides whether n, a Redis Cluster node whose failovers these sentinels run,
// belongs to the shard of the set. Its epoch or replication history may show that it belongs to another
// shard.
func (rs *ReplicaSet) IdentifyInCluster(n *Server) Identity {
	data := DatasetOf(&n.Info)
	for _, other := range rs.mon.watches {
		s := other.Agreed.Shard
		if other.ReplicaSet == rs || s == nil || s.Cluster != rs.Agreed.Shard.Cluster {
			continue
		}
		hasItsHistory := other.InLineage(data) && !rs.InLineage(data)
		if s.Epoch == n.Info.Shard.Epoch || hasItsHistory {
			return Foreign
		}
	}
	return Member
}

// LeftShard reports whether n no longer belongs to the shard of the set.
func (rs *ReplicaSet) LeftShard(n *Server) bool {
	shard, in := rs.Agreed.Shard, &n.Info
	switch {
	case shard == nil || !n.Up || n.InfoAt.IsZero() || n.InfoSentAt.Before(rs.MasterChangedAt) || in.Shard.ID == "":
		return false
	case n == rs.Master && shard.Slots != "":
		return false // the master lost its files; a normal failover replaces it
	case in.Role == info.RoleSlave:
		other := rs.Replicated().ShardAt(shard.Cluster, in.MasterAddr)
		// If n shares this shard's replication history, it has not left: its master moved to that
		// address.
		return in.MasterLinkUp && other != "" && other != rs.Name && !rs.InLineage(DatasetOf(in))
	case n == rs.Master:
		return in.Shard.Alone
	}
	return in.Role == info.RoleMaster && in.Shard.Log == "" && in.Keys == 0
}
