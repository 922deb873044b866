package appendonly

import (
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// sharesHistory reports whether anybody has a part of the same stream, or we have to know it again.
func (a *File) sharesHistory() bool {
	return !a.repl.IsMaster() || len(a.repl.Replicas()) > 0 || a.repl.RecordsLineage()
}

// noteHistory appends a remark to what was taken from the stream: which history this is, and how
// far it has come. A replica that has got nothing but a PING since the last remark needs no new
// one: it would get the PING again.
func (a *File) noteHistory(t *tail, atEnd bool) {
	t.moved = false
	id := a.repl.Stream().ID()
	at := aof.StreamPos{ID: string(id), Offset: int64(t.cursor.Pos()), DB: max(a.host.StreamDB(), 0)}
	if d := a.repl.Stream().Dataset(); a.repl.RecordsLineage() && (t.lineageOf != id || t.skipped != d.Skipped) {
		t.buf, t.lineageOf, t.skipped = aof.AppendLineage(t.buf, d), id, d.Skipped
	}
	t.buf = at.Append(t.buf, string(t.history), atEnd)
	if !atEnd {
		t.history = id
	}
}
