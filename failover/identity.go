package failover

import (
	"slices"
	"time"
)

// The server that answers at the address of a node may be another one than before: an address can be
// given to somebody else. A server that is made a replica loses its data. So that is done only to
// servers that belong to the set.

// identity says whose the server at the address of a node is.
type identity int

const (
	identityOurs     identity = iota // it gets its role back at once
	identityRaised                   // ours, and an operator made it a master by hand
	identityUnsure                   // it may be ours, and nothing proves it
	identityStranger                 // it belongs to somebody else: it is reported and left alone
)

// roleGrace is how long a node that should be a replica may be a master, if an operator may have made
// it one or it may be somebody else's server: as long as with Redis.
const roleGrace = 10 * time.Second

// foreignClaim notes a hello by which another set has its master at the address of a node.
type foreignClaim struct {
	set string
	at  time.Time
}

// identify judges the server at the address of n by its run id, its history, its master,
// its replicas, its keys, and what other sentinels say of it.
func (m *Machine) identify(w *watch, n *node) identity {
	info := &n.info
	own := n.runID == n.ownRunID && n.runID != ""
	if n == w.master || n.infoAt.IsZero() || own && info.Role != RoleMaster || m.follows(w, n) {
		return identityOurs // nearly always
	}
	if w.agreed.Shard != nil && info.Shard.Log == m.state.Cluster {
		return m.identifyInCluster(w, n)
	}
	abandoned := slices.Contains(w.agreed.Abandoned, n.id.Addr) // we may have made it a master
	former := abandoned || m.wasMaster(w, n.id.Addr)
	// That its history is unknown proves nothing if a restart changes it, or if the node was the
	// master for too short a time to tell us. Then the number of keys is compared.
	similar := !info.Dataset.Known() && (info.Forgetful || former && !n.toldHistory) && n.resembles()
	switch {
	case info.Role == RoleMaster && m.servesOtherSet(w, n) != "":
		return identityStranger
	case own && n.served && !abandoned:
		return identityRaised
	case own || w.sharesHistory(n) || info.Role != RoleMaster && m.followsOurs(w, n):
		return identityOurs
	case former && (info.Keys == 0 || similar):
		return identityOurs // a master that is back: without data it has nothing to lose
	case info.Role == RoleMaster && len(info.Replicas) > 0 && !m.anyOfOurs(w, info.Replicas):
		return identityStranger
	case info.Keys == 0, similar, info.ReplID == "", !w.knowsHistory():
		return identityUnsure
	case former:
		// A master that restarted twice before anybody asked it has a history that nobody
		// knows. It must not stay a master for ever.
		return identityUnsure
	}
	return identityStranger
}

// doubtedSince returns when n took the role it has, or when its process changed.
func (n *node) doubtedSince() time.Time { return later(n.reportedAt, n.newsAt) }

// sharesHistory reports whether n has, or had, a history that the master of w had.
func (w *watch) sharesHistory(n *node) bool {
	return w.recorded(datasetOf(&n.info)) || n.info.ReplID != "" && slices.Contains(w.replIDs, n.info.ReplID) ||
		n.info.ReplID2 != "" && slices.Contains(w.replIDs, n.info.ReplID2)
}

// knowsHistory reports whether any replication ID of the master is known.
func (w *watch) knowsHistory() bool { return len(w.replIDs) > 0 || w.agreed.Lineage != nil }

// resembles reports whether n has about as many keys as the last process there that was ours.
func (n *node) resembles() bool {
	gap := max(n.info.Keys-n.ownKeys, n.ownKeys-n.info.Keys)
	return n.ownKeys > 0 && 10*gap <= n.ownKeys
}

// followsOurs reports whether n follows a node of its set, or a former master of it.
func (m *Machine) followsOurs(w *watch, n *node) bool {
	return m.anyOfOurs(w, []Addr{n.info.MasterAddr}) || m.wasMaster(w, n.info.MasterAddr)
}

func (m *Machine) anyOfOurs(w *watch, addrs []Addr) bool {
	return slices.ContainsFunc(addrs, func(a Addr) bool {
		return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.probe && m.same(n.id.Addr, a) })
	})
}

// wasMaster reports whether the master of w once was at addr.
func (m *Machine) wasMaster(w *watch, addr Addr) bool {
	if m.same(w.agreed.First, addr) {
		return true
	}
	return slices.ContainsFunc(m.state.History, func(r Record) bool {
		return r.Name == w.name && m.same(r.Old, addr)
	})
}

// servesOtherSet returns the name of another set whose master is at the address of n, empty
// if none is known.
func (m *Machine) servesOtherSet(w *watch, n *node) string {
	if m.now.Sub(n.foreign.at) < reportExpiry*m.timers.PublishPeriod && n.foreign.set != "" {
		return n.foreign.set
	}
	for _, other := range m.watches {
		if other != w && m.same(other.agreed.Addr, n.id.Addr) {
			return other.name
		}
	}
	return ""
}

// heardOfOtherSet notes on which of our nodes a set that is none of ours has its master.
func (m *Machine) heardOfOtherSet(ev Hello) {
	for _, w := range m.watches {
		for _, n := range w.nodes {
			if m.same(n.id.Addr, ev.Master) {
				n.foreign = foreignClaim{set: ev.Name, at: m.now}
			}
		}
	}
}

// recognize remembers the run id of n if it certainly belongs to the set.
func (m *Machine) recognize(w *watch, n *node) {
	if n.probe {
		return
	}
	follows := m.follows(w, n)
	n.served = n.served || follows
	if n == w.master || follows || w.sharesHistory(n) && m.servesOtherSet(w, n) == "" {
		n.ownRunID = n.runID
	}
	if n.ownRunID == n.runID && !n.info.Loading {
		n.ownKeys = n.info.Keys
	}
}
