package replication

// In no-loss mode with appendfsync always a copy outlives its process. A replica then acknowledges only what
// is on its disk, so that after a power cut every member of the in-sync set has every acknowledged write.

// durableOffset returns how much of the stream a replica may acknowledge.
func (n *Node) durableOffset() Offset {
	end := n.stream.Offset()
	if !n.keep.on || !n.conf.Durable {
		return end
	}
	switch synced, complete := n.opt.AOFOffset(); {
	case !complete:
		return 0
	case synced < n.stream.written:
		return synced
	}
	return end // what follows changes no data
}

// recovery is the state of a copy that was recovered from disk. The directory may have been rolled back, so
// sentinels do not trust the copy alone until it leads or has caught up with a leader.
type recovery struct {
	pending bool
	// fenced: the term on disk may be as old as the data, so it follows no leader until a sentinel has
	// told it the current one.
	fenced bool
	linked bool   // it has reached a leader
	target Offset // which had this offset then
}

// recovered reports whether our copy is still in that state.
func (n *Node) recovered() bool {
	r := n.keep.recovery
	return r.pending && !(r.linked && n.stream.Offset() >= r.target)
}

// keepsCopy reports whether the copy outlives the attempt's full synchronization. A durable one does: its
// old files stay until the new ones are complete, and both hold every write that it has acknowledged. With a
// new ID it would not count if the power failed before the Raft log had that ID.
func (a *Attempt) keepsCopy() bool { return a.meets != nil && a.conf.Durable }
