package monitor

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Data describes a server's dataset, according to its INFO or the Raft log.
type Data struct {
	lineage.Dataset
	Keys int64
	// Anonymous marks data without a usable replication ID, as in Redis after loading an AOF.
	Anonymous bool
	Member    bool // belongs to this replica set, even if its replication IDs do not show it
	served    bool // a master that accepted writes before the sentinels confirmed it
	parked    bool // it has served no client since it was loaded
}

// DatasetOf returns the replication history and offset that an INFO reply describes.
func DatasetOf(i *info.Server) lineage.Dataset {
	d := i.Dataset
	if !d.Known() {
		d = lineage.FromInfo(i.ReplID, i.ReplID2, max(i.MasterOffset, i.Offset), i.SecondOffset)
		if i.Written >= 0 {
			d.Written = min(i.Written, d.Offset)
		}
	}
	d.Empty = i.Keys == 0 && !i.HasData
	return d
}

// DataOf returns the dataset that n last reported.
func (rs *ReplicaSet) DataOf(n *Server) Data {
	h := Data{Dataset: DatasetOf(&n.Info), Keys: n.Info.Keys,
		Member: n.InSync || n.Info.Guard == lineage.GuardRefusing || n.Info.Parked(),
		served: n.Info.Guard == lineage.GuardUnconfirmed, parked: n.Info.Parked()}
	if l := rs.Agreed.Lineage; l != nil {
		stillReplica := n.Info.Role == info.RoleSlave && n.WasReplica
		h.Chain, h.Member = h.Chain.Graft(l.Chain), h.Member || stillReplica
		h.Anonymous = n.Info.Forgetful && !n.Info.Dataset.Known() && !h.Empty && !rs.InLineage(h.Dataset)
	}
	return h
}

// RecordedAt returns the dataset that holds the replication history in the Raft log up to offset.
func (rs *ReplicaSet) RecordedAt(offset int64) Data {
	return Data{Dataset: rs.Agreed.Lineage.DatasetAt(offset), Keys: rs.Agreed.Lineage.Keys}
}

// InLineage reports whether d shares a replication ID with the replication history in the Raft log.
func (rs *ReplicaSet) InLineage(d lineage.Dataset) bool {
	if rs.Agreed.Lineage == nil {
		return false
	}
	_, related := lineage.Shared(d, rs.Agreed.Lineage.DatasetAt(0))
	return related
}

// Newer reports whether dataset a is preferable to dataset b.
func (rs *ReplicaSet) Newer(a, b Data) bool {
	l := rs.Agreed.Lineage
	switch {
	case b.parked && b.Empty && a.Anonymous:
		return true // even if the Raft log says that the set is empty: it may not have its first writes yet
	case b.parked && b.Anonymous && !a.parked && rs.InLineage(a.Dataset) && a.Contains(l.DatasetAt(l.Settled)):
		return true // an AOF may lack its last second, and nothing is gained by waiting for it
	case a.Anonymous || b.Anonymous: // only key counts can be compared
		if rs.InLineage(a.Dataset) {
			guarded := rs.Settings().EmptyMasterGuard && b.Keys < a.Keys
			return 10*b.Keys < 9*a.Keys || guarded
		}
		return !rs.InLineage(b.Dataset) && FarMore(a.Keys, b.Keys)
	case !rs.InLineage(a.Dataset) && !rs.InLineage(b.Dataset):
		_, related := lineage.Shared(a.Dataset, b.Dataset)
		switch lineage.Compare(a.Dataset, b.Dataset) {
		case lineage.Ahead:
			return related || a.Member
		case lineage.Unrelated:
			return a.Member && FarMore(a.Keys, b.Keys)
		}
		return false
	}
	x, y := l.ClipAbandoned(a.Dataset), l.ClipAbandoned(b.Dataset)
	r := lineage.Compare(x, y)
	switch {
	case r != lineage.Diverged:
		return r == lineage.Ahead
	case a.served || b.served: // either choice loses acknowledged writes: lose fewer
		return y.Lacks(x) > x.Lacks(y)
	}
	return lineage.Compare(x.Clip(l.Chain), y.Clip(l.Chain)) == lineage.Ahead
}

// FarMore reports whether a is at least ten times b.
func FarMore(a, b int64) bool { return a > 0 && 10*b <= a }

// Uninterrupted reports whether n is a replica that has not restarted since it synced. Unlike data
// loaded from disk, its data cannot have been rolled back.
func (rs *ReplicaSet) Uninterrupted(n *Server) bool {
	if n == rs.Master {
		return false
	}
	at, _ := rs.Position(n)
	l := rs.Agreed.Lineage
	syncedSinceStart := l != nil && n.Info.Role == info.RoleSlave && n.Info.MasterLinkDown >= 0 && n.Info.ReplID == l.Chain.ID()
	return n.InSync || at.RunID == n.RunID || syncedSinceStart
}

// RestartedCleanly reports whether n has loaded the dataset that the confirmed master saved in a
// graceful shutdown. No server can have newer data.
func (rs *ReplicaSet) RestartedCleanly(n *Server) bool {
	l := rs.Agreed.Lineage
	return l != nil && n.Info.LastStop == lineage.StopClean && n.Info.LastRunID == l.RunID && rs.DataOf(n).Chain.Has(l.Chain.ID())
}

// SyncedFromMaster reports whether n got its data from the current master process. If n appears ahead,
// its INFO is merely more recent.
func (rs *ReplicaSet) SyncedFromMaster(n *Server) bool {
	data, master := DatasetOf(&n.Info), &rs.Master.Info
	tookNewHistory := rs.FollowsMaster(n) && n.Info.MasterLinkUp && !rs.InLineage(data)
	return master.Role == info.RoleMaster && (data.Chain.Has(master.ReplID) || tookNewHistory)
}

// IsUpToDateReplica reports whether n replicated without a restart up to the master's last recorded
// offset.
func (rs *ReplicaSet) IsUpToDateReplica(n *Server) bool {
	l := rs.Agreed.Lineage
	return l != nil && rs.HasCurrentInfo(n) && rs.Uninterrupted(n) && rs.DataOf(n).Contains(l.DatasetAt(l.Written))
}

// Position returns the offsets that the Raft log records for n.
func (rs *ReplicaSet) Position(n *Server) (at state.Position, known bool) {
	l := rs.Agreed.Lineage
	switch {
	case l == nil:
		return at, false
	case n == rs.Master:
		return state.Position{Addr: n.ID.Addr, RunID: l.RunID, Acked: l.Written, Sent: l.Written}, true
	}
	return l.Replica(n.ID.Addr)
}

// LineageOf returns the replication history to record with n as master in epoch, or nil if n reports no
// replication ID. The other servers' offsets are capped where n forks from the recorded history.
func (rs *ReplicaSet) LineageOf(n *Server, epoch uint64) *state.Lineage {
	d := rs.DataOf(n).Dataset
	if !d.Known() {
		return nil
	}
	next := &state.Lineage{Chain: slices.Clone(d.Chain.Newest(state.MaxRecordedBranches)), RunID: n.Info.RunID, Node: n.Info.Shard.ID,
		Positions: state.Positions{Written: d.Written, Keys: n.Info.Keys, Empty: d.Empty}}
	next.Chain[0].Epoch = epoch
	old := rs.Agreed.Lineage
	if old == nil {
		return next
	}
	shared, related := lineage.Shared(d, old.DatasetAt(d.Written))
	if !related {
		return next
	}
	next.Settled = min(old.Settled, shared)
	for _, other := range rs.Servers {
		if at, known := rs.Position(other); known && other != n {
			if at.Acked = min(at.Acked, shared); at.Sent >= min(old.Written, shared) {
				at.Sent = d.Written // other was up to date, so it may have all of n's writes
			}
			next.Replicas = append(next.Replicas, at)
		}
	}
	return next
}
