package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// A node's address may be reassigned to an unrelated server. Making a server a replica destroys its
// data, so sentinels first check that it belongs to the replica set.

// Identity classifies whether the server at a node's address belongs to the replica set.
type Identity int

const (
	Member           Identity = iota // a member; its role is repaired immediately
	ManuallyPromoted                 // a member that an operator promoted
	PossibleMember                   // possibly a member
	Foreign                          // not a member; reported, but never reconfigured
)

// RoleGrace delays the demotion of a master that was promoted manually or may not belong to the replica
// set. It matches the delay in Redis.
const RoleGrace = 10 * time.Second

// foreignMaster records a hello message that names a node as the master of another replica set.
type foreignMaster struct {
	set string
	at  time.Time
}

// Identify classifies the server at the address of n by its run ID, lineage, master, replicas and key
// count, and by other sentinels' hello messages.
func (rs *ReplicaSet) Identify(n *Server) Identity {
	in := &n.Info
	own := n.RunID == n.MemberRunID && n.RunID != ""
	aliasOfMaster := n.RunID != "" && n.RunID == rs.Master.RunID
	switch {
	case n == rs.Master, n.InfoAt.IsZero():
		return Member
	case !aliasOfMaster && (rs.WrongAddress(n) != "" || rs.JoinedOtherDeployment(n) != ""):
		return Foreign
	case own && in.Role != info.RoleMaster, rs.FollowsMaster(n):
		return Member // common case
	case rs.Agreed.Shard != nil && in.Shard.Log == rs.Replicated().Cluster:
		return rs.IdentifyInCluster(n)
	}
	// n may have been promoted by a failover that then abandoned it.
	abandoned := slices.Contains(rs.Agreed.Abandoned, n.ID.Addr)
	former := abandoned || rs.WasMaster(n.ID.Addr)
	// An unknown replication ID proves nothing if the server changes it on restart, or was master too
	// briefly to report it. Compare key counts instead.
	brieflyMaster := former && !n.reportedReplID
	similar := !in.Dataset.Known() && (in.Forgetful || brieflyMaster) && n.similarKeyCount()
	switch {
	case in.Role == info.RoleMaster && rs.ServesOtherSet(n) != "", rs.provablyUnrelated(n):
		return Foreign
	case own && n.WasReplica && !abandoned:
		return ManuallyPromoted
	case own, rs.SharesHistory(n), in.Role != info.RoleMaster && rs.followsOurs(n):
		return Member
	case former && (in.Keys == 0 || similar):
		return Member // a returning master; if empty, it has nothing to lose
	case in.Role == info.RoleMaster && len(in.Replicas) > 0 && !rs.AnyOfOurs(in.Replicas):
		return Foreign
	case in.Keys == 0, similar, in.ReplID == "", !rs.KnowsHistory():
		return PossibleMember
	case former:
		// A former master that restarted twice between polls has unknown replication IDs. It must still
		// be demoted eventually.
		return PossibleMember
	}
	return Foreign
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
func (rs *ReplicaSet) provablyUnrelated(n *Server) bool {
	in, last, l := &n.Info, &n.lastMember, rs.Agreed.Lineage
	presumedVedette := last.runID == "" && rs.Agreed.NoLossEnforced()
	wasVedette := last.vedette || presumedVedette
	newMasterWithData := n.RunID != last.runID && in.Role == info.RoleMaster && in.Keys != 0 && in.ReplID != ""
	if !wasVedette || l == nil || !newMasterWithData || in.NoLoss.On || rs.SharesHistory(n) {
		return false
	}
	if _, related := lineage.Shared(DatasetOf(in), last.data); related {
		return false
	}
	switch {
	case !in.Vedette && in.Forgetful:
		return false // Redis does not read the ID in an AOF
	case n.InfoAt.Add(uptimeMargin - in.Uptime).Before(last.seenAt):
		return true // both processes ran at the same time
	case in.Vedette && len(in.Dataset.Chain) > 1:
		// Its files have a history of their own. If ours is truncated, they may be an old backup.
		return len(l.Chain) < state.MaxRecordedBranches
	case similarCount(in.Keys, last.keys),
		!rs.Agreed.NoLossEnforced() && in.Vedette && in.LastStop != lineage.StopUnknown: // a monitored directory
		return false // the member may have saved its RDB file before it had a replica, and so without an ID
	}
	// Its RDB file has no ID. An unknown one proves nothing: Redis forgets ours on its second restart.
	return in.Loaded > 0 && in.ReplID2 == ""
}

// IdentityChangedAt returns when the role or process of n last changed.
func (n *Server) IdentityChangedAt() time.Time { return clock.Later(n.ReportedAt, n.UpdatedAt) }

// SharesHistory reports whether n and the master have a current or former replication ID in common.
func (rs *ReplicaSet) SharesHistory(n *Server) bool {
	seenOnMaster := func(id string) bool { return id != "" && slices.Contains(rs.replIDs, id) }
	return rs.InLineage(DatasetOf(&n.Info)) || seenOnMaster(n.Info.ReplID) || seenOnMaster(n.Info.ReplID2)
}

// KnowsHistory reports whether any replication ID of the master is known.
func (rs *ReplicaSet) KnowsHistory() bool { return len(rs.replIDs) > 0 || rs.Agreed.Lineage != nil }

// similarKeyCount reports whether the key count of n is within 10% of that of the last known member at
// its address.
func (n *Server) similarKeyCount() bool { return similarCount(n.Info.Keys, n.memberKeys) }

func similarCount(keys, known int64) bool {
	return known > 0 && 10*max(keys-known, known-keys) <= known
}

// followsOurs reports whether n replicates from a member or former master of its replica set, or is parked and so
// waits for the sentinels.
func (rs *ReplicaSet) followsOurs(n *Server) bool {
	return n.Info.Parked() || rs.AnyOfOurs([]info.Addr{n.Info.MasterAddr}) || rs.WasMaster(n.Info.MasterAddr)
}

// AnyOfOurs reports whether one of addrs belongs to a member of the replica set.
func (rs *ReplicaSet) AnyOfOurs(addrs []info.Addr) bool {
	return slices.ContainsFunc(addrs, func(a info.Addr) bool {
		return slices.ContainsFunc(rs.Servers, func(n *Server) bool { return !n.Probe && rs.SameAddr(n.ID.Addr, a) })
	})
}

// WasMaster reports whether the master of the set once was at addr.
func (rs *ReplicaSet) WasMaster(addr info.Addr) bool {
	if rs.SameAddr(rs.Agreed.First, addr) {
		return true
	}
	return slices.ContainsFunc(rs.Replicated().History, func(r state.Record) bool {
		return r.Name == rs.Name && rs.SameAddr(r.Old, addr)
	})
}

// ServesOtherSet returns the name of another replica set whose master has the address of n, or "".
func (rs *ReplicaSet) ServesOtherSet(n *Server) string {
	if rs.Now().Sub(n.foreign.at) < reportExpiry*rs.Timers().PublishPeriod && n.foreign.set != "" {
		return n.foreign.set
	}
	for _, other := range rs.mon.watches {
		if other.ReplicaSet != rs && rs.SameAddr(other.Agreed.Addr, n.ID.Addr) {
			return other.Name
		}
	}
	return ""
}

// MovedTo returns the name of another monitored master that n replicates from, or "".
func (rs *ReplicaSet) MovedTo(n *Server) string {
	if n.Info.Role != info.RoleSlave || n.InfoAt.IsZero() || rs.SameAddr(n.Info.MasterAddr, rs.Agreed.Addr) {
		return ""
	}
	for _, other := range rs.mon.watches {
		if other.ReplicaSet != rs && rs.SameAddr(other.Agreed.Addr, n.Info.MasterAddr) {
			return other.Name
		}
	}
	return ""
}

// RecordForeignMaster marks the servers that h names as the master of an unmonitored replica set.
func (mon *Monitor) RecordForeignMaster(h Hello) {
	for _, w := range mon.watches {
		for _, n := range w.Servers {
			if w.SameAddr(n.ID.Addr, h.Master) {
				n.foreign = foreignMaster{set: h.Name, at: w.Now()}
			}
		}
	}
}

// recordMembership saves the run ID and key count of n if it provably belongs to the replica set.
func (w *Watch) recordMembership(n *Server) {
	if n.Probe {
		return
	}
	follows := w.FollowsMaster(n)
	n.WasReplica = n.WasReplica || follows
	switch {
	case n == w.Master, follows, w.SharesHistory(n) && w.ServesOtherSet(n) == "":
		n.MemberRunID = n.RunID
	}
	if w.SharesHistory(n) {
		n.lastMember = lastMember{runID: n.RunID, vedette: n.Info.Vedette, data: DatasetOf(&n.Info), keys: n.Info.Keys, seenAt: n.InfoSentAt}
	}
	if n.MemberRunID == n.RunID && !n.Info.Loading {
		n.memberKeys = n.Info.Keys
	}
}
