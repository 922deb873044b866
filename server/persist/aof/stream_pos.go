package aof

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// StreamPos is where the replication stream was when a file was written.
//
// It does not follow from the length of the commands: parts of the stream are left out, and a
// replica adds writes of its own. So a remark behind the writes of each turn tells it. The remark
// counts if nothing follows it: then a restart, even after a crash, continues with a partial
// resynchronization. If a Redis has written to the file since, its commands follow the last remark,
// and replicas copy all data.
type StreamPos struct {
	ID     string // of the stream; "" unknown
	Offset int64  // -1 unknown
	DB     int    // the selected one

	goesOn string // the ID that later remarks leave out; "" none yet
}

// The remarks. At an orderly end all is on disk: id, offset and selected database follow. On the
// way the first of a file begins with the id of this boot, since after a power cut parts of the
// last second may be missing, which only a full synchronization mends. Later ones leave both
// ids out.
const (
	historyAtEnd  = "REPL:"
	historyOnWay  = "REPL@"
	historyGoesOn = "@"
)

// ReplIDLength is the number of digits of a replication id.
const ReplIDLength = 40

// Append appends p as a remark. before is the ID in the file's last remark on the way, "" for
// none; atEnd says that all of the file is on disk, and nothing will follow.
func (p StreamPos) Append(b []byte, before string, atEnd bool) []byte {
	switch {
	case atEnd:
		b = fmt.Appendf(b, "#%s%s ", historyAtEnd, p.ID)
	case p.ID == before:
		b = append(b, "#"+historyGoesOn...)
	default:
		b = fmt.Appendf(b, "#%s%s %s ", historyOnWay, bootID(), p.ID)
	}
	b = strconv.AppendInt(b, p.Offset, 10)
	b = strconv.AppendInt(append(b, ' '), int64(p.DB), 10)
	return append(b, "\r\n"...)
}

// Read takes the position out of a remark, if it has one.
func (p *StreamPos) Read(remark []byte) {
	at, boot, ok := parsePosition(remark)
	switch {
	case bytes.HasPrefix(remark, []byte(historyGoesOn)):
		at.ID = p.goesOn
	case bytes.HasPrefix(remark, []byte(historyOnWay)):
		if boot == "" || boot != bootID() {
			at.ID = ""
		}
		p.goesOn = at.ID
	}
	if ok && len(at.ID) == ReplIDLength {
		p.ID, p.Offset, p.DB = at.ID, at.Offset, at.DB
	}
}

// parsePosition reads any of the three remarks. The IDs are empty where the remark leaves them out.
func parsePosition(remark []byte) (at StreamPos, boot string, ok bool) {
	var text []byte
	if rest, ok := bytes.CutPrefix(remark, []byte(historyGoesOn)); ok {
		text = rest
	} else if rest, ok := bytes.CutPrefix(remark, []byte(historyAtEnd)); ok {
		at.ID, text = cutWord(rest)
	} else if rest, ok := bytes.CutPrefix(remark, []byte(historyOnWay)); ok {
		boot, rest = cutWord(rest)
		at.ID, text = cutWord(rest)
	}
	offset, db, _ := bytes.Cut(bytes.TrimSpace(text), []byte(" "))
	var err1, err2 error
	at.Offset, err1 = strconv.ParseInt(string(offset), 10, 64)
	at.DB, err2 = strconv.Atoi(string(db))
	return at, boot, err1 == nil && err2 == nil && at.Offset >= 0 && at.DB >= 0
}

// Forget is for a command that follows the last remark.
func (p *StreamPos) Forget() { p.ID, p.Offset = "", -1 }

func cutWord(b []byte) (word string, rest []byte) {
	first, rest, _ := bytes.Cut(b, []byte(" "))
	return string(first), rest
}

// bootID names the time since the machine has started; "" where that is not known.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return string(bytes.TrimSpace(id))
}
