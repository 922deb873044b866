package appendonly

import (
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// needsOffsets reports whether the AOF must record replication offsets: the server is a replica, has
// replicas or observers, or records its replication history (lineage).
func (a *File) needsOffsets() bool {
	return !a.repl.IsMaster() || len(a.repl.Consumers()) > 0 || a.repl.RecordsLineage()
}

// idleOffsetInterval is the least time between annotations that follow no data, on a master in no-loss mode
// with appendfsync always. Every batch of reads adds a GETACK to its replication stream, and would otherwise
// cost an fsync.
const idleOffsetInterval = 100 * time.Millisecond

// offsetDue reports whether to annotate t now. Other masters never defer that: they resume their role after a
// crash, and replicas that are ahead would need a full sync.
func (a *File) offsetDue(t *appender) bool {
	mayDefer := a.syncAlways() && a.repl.Leads() && t.buf.Len() == 0 && t.annotatedID == a.repl.Stream().ID()
	return t.offsetDirty && (!mayDefer || a.loop.TurnMono-t.annotatedAt >= idleOffsetInterval)
}

// Durable reports whether all writes up to the replication offset are fsynced. It does not wait for a deferred
// annotation.
func (a *File) Durable(offset replication.Offset) bool {
	t := a.active
	if t == nil {
		return false
	}
	idle := t.buf.Len() == 0 && !t.writing && a.synced >= t.written.At
	return offset <= a.synced || idle && offset <= t.cursor.Pos()
}

// annotateOffset appends an annotation with the replication ID and offset to t.buf. A replica that has
// received only PINGs since the last annotation needs no new one, because a partial resync would just
// resend them.
func (a *File) annotateOffset(t *appender, atEnd bool) {
	t.offsetDirty, t.annotatedAt = false, a.loop.TurnMono
	id, hasCommands := a.repl.Stream().ID(), t.buf.Len() > 0
	at := aof.StreamPos{ID: string(id), Offset: int64(t.cursor.Pos()), DB: max(a.host.StreamDB(), 0)}
	if d := a.repl.Stream().Dataset(); a.repl.RecordsLineage() && (t.lineageID != id || t.skipped != d.Skipped) {
		t.buf.Tail, t.lineageID, t.skipped = aof.AppendLineage(t.buf.Tail, d), id, d.Skipped
	}
	if s := a.repl.Stream(); hasCommands && a.repl.RecordsLineage() && s.Written() < t.cursor.Pos() && !s.Pinned() {
		t.buf.Tail = aof.AppendWritten(t.buf.Tail, int64(s.Written()))
	}
	if batched := a.cfg.AppendFsync == config.FsyncAlways && a.Flushes(); batched != t.batched {
		t.batched, t.annotatedID = batched, ""
	}
	if t.batched && t.local {
		t.buf.Tail = aof.AppendLocal(t.buf.Tail)
	}
	if t.omitted, t.local = 0, false; t.batched {
		t.buf.Tail = at.AppendInBatch(t.buf.Tail, string(t.annotatedID), atEnd)
	} else {
		t.buf.Tail = at.Append(t.buf.Tail, string(t.annotatedID), atEnd)
	}
	if !atEnd {
		t.annotatedID = id
	}
}

// prepareWrite makes the next write a checksummed batch, if the buffered data ends with a position for one.
func (t *appender) prepareWrite() { t.log.SetBatched(t.batched && !t.offsetDirty) }

// passedCheckpoint reports whether t has entered another quarter of a backlog since the offset from. A replica then
// records its offset even without a write, because its master could not resend arbitrarily many GETACKs.
func (t *appender) passedCheckpoint(from replication.Offset, backlogSize int64) bool {
	interval := replication.Offset(max(backlogSize/4, 1))
	return t.cursor.Pos()/interval != from/interval
}

// seek prepares t for the stream's move to another offset, at which db is selected. Later offsets will belong to
// other bytes, so neither t nor its running jobs may report them as durable.
func (t *appender) seek(to replication.Offset, db int, running []*job) {
	for _, p := range []*Place{&t.written, &t.synced, &t.releasable} {
		p.At = min(p.At, to)
	}
	for _, j := range running {
		if j.appender == t {
			j.end.At = min(j.end.At, to)
		}
	}
	t.db, t.skips, t.lineageID, t.offsetDirty, t.local = db, nil, "", true, true
}
