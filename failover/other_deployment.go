package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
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

// FromOtherDeployment reports whether a hello message is from an unknown sentinel that may monitor other
// servers under our master name. via is the data node that delivered it, or zero for a direct PUBLISH.
// Such a sentinel must not become a peer; pass the message as an [OtherHello].
func (m *Machine) FromOtherDeployment(via Node, h Hello) bool {
	if m.KnowsSentinel(h.ID) {
		return false
	}
	w, n := m.dataNode(via)
	if n == nil { // the sender knows only our address, which may have been another sentinel's
		return !slices.ContainsFunc(m.watches, func(w *watch) bool { return m.anyOfOurs(w, []Addr{h.Master}) })
	}
	if h.Name != w.name || !w.hasSupervised() || n.fromConfig || m.sameAddr(h.Master, w.agreed.Addr) {
		return false
	}
	if named := w.node(m.canonicalAddr(w, h.Master)); named != nil && !named.probe {
		return named.info.Role != RoleMaster || m.identify(w, named) == identityForeign
	}
	// The sender may know our master by another address. It does if it publishes on the master, and INFO
	// has since shown that the master does not relay another deployment's messages.
	o := &w.other
	return n != w.master || n.info.Role != RoleMaster || m.now.Sub(o.heardAt) > reportExpiry*m.timers.PublishPeriod ||
		n.infoSentAt.Before(o.firstHeardAt)
}

// hasSupervised reports whether this sentinel cluster knows the replica set's data. Until then, the
// configured address is only a hint at where the replica set is.
func (w *watch) hasSupervised() bool {
	return w.agreed.Shard == nil && (w.agreed.Lineage != nil || w.agreed.ConfigEpoch > 0) && !w.supervision.standby
}

// noteOtherDeployment records a hello message of other sentinels that n delivered. It need not be
// authentic, since it can only keep the sentinels from acting on a server that has left the replica set.
func (m *Machine) noteOtherDeployment(w *watch, n *node, h Hello) {
	if m.sameAddr(h.Master, w.agreed.Addr) {
		return
	}
	o := &w.other
	if m.now.Sub(o.heardAt) > reportExpiry*m.timers.PublishPeriod {
		o.firstHeardAt = m.now
	}
	o.heardAt = m.now
	for _, x := range w.nodes {
		// Duplicates are dropped, so n is only one of the servers that may have delivered the message.
		if m.sameAddr(x.info.MasterAddr, h.Master) || m.sameAddr(x.info.MasterAddr, n.id.Addr) || x.info.MasterLinkUp && !w.sharesHistory(x) {
			x.upstreamSet = foreignMaster{set: h.Name, at: m.now}
		}
	}
	for _, n := range []*node{n, w.master, w.node(m.canonicalAddr(w, h.Master))} {
		if n != nil && (n.lastInfoRequest.Before(o.firstHeardAt) || m.now.Sub(n.lastInfoRequest) >= m.timers.PublishPeriod) {
			m.requestInfo(w, n)
		}
	}
}

// followsOutsider reports whether n replicates from a server outside its replica set.
func (m *Machine) followsOutsider(w *watch, n *node) bool {
	return w.hasSupervised() && n.info.Role == RoleSlave && !n.info.MasterAddr.IsZero() && !m.followsOurs(w, n)
}

// joinedOtherDeployment returns the name under which other sentinels monitor the server that n replicates
// from, or "". Their silence later does not change the result: they may be down or partitioned.
func (m *Machine) joinedOtherDeployment(w *watch, n *node) string {
	if n.info.Role != RoleSlave || !w.hasSupervised() {
		return ""
	}
	if m.followsOutsider(w, n) && !n.upstreamSet.at.Before(n.followsAt) {
		return n.upstreamSet.set
	}
	if n != w.master {
		return ""
	}
	// The master may also follow another monitored master, or a former member that has changed sides.
	// Sentinels that have named both servers as master monitor this replica set under a second name.
	if upstream := w.node(m.canonicalAddr(w, n.info.MasterAddr)); upstream != nil {
		if set := m.servesOtherSet(w, upstream); set != n.foreign.set {
			return set
		}
	}
	return ""
}

// mayAdopt reports whether n, which the master replicates from, is free to become the master.
func (m *Machine) mayAdopt(w *watch, n *node) bool {
	if m.joinedOtherDeployment(w, w.master) != "" {
		return false
	}
	listening := clock.Later(clock.Later(n.firstSeenAt, n.changed), w.master.followsAt)
	return !w.hasSupervised() || !n.probe && m.identify(w, n) != identityForeign ||
		n.pubsub && m.timingReliable() && m.now.Sub(listening) >= listenPeriods*m.timers.PublishPeriod
}
