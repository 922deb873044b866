package quorum

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// DefaultCleanupAfter is how long a voter may be unresponsive before it is removed. It exceeds the time
// of a host reboot.
const DefaultCleanupAfter = time.Minute

// view collects what this sentinel knows about its cluster and peers. membership.Decide uses it to
// choose the next membership change.
func (q *Quorum) view(node *raftNode, state *replicatedState) membership.View {
	members, last := node.configuration(), node.lastPosition()
	q.mu.Lock()
	defer q.mu.Unlock()
	v := membership.View{
		Self: node.id, Cluster: q.clusterLocked(node, state, members), Last: last, Leading: node.isLeader(),
		Merged: q.meta.Merged, Truncated: state.history.truncated.Load(),
		Quorum: int(state.quorum.Load()), CleanupAfter: q.cfg.CleanupAfter,
	}
	if !v.Cluster.HasLeader && q.lastLeader == "" {
		v.Leaderless = time.Since(q.leaderChangedAt)
	}
	for _, m := range members {
		v.Members = append(v.Members, q.memberLocked(m, members, v.Leading))
	}
	if time.Now().Before(q.probationEnd) {
		v.UnreachableAtBootstrap = q.otherSecretsLocked()
	}
	// A sole voter's Raft log has every committed entry, unless its disk was rolled back.
	soleVoter := v.Leading && v.Cluster.Voters == 1
	for _, id := range slices.Sorted(maps.Keys(q.peers)) {
		p := q.peers[id]
		if !q.responds(p) {
			unreached := p.announced && p.lastReply.IsZero() && !p.downSince.IsZero() && p.replacedBy == (replacement{})
			v.UnreachableAtBootstrap += bit.Of(unreached && time.Now().Before(q.probationEnd))
			continue
		}
		g, ours := &p.handshake, p.handshake.Cluster == q.meta.Cluster
		voter := slices.ContainsFunc(members, func(m member) bool { return m.Voter && m.ID == g.Server })
		v.Peers = append(v.Peers, membership.Peer{
			Server: g.Server, Cluster: g.cluster(), Last: g.Last, Legacy: g.Level < levelInherit, Replicates: g.Index > 0,
			Admissible:  v.Leading && !voter && (g.key != "" || !q.joinNeedsAuthLocked()) && !q.tooOldLocked(p),
			SameMasters: !ours && q.monitorsSameMastersLocked(p),
			Conflicts:   ours && (state.history.conflicts(g.Applied) || soleVoter && g.Applied.Index > last.Index),
		})
	}
	return v
}

// responds reports whether the last handshake with p succeeded and is recent. The caller holds mu.
func (q *Quorum) responds(p *peer) bool {
	return q.repliedRecently(p) && p.downSince.IsZero() && p.addr != ""
}

// hasOtherServerID reports whether p recently sent a handshake with a Raft server ID other than server.
// The caller holds mu.
func (q *Quorum) hasOtherServerID(p *peer, server string) bool {
	return q.repliedRecently(p) && p.handshake.Server != server
}

// clusterLocked describes our cluster. The caller holds mu.
func (q *Quorum) clusterLocked(node *raftNode, state *replicatedState, members []member) membership.Cluster {
	c := membership.Cluster{
		ID: q.meta.Cluster, Ready: q.meta.Ready, Decided: state.decided.Load(), HasLeader: node.leader() != "",
		Supersedes: q.meta.superseded(),
	}
	for _, m := range members {
		if !m.Voter {
			continue
		}
		c.Voters++
		if p := q.peers[myIDOf(m.ID)]; m.ID == node.id || p != nil && p.handshake.Server == m.ID && q.responds(p) {
			c.Live++
		}
	}
	return c
}

// memberLocked describes one of the members. The caller holds mu.
func (q *Quorum) memberLocked(m member, members []member, leading bool) membership.Member {
	status := membership.Member{Server: m.ID, Voter: m.Voter}
	switch p := q.peers[myIDOf(m.ID)]; {
	case m.ID == q.meta.serverID():
	case myIDOf(m.ID) == q.meta.MyID:
		status.Replaced = true
	case p == nil:
		status.UnresponsiveFor = time.Since(q.openedAt)
	case q.hasOtherServerID(p, m.ID):
		// A sentinel replied with m's myid but a different Raft server ID. It has either replaced m or
		// is a duplicate running alongside m. The leader may assume a replacement, because it probes a
		// member before removing it.
		status.Replaced = leading || p.duplicateID != m.ID
	case q.responds(p):
		// A member that does not report our cluster had its disk rolled back to before it joined.
		status.Replaced = p.handshake.Cluster != q.meta.Cluster
	default:
		// m counts as replaced if another sentinel now replies at its address, unless members merely
		// swapped addresses.
		status.Replaced = p.replacedBy != (replacement{}) &&
			!slices.ContainsFunc(members, func(o member) bool { return o.ID == p.replacedBy.server && o.Addr != p.replacedBy.addr })
		if p.lastReply.IsZero() || !p.downSince.IsZero() {
			status.UnresponsiveFor = time.Since(later(later(p.downSince, p.lastMessage), q.openedAt))
		}
	}
	return status
}

// monitorsSameMastersLocked reports whether p monitors all of our masters. Equal names alone prove nothing: p may
// belong to another deployment and have a reused address. The caller holds mu.
func (q *Quorum) monitorsSameMastersLocked(p *peer) bool {
	return p.announced && !slices.ContainsFunc(q.local.Masters, func(m failover.Master) bool {
		return !slices.ContainsFunc(p.handshake.Masters, func(name string) bool {
			return name == m.Name || name == failover.ShardName(m.Name, 1) || m.Shard != nil && name == m.Shard.Cluster
		})
	})
}

// ForgetAbsent forgets a non-member peer that has not replied for peer-cleanup-after, and reports
// whether it did. A hello message adds the peer again. A sentinel that is in no cluster yet forgets no
// peers, so that the two sides of a partition cannot both bootstrap a cluster.
func (q *Quorum) ForgetAbsent(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p, limit := q.peers[id], q.cfg.CleanupAfter
	if p == nil || q.node == nil || limit < 0 || p.inFlight {
		return false
	}
	if p.replacedBy != (replacement{}) {
		limit = membership.FastRemovalTimeout
	}
	if time.Since(later(later(p.lastReply, p.discoveredAt), q.started)) < limit {
		return false
	}
	delete(q.peers, id)
	return true
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
