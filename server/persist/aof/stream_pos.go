package aof

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// StreamPos is the replication position that corresponds to the end of a file.
//
// It cannot be derived from the file's size, because parts of the stream are omitted and a writable
// replica adds its own writes. An annotation after each event-loop iteration's writes therefore records
// it. The annotation is valid only if no command follows; a restart, even after a crash, can then use a
// partial resync. If Redis has since appended commands to the file, a full sync is needed.
type StreamPos struct {
	ID     string // replication ID, or "" if unknown
	Offset int64  // replication offset, or -1 if unknown
	DB     int    // selected database

	impliedID string // ID for annotations that omit the replication ID, or ""
}

// Prefixes of the position annotations. The final form is written at a graceful shutdown, when
// everything is fsynced, and has the replication ID, offset and selected database. While running, the
// first annotation uses the full form, which adds the kernel's boot ID: after a power loss, parts of
// the last second may be missing, which only a full sync can repair. Later annotations use the short
// form, which omits both IDs.
const (
	finalPosPrefix = "REPL:"
	fullPosPrefix  = "REPL@"
	shortPosPrefix = "@"
)

// ReplIDLength is the length of a replication ID in hexadecimal digits.
const ReplIDLength = 40

// Append appends p to b as an annotation. before is the ID in the file's last full-form annotation, or
// "". atEnd selects the final form, for a file that is fsynced and receives no more writes.
func (p StreamPos) Append(b []byte, before string, atEnd bool) []byte {
	switch {
	case atEnd:
		b = fmt.Appendf(b, "#%s%s ", finalPosPrefix, p.ID)
	case p.ID == before:
		b = append(b, "#"+shortPosPrefix...)
	default:
		b = fmt.Appendf(b, "#%s%s %s ", fullPosPrefix, bootID(), p.ID)
	}
	b = strconv.AppendInt(b, p.Offset, 10)
	b = strconv.AppendInt(append(b, ' '), int64(p.DB), 10)
	return append(b, "\r\n"...)
}

// Read updates p from an annotation, if that holds a valid position.
func (p *StreamPos) Read(annotation []byte) {
	at, boot, ok := parsePosition(annotation)
	switch {
	case bytes.HasPrefix(annotation, []byte(shortPosPrefix)):
		at.ID = p.impliedID
	case bytes.HasPrefix(annotation, []byte(fullPosPrefix)):
		if boot == "" || boot != bootID() {
			at.ID = ""
		}
		p.impliedID = at.ID
	}
	if ok && len(at.ID) == ReplIDLength {
		p.ID, p.Offset, p.DB = at.ID, at.Offset, at.DB
	}
}

// parsePosition parses any of the three position annotations. Omitted IDs are returned as "".
func parsePosition(annotation []byte) (at StreamPos, boot string, ok bool) {
	var text []byte
	if rest, ok := bytes.CutPrefix(annotation, []byte(shortPosPrefix)); ok {
		text = rest
	} else if rest, ok := bytes.CutPrefix(annotation, []byte(finalPosPrefix)); ok {
		at.ID, text = cutWord(rest)
	} else if rest, ok := bytes.CutPrefix(annotation, []byte(fullPosPrefix)); ok {
		boot, rest = cutWord(rest)
		at.ID, text = cutWord(rest)
	}
	offset, db, _ := bytes.Cut(bytes.TrimSpace(text), []byte(" "))
	var err1, err2 error
	at.Offset, err1 = strconv.ParseInt(string(offset), 10, 64)
	at.DB, err2 = strconv.Atoi(string(db))
	return at, boot, err1 == nil && err2 == nil && at.Offset >= 0 && at.DB >= 0
}

// Forget invalidates p. Call it when a command follows the last annotation.
func (p *StreamPos) Forget() { p.ID, p.Offset = "", -1 }

func cutWord(b []byte) (word string, rest []byte) {
	first, rest, _ := bytes.Cut(b, []byte(" "))
	return string(first), rest
}

// bootID returns the kernel's boot ID, or "" if it is unavailable.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return string(bytes.TrimSpace(id))
}
