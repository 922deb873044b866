package quorum

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// DefaultCleanupAfter is how long a voter may be silent: longer than a machine takes to reboot.
const DefaultCleanupAfter = time.Minute

// view collects what package membership decides on.
func (q *Quorum) view(node *raftNode, state *agreedReplica) membership.View {
	members, last := node.configuration(), node.lastPosition()
	q.mu.Lock()
	defer q.mu.Unlock()
	v := membership.View{
		Self: node.id, Cluster: q.clusterLocked(node, state, members), Last: last, Leading: node.leading(),
		Merged: q.meta.Merged, Truncated: state.history.truncated.Load(),
		Quorum: int(state.quorum.Load()), CleanupAfter: q.cfg.CleanupAfter,
	}
	if !v.Cluster.HasLeader && q.led == "" {
		v.Leaderless = time.Since(q.ledSince)
	}
	for _, m := range members {
		v.Members = append(v.Members, q.memberLocked(m, members, v.Leading))
	}
	if time.Now().Before(q.probation) {
		v.Overlooked = q.otherSecretsLocked()
	}
	soleVoter := v.Leading && v.Cluster.Voters == 1 // its log has everything, unless it was rolled back
	for _, id := range slices.Sorted(maps.Keys(q.peers)) {
		p := q.peers[id]
		if !q.responds(p) {
			unreached := p.announced && p.heard.IsZero() && !p.lost.IsZero() && p.tenant == (tenant{})
			v.Overlooked += bit.Of(unreached && time.Now().Before(q.probation))
			continue
		}
		g, ours := &p.greeting, p.greeting.Cluster == q.meta.Cluster
		voter := slices.ContainsFunc(members, func(m member) bool { return m.Voter && m.ID == g.Server })
		v.Peers = append(v.Peers, membership.Peer{
			Server: g.Server, Cluster: g.cluster(), Last: g.Last, Legacy: g.Level < levelInherit, Replicates: g.Index > 0,
			Admissible: v.Leading && !voter && (g.key != "" || !q.demandsLocked()) && !q.tooOldLocked(p),
			SameSet:    !ours && q.sameSetLocked(p),
			Conflicts:  ours && (state.history.conflicts(g.Applied) || soleVoter && g.Applied.Index > last.Index),
		})
	}
	return v
}

// responds reports whether p replied to its last greeting, and recently. The caller holds mu.
func (q *Quorum) responds(p *peer) bool { return q.fresh(p) && p.lost.IsZero() && p.addr != "" }

// clusterLocked describes our cluster. The caller holds mu.
func (q *Quorum) clusterLocked(node *raftNode, state *agreedReplica, members []member) membership.Cluster {
	c := membership.Cluster{
		ID: q.meta.Cluster, Ready: q.meta.Ready, Decided: state.decided.Load(), HasLeader: node.leader() != "",
		Supersedes: q.meta.superseded(),
	}
	for _, m := range members {
		if !m.Voter {
			continue
		}
		c.Voters++
		if p := q.peers[myIDOf(m.ID)]; m.ID == node.id || p != nil && p.greeting.Server == m.ID && q.responds(p) {
			c.Live++
		}
	}
	return c
}

// memberLocked describes one of the members. The caller holds mu.
func (q *Quorum) memberLocked(m member, of []member, leading bool) membership.Member {
	is := membership.Member{Server: m.ID, Voter: m.Voter}
	switch p := q.peers[myIDOf(m.ID)]; {
	case m.ID == q.meta.serverID():
	case myIDOf(m.ID) == q.meta.MyID:
		is.Replaced = true
	case p == nil:
		is.Silent = time.Since(q.opened)
	case q.fresh(p) && p.greeting.Server != m.ID:
		is.Replaced = leading || p.twin != m.ID // the leader asks the member before it removes it
	case q.responds(p):
		is.Replaced = p.greeting.Cluster != q.meta.Cluster // its disk is from before it joined
	default:
		// Members that have exchanged their addresses are not gone.
		is.Replaced = p.tenant != (tenant{}) &&
			!slices.ContainsFunc(of, func(o member) bool { return o.ID == p.tenant.server && o.Addr != p.tenant.addr })
		if p.heard.IsZero() || !p.lost.IsZero() {
			is.Silent = time.Since(later(later(p.lost, p.said), q.opened))
		}
	}
	return is
}

// sameSetLocked reports whether p monitors all of our masters. Equal names alone prove nothing: p may
// belong to another deployment and have a reused address. The caller holds mu.
func (q *Quorum) sameSetLocked(p *peer) bool {
	return p.announced && !slices.ContainsFunc(q.local.Masters, func(m failover.Master) bool {
		return !slices.ContainsFunc(p.greeting.Masters, func(name string) bool {
			return name == m.Name || name == failover.ShardName(m.Name, 1) || m.Shard != nil && name == m.Shard.Cluster
		})
	})
}

// ForgetAbsent drops a peer that is no member of our cluster and has not been heard for
// peer-cleanup-after; it reports whether it did. A hello brings it back. Without a cluster
// all count that were ever known: two halves must not both form one.
func (q *Quorum) ForgetAbsent(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p, limit := q.peers[id], q.cfg.CleanupAfter
	if p == nil || q.node == nil || limit < 0 || p.calling {
		return false
	}
	if p.tenant != (tenant{}) {
		limit = membership.SurplusAfter
	}
	if time.Since(later(later(p.heard, p.met), q.started)) < limit {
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
