package failover

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// This file determines which server has the newest data. One rule covers both promoting a replica and
// confirming a restarted master: the candidate waits while another server has, or may have, newer data.

// nodeData describes a server's dataset, according to its INFO or the Raft log.
type nodeData struct {
	lineage.Dataset
	keys int64
	// anonymous marks data without a usable replication ID, as in Redis after loading an AOF.
	anonymous bool
	member    bool // belongs to this replica set, even if its replication IDs do not show it
	served    bool // a master that accepted writes before the sentinels confirmed it
}

// datasetOf returns the replication history and offset that an INFO reply describes.
func datasetOf(i *Info) lineage.Dataset {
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

func (w *watch) dataOf(n *node) nodeData {
	h := nodeData{Dataset: datasetOf(&n.info), keys: n.info.Keys,
		member: n.inSync || n.info.Guard == lineage.GuardRefusing, served: n.info.Guard == lineage.GuardUnconfirmed}
	if l := w.agreed.Lineage; l != nil {
		h.Chain, h.member = h.Chain.Graft(l.Chain), h.member || n.info.Role == RoleSlave && n.wasReplica
		h.anonymous = n.info.Forgetful && !n.info.Dataset.Known() && !h.Empty && !w.inLineage(h.Dataset)
	}
	return h
}

// recordedAt returns the dataset that holds the replication history in the Raft log up to offset.
func (w *watch) recordedAt(offset int64) nodeData {
	return nodeData{Dataset: w.agreed.Lineage.DatasetAt(offset), keys: w.agreed.Lineage.Keys}
}

// inLineage reports whether d shares a replication ID with the replication history in the Raft log.
func (w *watch) inLineage(d lineage.Dataset) bool {
	if w.agreed.Lineage == nil {
		return false
	}
	_, related := lineage.Shared(d, w.agreed.Lineage.DatasetAt(0))
	return related
}

// newer reports whether dataset a is preferable to dataset b.
func (w *watch) newer(a, b nodeData) bool {
	l := w.agreed.Lineage
	switch {
	case a.anonymous || b.anonymous: // only key counts can be compared
		if w.inLineage(a.Dataset) {
			return 10*b.keys < 9*a.keys || w.settings().EmptyMasterGuard && b.keys < a.keys
		}
		return !w.inLineage(b.Dataset) && farMore(a.keys, b.keys)
	case !w.inLineage(a.Dataset) && !w.inLineage(b.Dataset):
		_, related := lineage.Shared(a.Dataset, b.Dataset)
		r := lineage.Compare(a.Dataset, b.Dataset)
		return r == lineage.Ahead && (related || a.member) || r == lineage.Unrelated && a.member && farMore(a.keys, b.keys)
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

// farMore reports whether a is at least ten times b.
func farMore(a, b int64) bool { return a > 0 && 10*b <= a }

// newestFirst orders two candidates by their data. While the master is up they all catch up with it, and
// in no-loss mode all candidates have every acknowledged write.
func (m *Machine) newestFirst(w *watch, a, b *node) int {
	before := func(a, b *node) bool {
		if back := m.supersedes(w, a); back != m.supersedes(w, b) {
			return back
		}
		return w.newer(w.dataOf(a), w.dataOf(b))
	}
	switch {
	case !w.master.sdown.down || m.inSyncMember(w, a) && m.inSyncMember(w, b):
	case before(a, b):
		return -1
	case before(b, a):
		return 1
	}
	return 0
}

// offsetsFinalSince returns when the master was last found down or restarted. Offsets reported earlier
// may be stale.
func (w *watch) offsetsFinalSince() time.Time {
	if n := w.master; n.sdown.down && !n.hasLiveInfo() {
		return n.sdown.since
	}
	return w.master.firstSeenAt
}

// hasCurrentInfo reports whether n is reachable and its INFO describes its current dataset.
func (m *Machine) hasCurrentInfo(w *watch, n *node) bool {
	if !n.hasLiveInfo() || n.info.Loading || n.lastClass == ReplyLoading || !m.repliedRecently(w, n) {
		return false
	}
	if n == w.master {
		return m.unconfirmed(w) || !n.sdown.down || n.info.Role == RoleSlave
	}
	return !n.infoSentAt.Before(w.offsetsFinalSince())
}

// uninterrupted reports whether n is a replica that has not restarted since it synced. Unlike data
// loaded from disk, its data cannot have been rolled back.
func (w *watch) uninterrupted(n *node) bool {
	if n == w.master {
		return false
	}
	at, _ := w.position(n)
	l := w.agreed.Lineage
	return n.inSync || at.RunID == n.runID ||
		l != nil && n.info.Role == RoleSlave && n.info.MasterLinkDown >= 0 && n.info.ReplID == l.Chain.ID()
}

// restartedCleanly reports whether n has loaded the dataset that the confirmed master saved in a
// graceful shutdown. No server can have newer data.
func (w *watch) restartedCleanly(n *node) bool {
	l := w.agreed.Lineage
	return l != nil && n.info.LastStop == lineage.StopClean && n.info.LastRunID == l.RunID && w.dataOf(n).Chain.Has(l.Chain.ID())
}

// rival is a server that has, or may have, newer data than a candidate for master.
type rival struct {
	*node
	known bool      // newer data is proven, not merely possible
	until time.Time // how long the candidate waits; zero means indefinitely
}

// absentGrace is how long a restarted candidate for master waits for an unreachable server that is not
// known to have newer data. That server may still have some, because the Raft log lacks the last second
// of offsets. After a full shutdown, servers return one by one.
const absentGrace = 10 * time.Second

// rivals returns the servers that may have newer data than n, highest recorded offset first.
func (m *Machine) rivals(w *watch, n *node) (rivals []rival) {
	if w.agreed.NoLossEnforced() && !w.settings().PreferAvailability || m.inSyncMember(w, n) {
		return m.inSyncRivals(w, n)
	}
	for _, other := range w.nodes {
		if other == n || other.probe || w.isAlias(other) {
			continue
		}
		if r, ok := m.checkRival(w, n, other); ok {
			rivals = append(rivals, r)
		}
	}
	slices.SortStableFunc(rivals, func(a, b rival) int {
		x, _ := w.position(a.node)
		y, _ := w.position(b.node)
		return cmp.Compare(y.Acked, x.Acked)
	})
	return rivals
}

// checkRival reports whether other may have newer data than n.
func (m *Machine) checkRival(w *watch, n, other *node) (r rival, ok bool) {
	l, data := w.agreed.Lineage, w.dataOf(n)
	if l != nil && w.uninterrupted(n) && data.Contains(l.DatasetAt(l.Settled)) {
		return r, false // replication lag does not delay a failover; bestReplica picks the newest
	}
	since, timeout := n.firstSeenAt, w.settings().FailoverTimeout
	if w.master.sdown.down {
		since = clock.Later(since, w.master.sdown.since)
	}
	r = rival{node: other, known: true}
	if m.hasCurrentInfo(w, other) {
		// Limit the wait, unless n is the master and the server with newer data can be promoted
		// instead.
		if n != w.master || !w.mayPromote(other) {
			r.until = clock.Later(since, other.firstSeenAt).Add(timeout)
		}
		return r, w.newer(w.dataOf(other), data) && !(n == w.master && m.syncedFromMaster(w, other)) && m.identify(w, other) != identityForeign
	}
	at, known := w.position(other)
	switch {
	case !known || !data.Known() || w.restartedCleanly(n):
		return r, false
	case w.newer(w.recordedAt(at.Sent), data):
		if !other.hasLiveInfo() || !other.info.Loading || !m.repliedRecently(w, other) { // no timeout for a server that is loading
			r.until = since.Add(timeout)
		}
		return r, true
	}
	r.known, r.until = false, n.firstSeenAt.Add(min(absentGrace, timeout))
	// If n lacks writes that the Raft log records, the server that has them may return at any address.
	missing := w.newer(w.recordedAt(l.Written), data)
	return r, (missing || at.Sent >= l.Written) && !slices.ContainsFunc(w.nodes, func(x *node) bool { return m.isUpToDateReplica(w, x) })
}

// syncedFromMaster reports whether n got its data from the current master process. If n appears ahead,
// its INFO is merely more recent.
func (m *Machine) syncedFromMaster(w *watch, n *node) bool {
	data, master := datasetOf(&n.info), &w.master.info
	return master.Role == RoleMaster && (data.Chain.Has(master.ReplID) || m.followsMaster(w, n) && n.info.MasterLinkUp && !w.inLineage(data))
}

// isUpToDateReplica reports whether n replicated without a restart up to the master's last recorded
// offset.
func (m *Machine) isUpToDateReplica(w *watch, n *node) bool {
	l := w.agreed.Lineage
	return l != nil && m.hasCurrentInfo(w, n) && w.uninterrupted(n) && w.dataOf(n).Contains(l.DatasetAt(l.Written))
}

// awaitedRivals returns the servers with possibly newer data that n must still wait for. While
// failovers are paused for maintenance, the master waits indefinitely for those known to be newer.
func (m *Machine) awaitedRivals(w *watch, n *node) []rival {
	if !w.master.sdown.down && !m.unconfirmed(w) && !m.inSyncMember(w, n) || m.supersedes(w, n) {
		return nil
	}
	if n != w.master && w.presumedServing() && !w.agreed.NoLossEnforced() {
		return nil
	}
	var awaited []rival
	for _, r := range m.rivals(w, n) {
		switch {
		case r.until.IsZero(), r.known && w.paused && n == w.master:
			r.until = time.Time{}
		case m.now.Before(r.until):
			w.wakeAt(r.until)
		default:
			continue
		}
		awaited = append(awaited, r)
	}
	return awaited
}

// newerDataMayExist reports whether any server, even one no longer monitored, may have newer data than
// n.
func (m *Machine) newerDataMayExist(w *watch, n *node) bool {
	l := w.agreed.Lineage
	return len(m.rivals(w, n)) > 0 || l != nil && !m.inSyncMember(w, n) && w.newer(w.recordedAt(l.Settled), w.dataOf(n))
}

// supersedes reports whether the returning server n should replace a master chosen as a last resort: n
// has a strict superset of its writes, or the master started empty and still has few keys.
func (m *Machine) supersedes(w *watch, n *node) bool {
	if !m.isFailbackCandidate(w, n) || w.master.infoSentAt.Before(n.changed) {
		return false
	}
	data, master := w.dataOf(n), w.dataOf(w.master)
	r := lineage.Compare(data.Dataset, master.Dataset)
	if l := w.agreed.Lineage; r == lineage.Unrelated && l != nil && l.Presumed && !data.member {
		return false // a new replica with data from elsewhere
	}
	return r == lineage.Ahead || r == lineage.Unrelated && farMore(data.keys, master.keys)
}

// isFailbackCandidate reports whether n must be compared with the master before its data is
// overwritten, because the master was chosen although newer data might exist.
func (m *Machine) isFailbackCandidate(w *watch, n *node) bool {
	return w.lastResort && !w.agreed.NoLossEnforced() && n.isReplica() && n.hasLiveInfo() && !n.info.Loading && !n.info.MasterLinkUp &&
		w.mayPromote(n) && !m.unconfirmed(w) && !w.dataOf(n).Chain.Has(w.master.info.ReplID) &&
		m.identify(w, n) != identityForeign
}

// shouldFailBack reports whether a returning server has better data than a master that was chosen
// although newer data might exist.
func (m *Machine) shouldFailBack(w *watch) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return m.supersedes(w, n) })
}
