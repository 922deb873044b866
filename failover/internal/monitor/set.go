package monitor

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const MaxMasterInfoAge = 20 * time.Second // replicas are reconfigured only if the master's last INFO is newer than this

// ReplicaSet is the topology of one replica set, as this sentinel sees it. Only this package modifies it,
// through [Watch]. None of its methods has a side effect.
type ReplicaSet struct {
	mon    *Monitor
	Name   string
	Agreed state.Master // this master's entry in the replicated state

	// Servers lists the data servers in discovery order, including the master and the servers not yet known
	// to belong to the replica set.
	Servers   []*Server
	Master    *Server // the server at Agreed.Addr, regardless of its reported role; never nil
	PeerViews []*PeerView

	MasterChangedAt time.Time // when the master last changed; INFO requested earlier is stale
	SafetyAt        time.Time // when the no-loss term or the in-sync set last changed
	LostAt          time.Time // start of the master's outage, kept across RESET and REMOVE; zero once it responds
	Reached         bool      // some server has responded since startup
	Paused          bool      // automatic failovers are paused
	// LastResort is set if the master was chosen although newer data may exist.
	LastResort bool

	ODown      bool
	ODownSince time.Time

	mayHaveAliases bool     // two addresses may lead to the same server; see IsAlias
	replIDs        []string // the master's observed replication IDs, oldest first
	supervision    supervision
	other          otherDeployment
	pastVerdicts
}

// Now returns the time of the current event.
func (rs *ReplicaSet) Now() time.Time { return rs.mon.clock.Now() }

// Timers returns the periods in effect.
func (rs *ReplicaSet) Timers() *clock.Timers { return &rs.mon.clock.Timers }

// Replicated returns the replicated state in effect.
func (rs *ReplicaSet) Replicated() *state.Agreed { return rs.mon.host.State() }

// Raft returns this sentinel's view of the Raft cluster.
func (rs *ReplicaSet) Raft() *RaftStatus { return &rs.mon.raft }

// Settings returns the master's replicated settings.
func (rs *ReplicaSet) Settings() *state.Settings { return &rs.Agreed.Settings }

// SameAddr reports whether two addresses are equal after host name resolution.
func (rs *ReplicaSet) SameAddr(a, b info.Addr) bool { return rs.mon.names.SameAddr(a, b) }

// Shown returns the address to announce to clients and data servers.
func (rs *ReplicaSet) Shown(a info.Addr) info.Addr { return rs.mon.names.Shown(a) }

// Sibling returns another replica set of this sentinel, or nil.
func (rs *ReplicaSet) Sibling(name string) *ReplicaSet {
	if i, ok := rs.mon.watchIndex(name); ok {
		return rs.mon.watches[i].ReplicaSet
	}
	return nil
}

// FindSet returns the first replica set of this sentinel that matches, or nil.
func (rs *ReplicaSet) FindSet(match func(*ReplicaSet) bool) *ReplicaSet {
	for _, w := range rs.mon.watches {
		if match(w.ReplicaSet) {
			return w.ReplicaSet
		}
	}
	return nil
}

// FindPeer returns another sentinel, or nil if it is unknown.
func (rs *ReplicaSet) FindPeer(id string) *Peer { return rs.mon.Peer(id) }

// Server returns the server at exactly addr, or nil.
func (rs *ReplicaSet) Server(addr info.Addr) *Server {
	for _, n := range rs.Servers {
		if n.ID.Addr == addr {
			return n
		}
	}
	return nil
}

// PeerView returns the view of a peer that monitors this master, or nil.
func (rs *ReplicaSet) PeerView(id string) *PeerView {
	for _, s := range rs.PeerViews {
		if s.Peer.ID == id {
			return s
		}
	}
	return nil
}

// CanonicalAddr returns the form of addr, host name or IP address, under which the set knows the node.
func (rs *ReplicaSet) CanonicalAddr(addr info.Addr) info.Addr {
	for _, n := range rs.Servers {
		if rs.SameAddr(n.ID.Addr, addr) {
			return n.ID.Addr
		}
	}
	return addr
}

// HasReplica reports whether addr is a known replica of the set.
func (rs *ReplicaSet) HasReplica(addr info.Addr) bool {
	for _, n := range rs.Servers {
		if n.IsReplica() && rs.SameAddr(n.ID.Addr, addr) {
			return true
		}
	}
	return false
}

// Claim returns the running failover, or nil.
func (rs *ReplicaSet) Claim() *state.Attempt { return rs.Agreed.Claim }

// ClaimBeforeSwitch returns the running failover if it has not committed a new master yet, or nil.
func (rs *ReplicaSet) ClaimBeforeSwitch() *state.Attempt {
	if c := rs.Agreed.Claim; c != nil && c.Step != state.StepSwitched {
		return c
	}
	return nil
}

// healthy reports whether the master has no fault and no failover is running.
func (rs *ReplicaSet) healthy() bool {
	n := rs.Master
	return n.Up && n.LastTrouble == topology.TroubleNone && !n.SDown.Down && rs.Claim() == nil
}

// MasterLooksSane reports whether replicas may be pointed at the master. The master must have reported
// its role recently, on the current connection and after the last master change.
func (rs *ReplicaSet) MasterLooksSane() bool {
	n := rs.Master
	return n.Up && !n.SDown.Down && !n.InfoAt.IsZero() && n.Info.Role == info.RoleMaster &&
		!n.InfoSentAt.Before(clock.Later(rs.MasterChangedAt, n.ChangedAt)) && rs.Now().Sub(n.InfoAt) < MaxMasterInfoAge
}

// Unconfirmed reports whether the process at the master's address is not the one that the Raft log names.
func (rs *ReplicaSet) Unconfirmed() bool {
	l, in := rs.Agreed.Lineage, &rs.Master.Info
	if !rs.Replicated().Formed() || in.ReplID == "" || rs.Master.InfoSentAt.Before(rs.MasterChangedAt) {
		return false
	}
	if l == nil {
		return in.Role == info.RoleMaster || in.Parked()
	}
	return l.RunID != in.RunID
}

// RestartedAsReplica reports whether the master came back as a replica within its own set, as it does with a
// configuration from before a failover.
func (rs *ReplicaSet) RestartedAsReplica() bool {
	return rs.Unconfirmed() && rs.Master.Info.Role == info.RoleSlave && rs.followsOurs(rs.Master)
}

// RepliedRecently reports whether n sent any reply, even an error, within down-after.
func (rs *ReplicaSet) RepliedRecently(n *Server) bool {
	return rs.Now().Before(n.LastReply.Add(rs.Settings().DownAfter))
}

// Responsive reports whether n has sent INFO on its current connection, and still replies.
func (rs *ReplicaSet) Responsive(n *Server) bool {
	return n.HasLiveInfo() && rs.RepliedRecently(n)
}

// HasCurrentInfo reports whether n is reachable and its INFO describes its current dataset.
func (rs *ReplicaSet) HasCurrentInfo(n *Server) bool {
	if !n.HasLiveInfo() || n.Info.Loading || n.LastClass == ReplyLoading || !rs.RepliedRecently(n) {
		return false
	}
	if n == rs.Master {
		return rs.Unconfirmed() || !n.SDown.Down || n.Info.Role == info.RoleSlave
	}
	return !n.InfoSentAt.Before(rs.OffsetsFinalSince())
}

// OffsetsFinalSince returns when the master was last found down or restarted. Offsets reported earlier
// may be stale.
func (rs *ReplicaSet) OffsetsFinalSince() time.Time {
	if n := rs.Master; n.SDown.Down && !n.HasLiveInfo() {
		return n.SDown.Since
	}
	return rs.Master.FirstSeenAt
}

// FollowsMaster reports whether INFO requested after the last master change shows n replicating from
// the current master.
func (rs *ReplicaSet) FollowsMaster(n *Server) bool {
	return !n.InfoAt.IsZero() && !n.InfoSentAt.Before(rs.MasterChangedAt) &&
		n.Info.Role == info.RoleSlave && rs.SameAddr(n.Info.MasterAddr, rs.Agreed.Addr)
}

// IsLiveReplica reports whether n responds and replicates from the master. If the master responds, the
// replication link must also be up; otherwise n is rediscovered when it reconnects.
func (rs *ReplicaSet) IsLiveReplica(n *Server) bool {
	return n.IsReplica() && n.Up && !n.SDown.Down && rs.FollowsMaster(n) &&
		(n.Info.MasterLinkUp || !rs.Master.AwaitingSince.IsZero())
}

// ReplLinkDown reports whether INFO requested after the last master change shows n as a replica whose
// master link is down.
func (rs *ReplicaSet) ReplLinkDown(n *Server) bool {
	return n.HasLiveInfo() && !n.InfoSentAt.Before(rs.MasterChangedAt) && n.Info.Role == info.RoleSlave &&
		!n.Info.MasterLinkUp && !n.Info.Loading
}

// replicasLostMaster reports whether a replica has lost its link to the master, and none has a link.
// It distinguishes a master whose host name has vanished with it, as a Kubernetes pod's does, from a
// name that only this sentinel cannot resolve.
func (rs *ReplicaSet) replicasLostMaster() (lost bool) {
	for _, n := range rs.Servers {
		if n.HasLiveInfo() && n.Info.MasterLinkUp {
			return false
		}
		if rs.ReplLinkDown(n) && rs.FollowsMaster(n) {
			lost = true
		}
	}
	return lost
}

// ReplicationCycle reports whether the master replicates from itself or from a cycle within its replica
// set, which never resolves by itself. Callers wait until due, because an operator may be about to
// break the cycle.
func (rs *ReplicaSet) ReplicationCycle() (due time.Time, ok bool) {
	due = rs.Master.FollowsAt
	if !rs.SameAddr(rs.Master.Info.MasterAddr, rs.Master.ID.Addr) {
		due = due.Add(RoleGrace)
	}
	at := rs.Master
	for range rs.Servers {
		if !rs.ReplLinkDown(at) {
			return due, false
		}
		if at = rs.Server(rs.CanonicalAddr(at.Info.MasterAddr)); at == nil {
			return due, false
		}
	}
	return due, true
}

// LostSince returns when the master stopped responding, or zero if it responds.
func (rs *ReplicaSet) LostSince() time.Time {
	if rs.Master.AwaitingSince.IsZero() || rs.LostAt.IsZero() {
		return rs.Master.AwaitingSince
	}
	return clock.Earlier(rs.LostAt, rs.Master.AwaitingSince)
}

// ReachesReplica reports whether a connected replica has responded since the master stopped responding.
// It is also true if there are no replicas.
func (rs *ReplicaSet) ReachesReplica() bool {
	replicas := 0
	for _, n := range rs.Servers {
		if !n.IsReplica() {
			continue
		}
		if n.Up && !n.SDown.Down && !n.LastValid.Before(rs.Master.AwaitingSince) {
			return true
		}
		replicas++
	}
	return replicas == 0
}

// MayBePartitioned reports whether no replica has responded since the master stopped responding,
// although some are not SDOWN yet. This suggests a local network failure.
func (rs *ReplicaSet) MayBePartitioned() bool {
	return !rs.ReachesReplica() && slices.ContainsFunc(rs.Servers, func(n *Server) bool {
		return n.IsReplica() && n.Up && !n.SDown.Down
	})
}

// AllDown reports whether every node of the replica set is SDOWN.
func (rs *ReplicaSet) AllDown() bool {
	for _, n := range rs.Servers {
		if !n.Probe && !n.SDown.Down {
			return false
		}
	}
	return true
}

// EverConnected reports whether any member of the replica set has been connected since startup.
func (rs *ReplicaSet) EverConnected() bool {
	return slices.ContainsFunc(rs.Servers, func(n *Server) bool { return !n.Probe && n.EverUp })
}

// Probing reports whether a server is being probed as a possible master.
func (rs *ReplicaSet) Probing() bool {
	return slices.ContainsFunc(rs.Servers, func(n *Server) bool { return n.Probe && !n.isReplicaProbe() })
}

// ZoneOf returns the zone of an in-sync member, or "" if it is unknown.
func (rs *ReplicaSet) ZoneOf(c info.Copy) string {
	if n := rs.ServerOf(c); n != nil {
		return n.Zone()
	}
	return ""
}

// SpansZones reports whether the members are known to be in at least two zones.
func (rs *ReplicaSet) SpansZones(set []info.Copy) bool {
	zones := make([]string, len(set))
	for i, c := range set {
		zones[i] = rs.ZoneOf(c)
	}
	return topology.SpansZones(zones)
}

// NeededForZones reports whether the in-sync set would lack a required second zone without the member
// that has the given ID.
func (rs *ReplicaSet) NeededForZones(id string) bool {
	return rs.Settings().RequiresOtherZone() &&
		!rs.SpansZones(slices.DeleteFunc(slices.Clone(rs.Agreed.Safety.Set), func(c info.Copy) bool { return c.ID == id }))
}

// ServerOf returns the server that reports the ID of the in-sync member c, or else the server at c's
// recorded address, or nil.
func (rs *ReplicaSet) ServerOf(c info.Copy) *Server {
	if i := slices.IndexFunc(rs.Servers, func(n *Server) bool { return n.HasLiveInfo() && n.Info.NoLoss.Copy == c.ID }); i >= 0 {
		return rs.Servers[i]
	}
	return rs.Server(rs.CanonicalAddr(c.Addr))
}
