package appendonly

import (
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// This file copies the replication stream into an appender's buffer.

// Skip excludes n bytes of the replication stream, starting at offset at, from the AOF.
func (a *File) Skip(at replication.Offset, n int) {
	for _, t := range a.appenders() {
		if t != nil {
			t.skips = append(t.skips, skipRange{at: at, n: n})
		}
	}
}

// Insert appends b to the AOF only, ordered after everything currently in the replication stream.
func (a *File) Insert(b []byte) {
	a.Inserted++
	for _, t := range a.appenders() {
		if t == nil {
			continue
		}
		a.drainStream(t)
		if t.buf.Len() == 0 {
			t.since = a.loop.TurnMono
		}
		a.appendPrefix(t)
		t.buf.Append(b)
		t.offsetDirty, t.local = true, true
	}
}

// drainStream moves new replication stream data into t.buf, omitting the skipped ranges.
func (a *File) drainStream(t *appender) {
	began, from := t.buf.Len(), t.cursor.Pos()
	for p := t.cursor.Next(); len(p) > 0; p = t.cursor.Next() {
		if len(t.skips) > 0 {
			f := &t.skips[0]
			if f.at == t.cursor.Pos() {
				n := min(len(p), f.n)
				t.cursor.Advance(n)
				t.omitted += n
				f.at, f.n = f.at+replication.Offset(n), f.n-n
				if f.n == 0 {
					t.skips = t.skips[1:]
				}
				continue
			}
			p = p[:min(int64(len(p)), int64(f.at-t.cursor.Pos()))]
		}
		if t.buf.Len() == began {
			a.appendPrefix(t)
		}
		if t.omitted > 0 && t.batched {
			t.buf.Tail, t.omitted = aof.AppendOmitted(t.buf.Tail, t.omitted), 0
		}
		t.cursor.CopyTo(&t.buf, len(p))
	}
	a.rewrites.space.appended += int64(t.buf.Len() - began)
	if began == 0 {
		t.since = a.loop.TurnMono
	}
	t.offsetDirty = t.offsetDirty || t.buf.Len() > began || t.cursor.Pos() > from && (a.repl.IsMaster() || t.passedCheckpoint(from, a.repl.Stream().Size()))
}

// appendPrefix appends what must precede an iteration's writes: a timestamp annotation, if enabled, and
// a SELECT at the start of a file.
func (a *File) appendPrefix(t *appender) {
	if now := a.loop.TurnWall / 1000; a.cfg.AOFTimestampEnabled && now != t.lastTimestamp {
		t.lastTimestamp = now
		t.buf.Tail = appendTime(t.buf.Tail, now)
	}
	if t.db >= 0 {
		t.buf.Tail = aof.AppendSelect(t.buf.Tail, t.db)
		t.db, t.local = -1, true
	}
}
