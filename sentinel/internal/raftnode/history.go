package raftnode

import (
	"hash/fnv"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// Raft assumes that a disk keeps what it has acknowledged. A sentinel restored from a disk snapshot can
// elect a leader that lacks committed entries, or a second leader for one term. In the first case the
// leader truncates entries that others have applied. In the second case Raft notices nothing, because
// different entries have the same index and term. So members also compare what they have applied.

// maxCheckpoints is how many commands a peer may lag behind while its applied history can still be
// compared with ours.
const maxCheckpoints = 1024

// Checkpoint identifies the commands that were applied up to an index.
type Checkpoint struct {
	Index  uint64 `json:"index"`
	Digest uint64 `json:"digest"`
}

// history remembers what this sentinel has applied. It is safe for concurrent use.
type history struct {
	committed atomic.Uint64 // highest index ever applied, including before a restart
	truncated atomic.Bool

	mu     sync.Mutex   // guards recent
	recent []Checkpoint // one for each command, without gaps, oldest first
}

// record adds a checkpoint of the state, for comparison with peers, after a command is applied or a
// snapshot restored. Its digest covers the IDs of the most recent commands, which every Vedette version
// keeps in its snapshots.
func (h *history) record(a *failover.Agreed, restored bool) {
	digest := fnv.New64a()
	for i := range a.Answers {
		_, _ = io.WriteString(digest, a.Answers[i].ID)
	}
	h.committed.Store(max(h.committed.Load(), a.Index))
	h.mu.Lock()
	defer h.mu.Unlock()
	if restored {
		h.recent = nil
	}
	h.recent = append(h.recent[max(0, len(h.recent)+1-maxCheckpoints):], Checkpoint{a.Index, digest.Sum64()})
}

func (h *history) last() Checkpoint {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.recent) == 0 {
		return Checkpoint{}
	}
	return h.recent[len(h.recent)-1]
}

// conflicts reports whether a peer has applied different commands than this sentinel: its checkpoint c
// is within the retained index range but matches no local checkpoint.
func (h *history) conflicts(c Checkpoint) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := len(h.recent)
	return n > 0 && c.Index > 0 && h.recent[0].Index <= c.Index && c.Index <= h.recent[n-1].Index && !slices.Contains(h.recent, c)
}

// truncationDetector is a raft.LogStore that detects the truncation of applied entries.
type truncationDetector struct {
	raft.LogStore
	history *history
}

func (l truncationDetector) DeleteRange(from, to uint64) error {
	// Log compaction deletes from the first index. A deletion that starts later is a truncation.
	if first, err := l.FirstIndex(); err == nil && first < from && from <= l.history.committed.Load() {
		l.history.truncated.Store(true)
	}
	return l.LogStore.DeleteRange(from, to)
}

// LastPosition returns the end of the log. It does not read the disk, which may hang.
func (n *Node) LastPosition() membership.Position {
	stats := n.r.Stats()
	position := func(of string) (p membership.Position) {
		p.Term, _ = strconv.ParseUint(stats[of+"_term"], 10, 64)
		p.Index, _ = strconv.ParseUint(stats[of+"_index"], 10, 64)
		return p
	}
	entry, snapshot := position("last_log"), position("last_snapshot")
	if snapshot.Index > entry.Index {
		return snapshot
	}
	return entry
}

// Applied returns the checkpoint of the last applied command.
func (r *State) Applied() Checkpoint { return r.history.last() }

// Conflicts reports whether a peer with the checkpoint c has applied different commands.
func (r *State) Conflicts(c Checkpoint) bool { return r.history.conflicts(c) }

// HighestApplied returns the highest index ever applied, including before a restart.
func (r *State) HighestApplied() uint64 { return r.history.committed.Load() }

// Truncated reports whether the leader lacks entries that were applied here.
func (r *State) Truncated() bool { return r.history.truncated.Load() }

// MarkTruncated makes Truncated return true.
func (r *State) MarkTruncated() { r.history.truncated.Store(true) }
