package aof

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// lineageRemark precedes the text of a [lineage.Dataset]. A monitored server writes one at the start of
// each file and whenever its replication ID changes.
const lineageRemark = "LINEAGE "

// AppendLineage appends d as an annotation.
func AppendLineage(b []byte, d lineage.Dataset) []byte {
	return append(b, "#"+lineageRemark+d.String()+"\r\n"...)
}

// Trail follows the lineage of a dataset while its files are read. Unlike a [StreamPos] it survives a
// power cut and a truncated tail: it says which writes the dataset holds at least. That is enough to
// compare it with others, but not to continue the stream.
type Trail struct {
	Dataset lineage.Dataset // as of the last annotation
	Extra   int64           // bytes of writes after that
}

// Remark takes in an annotation.
func (t *Trail) Remark(remark []byte) {
	if text, ok := bytes.CutPrefix(remark, []byte(lineageRemark)); ok {
		*t = Trail{Dataset: lineage.Parse(string(text))}
		return
	}
	d := &t.Dataset
	if !d.Known() {
		return
	}
	at, _, ok := parsePosition(remark)
	switch {
	case !ok:
	case at.ID != "" && at.ID != d.Chain.ID(), at.Offset < d.Offset: // an older version continued the file
		*t = Trail{}
	case t.Extra > 0:
		d.Offset, d.Written, t.Extra = at.Offset, at.Offset, 0
	default:
		d.Offset = at.Offset
	}
}

// Command takes in a command of size bytes.
func (t *Trail) Command(name []byte, size int64) {
	if t.Dataset.Known() && !bytes.EqualFold(name, []byte("PUBLISH")) && !bytes.EqualFold(name, []byte("SELECT")) {
		t.Extra += size
	}
}
