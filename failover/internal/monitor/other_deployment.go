package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/info"
)

// Two deployments come into contact when one reuses an address of the other's sentinel, or when REPLICAOF
// points a server at the other's master. They may use the same master name. This file keeps them apart:
// their sentinels do not become peers, and neither adopts nor reconfigures the other's servers.
// standby.go handles sentinel clusters that monitor the same servers.

// listenPeriods is the number of hello periods for which a server outside the replica set is checked for
// other sentinels before it may be adopted.
const listenPeriods = 2

// otherDeployment is what a replica set's servers have revealed about another deployment.
type otherDeployment struct {
	heardAt time.Time // its last hello message
	// firstHeardAt is the start of the current series of hello messages.
	firstHeardAt time.Time
}

// FromOtherDeployment reports whether a hello message of an unknown sentinel, which n delivered, may be about
// other servers under our master name.
func (rs *ReplicaSet) FromOtherDeployment(n *Server, h Hello) bool {
	if h.Name != rs.Name || !rs.hasSupervised() || n.FromConfig || rs.SameAddr(h.Master, rs.Agreed.Addr) {
		return false
	}
	if named := rs.Server(rs.CanonicalAddr(h.Master)); named != nil && !named.Probe {
		return named.Info.Role != info.RoleMaster || rs.Identify(named) == Foreign
	}
	// The sender may know our master by another address. It does if it publishes on the master, and INFO
	// has since shown that the master does not relay another deployment's messages.
	o := &rs.other
	return n != rs.Master || n.Info.Role != info.RoleMaster || rs.Now().Sub(o.heardAt) > reportExpiry*rs.Timers().PublishPeriod ||
		n.InfoSentAt.Before(o.firstHeardAt)
}

// hasSupervised reports whether this sentinel cluster knows the replica set's data. Until then, the
// configured address is only a hint at where the replica set is.
func (rs *ReplicaSet) hasSupervised() bool {
	return rs.Agreed.Shard == nil && (rs.Agreed.Lineage != nil || rs.Agreed.ConfigEpoch > 0) && !rs.supervision.standby
}

// NoteOtherDeployment records a hello message of other sentinels that n delivered. It need not be
// authentic, since it can only keep the sentinels from acting on a server that has left the replica set.
func (w *Watch) NoteOtherDeployment(n *Server, h Hello) {
	if w.SameAddr(h.Master, w.Agreed.Addr) {
		return
	}
	o := &w.other
	if w.Now().Sub(o.heardAt) > reportExpiry*w.Timers().PublishPeriod {
		o.firstHeardAt = w.Now()
	}
	o.heardAt = w.Now()
	for _, x := range w.Servers {
		// Duplicates are dropped, so n is only one of the servers that may have delivered the message.
		syncedElsewhere := x.Info.MasterLinkUp && !w.SharesHistory(x)
		if w.SameAddr(x.Info.MasterAddr, h.Master) || w.SameAddr(x.Info.MasterAddr, n.ID.Addr) || syncedElsewhere {
			x.upstreamSet = foreignMaster{set: h.Name, at: w.Now()}
		}
	}
	for _, n := range []*Server{n, w.Master, w.Server(w.CanonicalAddr(h.Master))} {
		if n != nil && (n.LastInfoRequest.Before(o.firstHeardAt) || w.Now().Sub(n.LastInfoRequest) >= w.Timers().PublishPeriod) {
			w.RequestInfo(n)
		}
	}
}

// followsOutsider reports whether n replicates from a server outside its replica set.
func (rs *ReplicaSet) followsOutsider(n *Server) bool {
	return rs.hasSupervised() && n.Info.Role == info.RoleSlave && !n.Info.MasterAddr.IsZero() && !rs.followsOurs(n)
}

// JoinedOtherDeployment returns the name under which other sentinels monitor the server that n replicates
// from, or "". Their silence later does not change the result: they may be down or partitioned.
func (rs *ReplicaSet) JoinedOtherDeployment(n *Server) string {
	if n.Info.Role != info.RoleSlave || !rs.hasSupervised() {
		return ""
	}
	if rs.followsOutsider(n) && !n.upstreamSet.at.Before(n.FollowsAt) {
		return n.upstreamSet.set
	}
	if n != rs.Master {
		return ""
	}
	// The master may also follow another monitored master, or a former member that has changed sides.
	// Sentinels that have named both servers as master monitor this replica set under a second name.
	if upstream := rs.Server(rs.CanonicalAddr(n.Info.MasterAddr)); upstream != nil {
		if set := rs.ServesOtherSet(upstream); set != n.foreign.set {
			return set
		}
	}
	return ""
}

// MayAdopt reports whether n, which the master replicates from, is free to become the master.
func (rs *ReplicaSet) MayAdopt(n *Server) bool {
	if rs.JoinedOtherDeployment(rs.Master) != "" {
		return false
	}
	listening := clock.Later(clock.Later(n.FirstSeenAt, n.ChangedAt), rs.Master.FollowsAt)
	isMember := !n.Probe && rs.Identify(n) != Foreign
	heardNoOthers := n.pubsub && rs.mon.clock.Reliable() && rs.Now().Sub(listening) >= listenPeriods*rs.Timers().PublishPeriod
	return !rs.hasSupervised() || isMember || heardNoOthers
}
