package failover

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Redis does not report how it stopped, but its snapshot has a replication offset. The sentinels' hello messages
// advance the stream several times a second, so a periodic snapshot is behind the replicas by the time it is
// complete. One that ends exactly where the replicas' stream ended was saved at shutdown, or after the last write.
// An AOF has no offset, and gives no such evidence.

// restartedFromFinalSnapshot reports whether the master n is a Redis server that has loaded everything that its
// previous process replicated.
func (w *watch) restartedFromFinalSnapshot(n *monitor.Server) bool {
	l := w.Agreed.Lineage
	if l == nil || n.Info.Vedette || w.judge.NewerDataMayExist(n) {
		return false
	}
	saved, loaded := w.endInRecordedBranch(n)
	if !loaded || saved < l.Written {
		return false
	}
	witnessed := false
	for _, r := range w.Servers {
		if !r.IsReplica() || w.IsAlias(r) || !r.HasLiveInfo() {
			continue
		}
		received, known := w.endInRecordedBranch(r)
		if !known || received > saved { // a replica that needed a full sync may have been ahead
			return false
		}
		current := !r.InfoSentAt.Before(n.FirstSeenAt)
		witnessed = witnessed || (current && received == saved && w.Uninterrupted(r))
	}
	return witnessed
}

// endInRecordedBranch returns the offset up to which n has the stream of the master that the Raft log records.
func (w *watch) endInRecordedBranch(n *monitor.Server) (offset int64, ok bool) {
	l, data := w.Agreed.Lineage, w.DataOf(n).Dataset
	offset, _ = lineage.Shared(data, l.DatasetAt(math.MaxInt64))
	return offset, data.Chain.Has(l.Chain.ID())
}

// writtenData returns the dataset of n without the hello messages that a Redis server has received since it
// restarted as a master. They advance its offset, but are no writes.
func (w *watch) writtenData(n *monitor.Server) monitor.Data {
	data, stray := w.DataOf(n), w.strays.Get(n)
	unchanged := stray.data.Known() && stray.data.Chain.ID() == data.Chain.ID() && stray.changes == 0
	if !n.Info.Vedette && unchanged && len(data.Chain) > 1 {
		data.Written = min(data.Written, data.Chain[0].Start)
	}
	return data
}

// returnedWithFinalSnapshot returns the failover that replaced the Redis server n after it had exited, if n has
// loaded a snapshot that ends exactly where its successor's history begins.
func (w *watch) returnedWithFinalSnapshot(n *monitor.Server) *Attempt {
	data, valid := w.writtenData(n), w.Agreed.Lineage.DatasetAt(math.MaxInt64)
	c := w.m.divergedAt(w, data.Chain)
	if n.Info.Vedette || c == nil || c.Old != n.ID.Addr || c.OldRunID == n.RunID || c.Evidence.Trouble != TroubleRefused {
		return nil
	}
	successor := slices.IndexFunc(valid.Chain, func(b lineage.Branch) bool { return b.ID == c.ReplID })
	shared, _ := lineage.Shared(data.Dataset, valid)
	if data.Written != shared || shared != valid.Chain[successor].Start {
		return nil
	}
	return c
}
