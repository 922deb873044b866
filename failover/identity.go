package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A node's address may be reassigned to an unrelated server. Making a server a replica destroys its
// data, so sentinels first check that it belongs to the replica set.

// identity classifies whether the server at a node's address belongs to the replica set.
type identity int

const (
	identityOurs             identity = iota // a member; its role is repaired immediately
	identityManuallyPromoted                 // a member that an operator promoted
	identityUnsure                           // possibly a member
	identityForeign                          // not a member; reported, but never reconfigured
)

// roleGrace delays the demotion of a master that was promoted manually or may not belong to the replica
// set. It matches the delay in Redis.
const roleGrace = 10 * time.Second

// foreignMaster records a hello message that names a node as the master of another replica set.
type foreignMaster struct {
	set string
	at  time.Time
}

// identify classifies the server at the address of n by its run ID, lineage, master, replicas and key
// count, and by other sentinels' hello messages.
func (m *Machine) identify(w *watch, n *node) identity {
	info := &n.info
	own := n.runID == n.memberRunID && n.runID != ""
	isMaster := n == w.master || n.runID != "" && n.runID == w.master.runID
	if !isMaster && !n.infoAt.IsZero() && (m.wrongAddress(w, n) != "" || m.joinedOtherDeployment(w, n) != "") {
		return identityForeign
	}
	if n == w.master || n.infoAt.IsZero() || own && info.Role != RoleMaster || m.followsMaster(w, n) {
		return identityOurs // common case
	}
	if w.agreed.Shard != nil && info.Shard.Log == m.state.Cluster {
		return m.identifyInCluster(w, n)
	}
	// n may have been promoted by a failover that then abandoned it.
	abandoned := slices.Contains(w.agreed.Abandoned, n.id.Addr)
	former := abandoned || m.wasMaster(w, n.id.Addr)
	// An unknown replication ID proves nothing if the server changes it on restart, or was master too
	// briefly to report it. Compare key counts instead.
	similar := !info.Dataset.Known() && (info.Forgetful || former && !n.reportedReplID) && n.similarKeyCount()
	switch {
	case info.Role == RoleMaster && m.servesOtherSet(w, n) != "", m.provablyUnrelated(w, n):
		return identityForeign
	case own && n.wasReplica && !abandoned:
		return identityManuallyPromoted
	case own || w.sharesHistory(n) || info.Role != RoleMaster && m.followsOurs(w, n):
		return identityOurs
	case former && (info.Keys == 0 || similar):
		return identityOurs // a returning master; if empty, it has nothing to lose
	case info.Role == RoleMaster && len(info.Replicas) > 0 && !m.anyOfOurs(w, info.Replicas):
		return identityForeign
	case info.Keys == 0, similar, info.ReplID == "", !w.knowsHistory():
		return identityUnsure
	case former:
		// A former master that restarted twice between polls has unknown replication IDs. It must still
		// be demoted eventually.
		return identityUnsure
	}
	return identityForeign
}

// lastMember describes the last process at an address that held the replica set's history. Being at the
// master's address is not enough.
type lastMember struct {
	runID   string
	vedette bool
	data    lineage.Dataset
	keys    int64
	seenAt  time.Time
}

// uptimeMargin covers the rounding of uptime_in_seconds, and small clock adjustments.
const uptimeMargin = 3 * time.Second

// provablyUnrelated reports whether the keys of n cannot come from the Vedette server that had its address.
// Once it has replicated, such a server writes its replication ID to all files and backups. Keys that clients
// may have written after an empty restart prove nothing.
func (m *Machine) provablyUnrelated(w *watch, n *node) bool {
	info, last, l := &n.info, &n.lastMember, w.agreed.Lineage
	wasVedette := last.vedette || last.runID == "" && w.agreed.NoLossEnforced()
	if !wasVedette || l == nil || n.runID == last.runID || info.Role != RoleMaster || info.Keys == 0 || info.ReplID == "" ||
		info.NoLoss.On || w.sharesHistory(n) {
		return false
	}
	if _, related := lineage.Shared(datasetOf(info), last.data); related {
		return false
	}
	switch {
	case !info.Vedette && info.Forgetful:
		return false // Redis does not read the ID in an AOF
	case n.infoAt.Add(uptimeMargin - info.Uptime).Before(last.seenAt):
		return true // both processes ran at the same time
	case info.Vedette && len(info.Dataset.Chain) > 1:
		// Its files have a history of their own. If ours is truncated, they may be an old backup.
		return len(l.Chain) < state.MaxRecordedBranches
	case similarCount(info.Keys, last.keys),
		!w.agreed.NoLossEnforced() && info.Vedette && info.LastStop != lineage.StopUnknown: // a monitored directory
		return false // the member may have saved its RDB file before it had a replica, and so without an ID
	}
	// Its RDB file has no ID. An unknown one proves nothing: Redis forgets ours on its second restart.
	return info.Loaded > 0 && info.ReplID2 == ""
}

// identityChangedAt returns when the role or process of n last changed.
func (n *node) identityChangedAt() time.Time { return clock.Later(n.reportedAt, n.updatedAt) }

// sharesHistory reports whether n and the master have a current or former replication ID in common.
func (w *watch) sharesHistory(n *node) bool {
	return w.inLineage(datasetOf(&n.info)) || n.info.ReplID != "" && slices.Contains(w.replIDs, n.info.ReplID) ||
		n.info.ReplID2 != "" && slices.Contains(w.replIDs, n.info.ReplID2)
}

// knowsHistory reports whether any replication ID of the master is known.
func (w *watch) knowsHistory() bool { return len(w.replIDs) > 0 || w.agreed.Lineage != nil }

// similarKeyCount reports whether the key count of n is within 10% of that of the last known member at
// its address.
func (n *node) similarKeyCount() bool { return similarCount(n.info.Keys, n.memberKeys) }

func similarCount(keys, known int64) bool {
	return known > 0 && 10*max(keys-known, known-keys) <= known
}

// followsOurs reports whether n replicates from a member or former master of its replica set.
func (m *Machine) followsOurs(w *watch, n *node) bool {
	return m.anyOfOurs(w, []Addr{n.info.MasterAddr}) || m.wasMaster(w, n.info.MasterAddr)
}

func (m *Machine) anyOfOurs(w *watch, addrs []Addr) bool {
	return slices.ContainsFunc(addrs, func(a Addr) bool {
		return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.probe && m.sameAddr(n.id.Addr, a) })
	})
}

// wasMaster reports whether the master of w once was at addr.
func (m *Machine) wasMaster(w *watch, addr Addr) bool {
	if m.sameAddr(w.agreed.First, addr) {
		return true
	}
	return slices.ContainsFunc(m.state.History, func(r Record) bool {
		return r.Name == w.name && m.sameAddr(r.Old, addr)
	})
}

// servesOtherSet returns the name of another replica set whose master has the address of n, or "".
func (m *Machine) servesOtherSet(w *watch, n *node) string {
	if m.now.Sub(n.foreign.at) < reportExpiry*m.timers.PublishPeriod && n.foreign.set != "" {
		return n.foreign.set
	}
	for _, other := range m.watches {
		if other != w && m.sameAddr(other.agreed.Addr, n.id.Addr) {
			return other.name
		}
	}
	return ""
}

// recordForeignMaster marks the nodes that ev names as the master of an unmonitored replica set.
func (m *Machine) recordForeignMaster(ev Hello) {
	for _, w := range m.watches {
		for _, n := range w.nodes {
			if m.sameAddr(n.id.Addr, ev.Master) {
				n.foreign = foreignMaster{set: ev.Name, at: m.now}
			}
		}
	}
}

// recordMembership saves the run ID and key count of n if it provably belongs to the replica set.
func (m *Machine) recordMembership(w *watch, n *node) {
	if n.probe {
		return
	}
	follows := m.followsMaster(w, n)
	n.wasReplica = n.wasReplica || follows
	if n == w.master || follows || w.sharesHistory(n) && m.servesOtherSet(w, n) == "" {
		n.memberRunID = n.runID
	}
	if w.sharesHistory(n) {
		n.lastMember = lastMember{runID: n.runID, vedette: n.info.Vedette, data: datasetOf(&n.info), keys: n.info.Keys, seenAt: n.infoSentAt}
	}
	if n.memberRunID == n.runID && !n.info.Loading {
		n.memberKeys = n.info.Keys
	}
}
