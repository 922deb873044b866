package quorum

import (
	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/confedits"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// DirectivesOf returns the sentinel.conf directives for the masters in a, without discovered state such
// as addresses. Each master yields its monitor line, reduced to the quorum, and its settings.
func DirectivesOf(a *failover.Agreed) [][]string { return confedits.DirectivesOf(a) }

// Removals reports whether every edit is the removal of a master.
func Removals(edits []failover.Command) bool { return confedits.Removals(edits) }

// ReadBefore returns the sentinel.conf directives as last read or written before this start, in the
// format of [DirectivesOf]. It returns nil on the first start.
func (q *Quorum) ReadBefore() [][]string { return q.edits.ReadBefore() }

// Asked returns, by master name, the sentinel.conf settings that the failover state machine applies
// instead of this package, such as those of no-loss mode. See [failover.Asked].
func (q *Quorum) Asked() map[string]failover.Asked { return q.edits.Asked() }

// Edits returns the operator's uncommitted sentinel.conf changes. Config rewrites must preserve them
// until they are committed.
func (q *Quorum) Edits() []failover.Command { return q.edits.Edits() }

// SaveDirectives records the directives about to be written to sentinel.conf, as returned by
// [DirectivesOf]. Call it before a rewrite, and FileWritten after a successful one. It also persists
// new master addresses, because a sentinel restarts from its Raft store, which must not lag behind the
// file.
func (q *Quorum) SaveDirectives(lines [][]string) error {
	q.saver.saveSwitches()
	return q.edits.SaveDirectives(lines)
}

// FileWritten records that sentinel.conf was rewritten. From now on, restoring its previous contents
// counts as an edit.
func (q *Quorum) FileWritten() error { return q.edits.FileWritten() }

func (q *Quorum) editsCluster() confedits.Cluster {
	return confedits.Cluster{
		Propose:           q.proposer.propose,
		State:             func() *raftnode.State { _, state := q.raft.current(); return state },
		DroppedByMajority: q.peers.DroppedByMajority,
		SupportsReasons:   q.supportsReasons,
		ServersContradict: q.lifecycle.serversContradict,
	}
}
