package failover

import (
	"slices"
	"time"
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
	case info.Role == RoleMaster && m.servesOtherSet(w, n) != "":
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

// identityChangedAt returns when the role or process of n last changed.
func (n *node) identityChangedAt() time.Time { return later(n.reportedAt, n.updatedAt) }

// sharesHistory reports whether n and the master have a current or former replication ID in common.
func (w *watch) sharesHistory(n *node) bool {
	return w.inLineage(datasetOf(&n.info)) || n.info.ReplID != "" && slices.Contains(w.replIDs, n.info.ReplID) ||
		n.info.ReplID2 != "" && slices.Contains(w.replIDs, n.info.ReplID2)
}

// knowsHistory reports whether any replication ID of the master is known.
func (w *watch) knowsHistory() bool { return len(w.replIDs) > 0 || w.agreed.Lineage != nil }

// similarKeyCount reports whether the key count of n is within 10% of that of the last known member at
// its address.
func (n *node) similarKeyCount() bool {
	gap := max(n.info.Keys-n.memberKeys, n.memberKeys-n.info.Keys)
	return n.memberKeys > 0 && 10*gap <= n.memberKeys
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
	if n.memberRunID == n.runID && !n.info.Loading {
		n.memberKeys = n.info.Keys
	}
}
