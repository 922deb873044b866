package replication

import "github.com/vedette-ha/vedette/internal/resp"

// A server whose files were damaged starts empty, although it may have acknowledged writes. Until a full sync has
// ended that, it gives nothing out, refuses promotion, and syncs only from a master that the sentinels have confirmed.

var errDamaged = resp.NewError("ERR This server cannot be the master: its data files are damaged. Repair them, or move them away, and restart it")

// MarkDamaged records that the server has started without the data in its files.
func (n *Node) MarkDamaged() { n.guard.damaged = true }

// Damaged reports whether that is so, and no full sync has followed.
func (n *Node) Damaged() bool { return n.guard.damaged }

// priority returns the replica-priority to report. Sentinels of every version respect 0.
func (n *Node) priority() int {
	if n.Damaged() {
		return 0
	}
	return n.conf.Priority
}
