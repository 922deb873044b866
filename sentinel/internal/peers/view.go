package peers

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// View collects what this sentinel knows about its cluster and peers. membership.Decide uses it to
// choose the next membership change.
func (t *Table) View(node Raft, state *raftnode.State) membership.View {
	members, last := node.Configuration(), node.LastPosition()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trackMembersLocked(members)
	v := membership.View{
		Self: node.ID(), Cluster: t.clusterLocked(node, state, members), Last: last, Leading: node.IsLeader(),
		Merged: t.meta().Merged, Truncated: state.Truncated(),
		Quorum: state.Quorum(), CleanupAfter: t.cfg.CleanupAfter,
	}
	if t.mixedLocked() {
		v.CleanupAfter = -1 // an unresponsive voter may be voting for a Redis Sentinel
	}
	if !v.Cluster.HasLeader && t.lastLeader == "" {
		v.Leaderless = time.Since(t.leaderChangedAt)
	}
	for _, m := range members {
		v.Members = append(v.Members, t.memberLocked(m, members, v.Leading))
	}
	if time.Now().Before(t.probationEnd) {
		v.UnreachableAtBootstrap = t.otherSecretsLocked()
	}
	// A sole voter's Raft log has every committed entry, unless its disk was rolled back.
	soleVoter := v.Leading && v.Cluster.Voters == 1
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		p := t.peers[id]
		if !t.responds(p) {
			unreached := p.announced && p.lastReply.IsZero() && !p.downSince.IsZero() && p.replacedBy == (replacement{})
			v.UnreachableAtBootstrap += bit.Of(unreached && time.Now().Before(t.probationEnd))
			continue
		}
		g, ours := &p.handshake, p.handshake.Cluster == t.meta().Cluster
		voter := slices.ContainsFunc(members, func(m raftnode.Member) bool { return m.Voter && m.ID == g.Server })
		v.Peers = append(v.Peers, membership.Peer{
			Server: g.Server, Cluster: g.cluster(), Last: g.Last, Legacy: g.Level < featurelevel.Inherit, Replicates: g.Index > 0,
			Admissible:  v.Leading && !voter && (g.key != "" || !t.keys().RequiredToJoin()) && !t.tooOldLocked(p),
			JustRemoved: p.justRemoved(node.Timing()),
			SameMasters: !ours && t.monitorsSameMastersLocked(p),
			Conflicts:   ours && (state.Conflicts(g.Applied) || soleVoter && g.Applied.Index > last.Index),
		})
	}
	return v
}

// trackMembersLocked records which peers are in the Raft configuration, and when they leave it. The caller holds mu.
func (t *Table) trackMembersLocked(members []raftnode.Member) {
	for id, p := range t.peers {
		if i := slices.IndexFunc(members, func(m raftnode.Member) bool { return MyIDOf(m.ID) == id }); i >= 0 {
			p.memberID, p.removedAt = members[i].ID, time.Time{}
		} else if p.memberID != "" && p.removedAt.IsZero() {
			p.removedAt = time.Now()
		}
	}
}

// justRemoved reports whether p's last handshake may predate its noticing that it was removed. A server that gets no
// more heartbeats forgets its leader within three election timeouts.
func (p *peer) justRemoved(timing raftnode.Timing) bool {
	return !p.removedAt.IsZero() && p.handshake.Server == p.memberID && p.lastMessage.Sub(p.removedAt) < 3*timing.Election+HandshakeTimeout
}

// hasOtherServerID reports whether p recently sent a handshake with a Raft server ID other than server.
// The caller holds mu.
func (t *Table) hasOtherServerID(p *peer, server string) bool {
	return t.repliedRecently(p) && p.handshake.Server != server
}

// clusterLocked describes our cluster. The caller holds mu.
func (t *Table) clusterLocked(node Raft, state *raftnode.State, members []raftnode.Member) membership.Cluster {
	c := membership.Cluster{
		ID: t.meta().Cluster, Ready: t.meta().Ready, Decided: state.Decided(), HasLeader: node.Leader() != "",
		Supersedes: t.meta().Superseded(),
	}
	for _, m := range members {
		if !m.Voter {
			continue
		}
		c.Voters++
		if p := t.peers[MyIDOf(m.ID)]; m.ID == node.ID() || p != nil && p.handshake.Server == m.ID && t.responds(p) {
			c.Live++
		}
	}
	return c
}

// memberLocked describes one of the members. The caller holds mu.
func (t *Table) memberLocked(m raftnode.Member, members []raftnode.Member, leading bool) membership.Member {
	status := membership.Member{Server: m.ID, Voter: m.Voter}
	switch p := t.peers[MyIDOf(m.ID)]; {
	case m.ID == t.meta().ServerID():
	case MyIDOf(m.ID) == t.meta().MyID:
		status.Replaced = true
	case p == nil:
		status.UnresponsiveFor = time.Since(t.openedAt)
	case p.kind == KindForeign && p.lacksRaft: // a Redis Sentinel responds at m's address
		status.Replaced = true
	case t.hasOtherServerID(p, m.ID):
		// A sentinel replied with m's myid but a different Raft server ID. It has either replaced m or
		// is a duplicate running alongside m. The leader may assume a replacement, because it probes a
		// member before removing it.
		status.Replaced = leading || p.duplicateID != m.ID
	case t.responds(p):
		// A member that does not report our cluster had its disk rolled back to before it joined.
		status.Replaced = p.handshake.Cluster != t.meta().Cluster
	default:
		// m counts as replaced if another sentinel now replies at its address, unless members merely
		// swapped addresses.
		status.Replaced = p.replacedBy != (replacement{}) &&
			!slices.ContainsFunc(members, func(o raftnode.Member) bool { return o.ID == p.replacedBy.server && o.Addr != p.replacedBy.addr })
		if p.lastReply.IsZero() || !p.downSince.IsZero() {
			status.UnresponsiveFor = time.Since(later(later(p.downSince, p.lastMessage), t.openedAt))
		}
	}
	return status
}

// monitorsSameMastersLocked reports whether p monitors all of our masters. Equal names alone prove nothing: p may
// belong to another deployment and have a reused address. The caller holds mu.
func (t *Table) monitorsSameMastersLocked(p *peer) bool {
	return p.announced && !slices.ContainsFunc(t.cfg.Local.State().Masters, func(m failover.Master) bool {
		return !slices.ContainsFunc(p.handshake.Masters, func(name string) bool {
			return name == m.Name || name == failover.ShardName(m.Name, 1) || m.Shard != nil && name == m.Shard.Cluster
		})
	})
}

// BootstrapView builds the input for membership.Bootstrap.
func (t *Table) BootstrapView() membership.BootstrapView {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	v := membership.BootstrapView{
		Self: t.meta().MyID, Server: t.meta().ServerID(), Round: t.meta().Round, Promise: t.meta().Promise,
		Quorum: raftnode.HighestQuorum(t.cfg.Local.State()), Expect: t.cfg.Expect, Period: t.cfg.HelloPeriod,
		DiscoveringFor: now.Sub(t.started), Excluded: t.otherSecretsLocked(),
	}
	if !t.dataNodeUpSince.IsZero() {
		v.DataNodeUpFor = now.Sub(t.dataNodeUpSince)
	}
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		p := t.peers[id]
		if p.replacedBy != (replacement{}) {
			continue // replaced by another peer, which is listed separately
		}
		fp := membership.BootstrapPeer{
			ID: id, Server: p.handshake.Server, Fresh: t.repliedRecently(p),
			Cluster: p.handshake.Cluster, Promise: p.handshake.Promise,
			UnresponsiveFor: now.Sub(p.lastReply),
		}
		if p.lastReply.IsZero() {
			fp.UnresponsiveFor = v.DiscoveringFor
		}
		fp.Mutual = fp.Fresh && slices.Contains(p.handshake.Reach, v.Self)
		v.Peers = append(v.Peers, fp)
	}
	return v
}

// InheritedSupersedes returns the IDs of the clusters that an operator declared lost, as reported by
// the peers that promised to join this sentinel's new cluster.
func (t *Table) InheritedSupersedes(own membership.Promise) (clusters []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.peers)) {
		if p := t.peers[id]; t.repliedRecently(p) && p.handshake.Promise == own {
			clusters = append(clusters, p.handshake.Supersedes...)
		}
	}
	return clusters
}
