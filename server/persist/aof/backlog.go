package aof

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// The commands of a checksummed batch are those of the replication stream, except where these annotations say
// otherwise.
const (
	// omittedPrefix is followed by the length of the PINGs and GETACKs that precede the next command. Those that
	// precede a position need no annotation.
	omittedPrefix = "OMITTED "
	// localRemark says that the commands since the last position differ from the stream.
	localRemark = "LOCAL"
)

// AppendOmitted appends the annotation for n bytes of the stream that carry no data.
func AppendOmitted(b []byte, n int) []byte {
	return append(strconv.AppendInt(append(b, "#"+omittedPrefix...), int64(n), 10), "\r\n"...)
}

// AppendLocal appends the annotation for commands that differ from the stream. It must precede their position.
func AppendLocal(b []byte) []byte { return append(b, "#"+localRemark+"\r\n"...) }

// Backlog rebuilds the end of the replication stream from the last entries of an AOF. Servers that crash together
// differ by their last writes, and would otherwise need a full sync. Padding, which replicas count and ignore,
// stands in for the omitted bytes. Whatever it cannot account for discards all that precedes it.
type Backlog struct {
	Size int64 // how many bytes are wanted

	stream   []byte
	anchored bool // a verified position has been read, and stream[:complete] ends at it
	complete int
	offset   int64
}

// Add accounts for the next entry, which is length bytes long.
func (b *Backlog) Add(c *Command, length int64, integrity Integrity) {
	at, _, isPosition := parsePosition(c.Remark)
	switch {
	// The full form of a position follows a restart or a new replication ID.
	case integrity != Verified, length > b.Size, string(c.Remark) == localRemark, bytes.HasPrefix(c.Remark, []byte(fullPosPrefix)):
		b.discard()
	case !b.anchored:
	case c.Args != nil:
		before := len(b.stream)
		if b.stream = resp.AppendCommand(b.stream, c.Args...); int64(len(b.stream)-before) != length {
			b.discard()
		}
	case bytes.HasPrefix(c.Remark, []byte(omittedPrefix)):
		n, _ := cutNumber(c.Remark[len(omittedPrefix):])
		b.pad(n)
	case isPosition:
		b.pad(at.Offset - b.offset - int64(len(b.stream)-b.complete))
	}
	if isPosition && integrity == Verified {
		if int64(len(b.stream)) > 2*b.Size {
			b.stream = slices.Delete(b.stream, 0, len(b.stream)-int(b.Size))
		}
		b.anchored, b.complete, b.offset = true, len(b.stream), at.Offset
	}
}

// paddingEnd is the shortest command that is omitted.
const paddingEnd = "*1\r\n$4\r\nPING\r\n"

// pad appends n bytes of padding: newlines, and a PING. A reader can start at any boundary of the omitted commands,
// because none lies inside that PING. And it records no offset before it has the PING, which ends at a boundary.
func (b *Backlog) pad(n int64) {
	if n < 0 || n > b.Size-int64(len(b.stream)-b.complete) {
		b.discard()
		return
	}
	b.stream = append(b.stream, bytes.Repeat([]byte{'\n'}, int(n))...)
	if int(n) >= len(paddingEnd) {
		copy(b.stream[len(b.stream)-len(paddingEnd):], paddingEnd)
	}
}

func (b *Backlog) discard() { b.stream, b.anchored, b.complete = b.stream[:0], false, 0 }

// Before returns the bytes of the stream that end at offset, or nil if the last position was another.
func (b *Backlog) Before(offset int64) []byte {
	if offset != b.offset {
		return nil
	}
	return b.stream[max(0, int64(b.complete)-b.Size):b.complete]
}
