package peers

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// MemberBelowLevel returns the address of a member that has not announced support for level, a version
// of the Raft log format. It returns "" if all have.
func (t *Table) MemberBelowLevel(level int) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.memberBelowLevelLocked(level)
}

// memberBelowLevelLocked is MemberBelowLevel for callers that hold mu.
func (t *Table) memberBelowLevelLocked(level int) string {
	const unknown = "an unknown address"
	if t.node == nil {
		if t.meta().Cluster == "" {
			return ""
		}
		return unknown
	}
	members := t.node.Configuration()
	if len(members) == 0 {
		return unknown
	}
	for _, m := range members {
		switch p := t.peers[MyIDOf(m.ID)]; {
		case m.ID == t.meta().ServerID():
		case p == nil:
			return cmp.Or(m.Addr, unknown)
		case p.handshake.Server != m.ID || p.handshake.Level < level:
			return cmp.Or(p.addr, m.Addr, unknown)
		}
	}
	return ""
}

// KnownBelowLevel reports whether a member has announced that it supports only Raft log formats
// older than level.
func (t *Table) KnownBelowLevel(level int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.node != nil && slices.ContainsFunc(t.node.Configuration(), func(m raftnode.Member) bool {
		p := t.peers[MyIDOf(m.ID)]
		return p != nil && p.handshake.Server == m.ID && p.handshake.Level < level
	})
}

// tooOldLocked reports whether p cannot join because the replicated state requires a newer Raft log
// format (feature level) than p supports. The caller holds mu.
func (t *Table) tooOldLocked(p *peer) bool {
	if t.state != nil && t.state.Uncompacted() > 0 && p.handshake.Level < featurelevel.Consistency {
		// p can join once the entries that it cannot apply are compacted into a snapshot.
		return true
	}
	if t.state == nil || p.handshake.Level >= t.state.Level() {
		return false
	}
	if !p.tooOld {
		p.tooOld = true
		t.log.Warn().Str("peer", p.id).Str("addr", p.addr).
			Msg("a sentinel cannot join: its version does not support a feature in use (no-loss mode, no-loss-prefer consistency, Redis Cluster supervision, zones, or managed settings and users)")
	}
	return true
}

// AwaitsHandshakes reports whether Raft has just started and a member has yet to announce which version
// of the Raft log format it supports.
func (t *Table) AwaitsHandshakes() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.memberBelowLevelLocked(featurelevel.Reasons) != "" && time.Since(t.openedAt) < t.cfg.HelloPeriod
}
