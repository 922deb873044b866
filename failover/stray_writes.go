package failover

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A server that acts as master without the sentinels' decision loses its writes in its next sync. Redis does not
// report that. So every sentinel remembers what such a server had, and the Raft leader records the loss once the
// server has synced, whichever command or sentinel caused that.

// strayWrites is what one server has written as a master that the Raft log does not name.
type strayWrites struct {
	data lineage.Dataset // as last reported; unknown if there are no such writes
	// changes may include what the server replicated or loaded before firstSeen. laterChanges does not.
	changes, laterChanges int64
	firstSeen             time.Time
	syncedAt              time.Time // when the server was seen without them, or zero
}

// strayTracker follows one server from INFO to INFO.
type strayTracker struct {
	strayWrites
	runID             string
	unsaved, lastSave int64
}

// observe processes a new INFO of n.
func (t *strayTracker) observe(w *watch, n *monitor.Server) {
	l, in := w.Agreed.Lineage, &n.Info
	if l == nil || in.Loading {
		return
	}
	changes := t.countChanges(in)
	data := w.DataOf(n).Dataset
	switch id := data.Chain.ID(); {
	case !n.IsReplica(), w.IsAlias(n), w.LeftShard(n), l.Chain.Has(t.data.Chain.ID()):
		t.strayWrites = strayWrites{}
	case t.data.Known() && id == t.data.Chain.ID(): // Redis keeps its offset until it loads the snapshot
		t.data, t.changes, t.laterChanges = data, t.changes+changes, t.laterChanges+changes
	case in.Role == RoleMaster && !in.NoLoss.On && !l.Chain.Has(id): // in no-loss mode, it acknowledges nothing
		t.strayWrites = strayWrites{data: data, changes: changes, firstSeen: w.Now()}
	case t.data.Known() && t.syncedAt.IsZero() && in.MasterLinkUp && l.Chain.Has(id):
		if t.syncedAt = w.Now(); in.Discarded.Chain.ID() == t.data.Chain.ID() {
			t.data = in.Discarded
		}
	}
}

// countChanges estimates the changes since the previous INFO. It returns 0 only if there were none.
func (t *strayTracker) countChanges(in *Info) int64 {
	changes := in.UnsavedChanges - t.unsaved
	switch {
	case in.RunID != t.runID:
		changes = in.UnsavedChanges
	case in.LastSave != t.lastSave || changes < 0:
		changes = max(in.UnsavedChanges, 1)
	}
	t.runID, t.unsaved, t.lastSave = in.RunID, in.UnsavedChanges, in.LastSave
	return changes
}

// lostBytes returns how much of the stray writes of n the master lacks.
func (s *strayWrites) lostBytes(w *watch, n *monitor.Server) int64 {
	if !n.Info.Dataset.Known() && s.changes == 0 {
		return 0 // the sentinels' hello messages also advance the offset of Redis
	}
	if w.Agreed.Voting != nil && s.laterChanges == 0 {
		return 0 // no proxy has written to it, and nothing shows that a client has
	}
	if !n.Info.Dataset.Known() && s.data.Offset == 0 {
		return s.laterChanges // without a backlog, Redis counts no offset
	}
	return w.Agreed.Lineage.DatasetAt(math.MaxInt64).Lacks(s.data)
}

// recordStrayWrites reports the stray writes that n has discarded, unless the history already has them.
func (w *watch) recordStrayWrites(n *monitor.Server) {
	m, s := w.m, w.strays.Get(n).strayWrites
	if s.syncedAt.IsZero() {
		return
	}
	b := Discard{Name: w.Name, Addr: n.ID.Addr, Bytes: s.lostBytes(w, n)}
	switch {
	case b.Bytes <= 0, w.Now().Sub(s.syncedAt) > lineage.DiscardReportTime, m.state.ReportedSince(b, s.firstSeen):
	case m.quorum.PreInherit, m.state.AccountsFor(b, w.Now()): // the Raft log would not take it
		m.announceLostWrites(w, state.LostWrites{Addr: b.Addr, Bytes: b.Bytes})
	default:
		w.Propose(b)
		return
	}
	w.strays.At(n).strayWrites = strayWrites{}
}
