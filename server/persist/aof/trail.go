package aof

import (
	"bytes"
	"strconv"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// lineagePrefix starts an annotation that holds a [lineage.Dataset]. A server monitored by sentinels
// writes one at the start of each file and whenever its replication ID changes.
const lineagePrefix = "LINEAGE "

// AppendLineage appends d, the dataset's replication history, as an AOF annotation.
func AppendLineage(b []byte, d lineage.Dataset) []byte {
	return append(b, "#"+lineagePrefix+d.String()+"\r\n"...)
}

// writtenPrefix starts an annotation that holds the offset after the last write. It precedes a position that is
// beyond that offset, so that the bytes in between do not count as writes after a restart.
const writtenPrefix = "WRITTEN "

// AppendWritten appends the offset after the last write as an AOF annotation.
func AppendWritten(b []byte, offset int64) []byte {
	return append(strconv.AppendInt(append(b, "#"+writtenPrefix...), offset, 10), "\r\n"...)
}

// Trail tracks a dataset's lineage (replication history) while its files are loaded. Unlike a
// [StreamPos], it stays valid after a power loss or a truncated tail, because it is a lower bound on
// the writes that the dataset holds. That is enough to compare datasets, but not for a partial resync.
type Trail struct {
	Dataset lineage.Dataset // as of the last annotation
	Extra   int64           // bytes of write commands after the last annotation
}

// Remark updates t from an annotation.
func (t *Trail) Remark(annotation []byte) {
	if text, ok := bytes.CutPrefix(annotation, []byte(lineagePrefix)); ok {
		*t = Trail{Dataset: lineage.Parse(string(text))}
		return
	}
	d := &t.Dataset
	if !d.Known() {
		return
	}
	if text, ok := bytes.CutPrefix(annotation, []byte(writtenPrefix)); ok {
		if n, err := strconv.ParseUint(string(text), 10, 62); err == nil {
			d.Offset, d.Written, t.Extra = max(d.Offset, int64(n)), max(d.Written, int64(n)), 0
		}
		return
	}
	at, _, ok := parsePosition(annotation)
	switch {
	case !ok:
	// The position contradicts the recorded history: an older Vedette version appended to the file.
	case at.ID != "" && at.ID != d.Chain.ID(), at.Offset < d.Offset:
		*t = Trail{}
	case t.Extra > 0:
		d.Offset, d.Written, t.Extra = at.Offset, at.Offset, 0
	default:
		d.Offset = at.Offset
	}
}

// Command accounts for a command of size bytes.
func (t *Trail) Command(name []byte, size int64) {
	if t.Dataset.Known() && !bytes.EqualFold(name, []byte("PUBLISH")) && !bytes.EqualFold(name, []byte("SELECT")) {
		t.Extra += size
	}
}
