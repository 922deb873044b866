package aof

import (
	"bytes"
	"fmt"
	"math"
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
	sameBoot  bool   // impliedID was written since the kernel started
}

// Prefixes of the position annotations. The final form is written at a graceful shutdown, when
// everything is fsynced, and has the replication ID, offset and selected database. While running, the
// first annotation uses the full form, which adds the kernel's boot ID: after a power loss, parts of
// the last second may be missing, which only a full sync can repair. Later annotations use the short
// form, which omits both IDs. A checksummed batch needs no boot ID, and has noBootID in its place.
const (
	finalPosPrefix = "REPL:"
	fullPosPrefix  = "REPL@"
	shortPosPrefix = "@"
	noBootID       = "-"
)

// ReplIDLength is the length of a replication ID in hexadecimal digits.
const ReplIDLength = 40

// Append appends p to b as an annotation. before is the ID in the file's last full-form annotation, or
// "". atEnd selects the final form, for a file that is fsynced and receives no more writes.
func (p StreamPos) Append(b []byte, before string, atEnd bool) []byte {
	return p.appendForm(b, before, atEnd, bootID)
}

// AppendInBatch is like Append for the end of a checksummed batch.
func (p StreamPos) AppendInBatch(b []byte, before string, atEnd bool) []byte {
	return p.appendForm(b, before, atEnd, func() string { return noBootID })
}

func (p StreamPos) appendForm(b []byte, before string, atEnd bool, boot func() string) []byte {
	switch {
	case atEnd:
		b = fmt.Appendf(b, "#%s%s ", finalPosPrefix, p.ID)
	case p.ID == before:
		b = append(b, "#"+shortPosPrefix...)
	default:
		b = fmt.Appendf(b, "#%s%s %s ", fullPosPrefix, boot(), p.ID)
	}
	b = strconv.AppendInt(b, p.Offset, 10)
	b = strconv.AppendInt(append(b, ' '), int64(p.DB), 10)
	return append(b, "\r\n"...)
}

// Read updates p from an annotation outside a batch, if that holds a valid position.
func (p *StreamPos) Read(annotation []byte) { p.ReadChecked(annotation, Unchecked) }

// ReadChecked is like Read for an annotation of any integrity.
func (p *StreamPos) ReadChecked(annotation []byte, integrity Integrity) {
	at, boot, ok := parsePosition(annotation)
	trusted := integrity == Verified
	switch {
	case bytes.HasPrefix(annotation, []byte(fullPosPrefix)):
		p.impliedID, p.sameBoot = at.ID, boot != "" && boot == bootID()
		fallthrough
	case bytes.HasPrefix(annotation, []byte(shortPosPrefix)):
		at.ID, trusted = p.impliedID, trusted || p.sameBoot
	default:
		trusted = true
	}
	switch {
	case ok && integrity == Edited:
		p.Forget()
	case ok && trusted && len(at.ID) == ReplIDLength:
		p.ID, p.Offset, p.DB = at.ID, at.Offset, at.DB
	}
}

// hasBootID reports whether annotation is the first position of a server that writes no checksums.
func hasBootID(annotation []byte) bool {
	rest, full := bytes.CutPrefix(annotation, []byte(fullPosPrefix))
	return full && !bytes.HasPrefix(rest, []byte(noBootID+" "))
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
	at.Offset, text = cutNumber(bytes.TrimSpace(text))
	db, text := cutNumber(text)
	at.DB = int(db)
	return at, boot, at.Offset >= 0 && at.DB >= 0 && len(text) == 0
}

// cutNumber parses a decimal number up to the next space. n is -1 if there is none.
func cutNumber(b []byte) (n int64, rest []byte) {
	if len(b) == 0 {
		return -1, nil
	}
	for i, c := range b {
		if c == ' ' && i > 0 {
			return n, b[i+1:]
		}
		if c-'0' > 9 || n >= math.MaxInt64/10 {
			return -1, nil
		}
		n = n*10 + int64(c-'0')
	}
	return n, nil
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
