package replication

import "time"

// A restore replaces the dataset of a running master. In the replication history it is a write that the
// stream does not contain, so every replica needs a full sync to get it.

// restore is the Node's view of restores.
type restore struct {
	running bool
	id      ReplID // replication ID that the last restore created, or ""
}

// BeginRestore prevents role changes (see [Node.Loads]) and new snapshots for full syncs until
// EndRestore.
func (n *Node) BeginRestore() { n.restore.running = true }

// EndRestore ends the restore, whether it succeeded or not.
func (n *Node) EndRestore() { n.restore.running = false }

// CommitRestore records that the dataset has been replaced, and disconnects all replicas and observers.
// The new dataset is ahead of every earlier one (see lineage.Compare), but none of them can reach it by
// a partial resync. The caller must have closed its own cursors.
func (n *Node) CommitRestore(now time.Time) {
	// The next snapshot waits only for the replicas that are disconnected now.
	n.expected = expectedReplicas{ticked: true}
	n.dropReplicas(now)
	n.sync = nil
	n.stream.forkWithWrite()
	n.restore.id = n.stream.id
}

// OfferSnapshot lets replicas share a snapshot that the caller starts now and writes to a file, which saves
// a second pass over a restored dataset. They can attach until the caller reports the result with
// SyncFile or SyncFailed. It returns nil if the stream is inactive.
func (n *Node) OfferSnapshot() *Sync {
	if !n.stream.Active() {
		return nil
	}
	n.stream.SetDB(-1)
	n.sync = &Sync{Target: ToFile, ReplID: n.stream.id, Offset: n.stream.Offset(), StreamDB: -1, Transfer: newTransfer(n.opt.Wake, nil),
		fieldTTLs: n.opt.FieldTTLs != nil && n.opt.FieldTTLs(), offered: true}
	for _, r := range n.consumers {
		if r.state == WaitStart {
			n.attachToRunningSync(r)
		}
	}
	return n.sync
}

// forkWithWrite starts a new replication ID whose first byte stands for a write that is not in the
// stream. It clears the backlog and the secondary ID.
func (s *Stream) forkWithWrite() {
	if len(s.cursors) > 0 {
		panic("replication: history forked while a cursor is open")
	}
	s.branch(s.newID().discontinuous())
	s.id2, s.id2End, s.db = "", 0, -1
	s.written, s.endsWithControl = s.ring.end+1, false
	s.restartAt(s.written)
}
