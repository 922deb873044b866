package aof

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/rope"
)

// A batch is the data of one write: whole transactions, followed by their [StreamPos]. It is preceded by
//
//	#BATCH <file offset of this line> <length of the batch> <CRC-32C of the batch>
//
// in decimal. Everything before a batch is fsynced before the batch can be loaded, so a power failure damages
// only the final one. The file offset reveals that earlier data was removed or inserted.
const batchPrefix = "#BATCH "

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Integrity is what the checksums prove about an entry.
type Integrity int

const (
	// Unchecked entries are in no batch.
	Unchecked Integrity = iota
	// Verified entries are in a batch that is as the server wrote it.
	Verified
	// Edited entries are in a batch that has changed its length or offset. Their commands may have been
	// acknowledged, but their positions do not describe the dataset.
	Edited
)

type batchHeader struct{ offset, length, sum int64 }

// appendBatchHeader appends the header for a batch that is written at a file offset.
func appendBatchHeader(b []byte, offset int64, batch *rope.Buffer) []byte {
	var sum uint32
	for _, p := range batch.Pieces() {
		sum = updateChecksum(sum, p)
	}
	b = strconv.AppendInt(append(b, batchPrefix...), offset, 10)
	b = strconv.AppendInt(append(b, ' '), int64(batch.Len()), 10)
	b = strconv.AppendInt(append(b, ' '), int64(updateChecksum(sum, batch.Tail)), 10)
	return append(b, "\r\n"...)
}

// updateChecksum works in steps, because the runtime cannot preempt the assembly of package crc32.
func updateChecksum(sum uint32, p []byte) uint32 {
	for step := range slices.Chunk(p, rope.Large) {
		sum = crc32.Update(sum, castagnoli, step)
	}
	return sum
}

func parseBatchHeader(annotation []byte) (h batchHeader, ok bool) {
	rest, ok := bytes.CutPrefix(annotation, []byte(batchPrefix[1:]))
	if !ok {
		return h, false
	}
	h.offset, rest = cutNumber(rest)
	h.length, rest = cutNumber(rest)
	h.sum, rest = cutNumber(rest)
	return h, min(h.offset, h.length, h.sum) >= 0 && h.length < 1<<(strconv.IntSize-2) && len(rest) == 0
}

// StartsBatch reports whether c is the header of a checksummed batch.
func (c Command) StartsBatch() bool {
	_, ok := parseBatchHeader(c.Remark)
	return ok
}

// Integrity describes the last entry that Next returned.
func (r *Reader) Integrity() Integrity { return r.integrity }

// ForReplica makes r report a final batch that lacks its end as torn, even if an edit could explain it. The master
// sends its commands again, whereas keeping them would lead to a full sync, which discards them too.
func (r *Reader) ForReplica() { r.replica = true }

// checkEntry determines the integrity of e, the next n bytes. If e is a header, it verifies the whole batch.
func (r *Reader) checkEntry(e *Command, n int) error {
	if r.integrity == Verified && e.Offset < r.batchEnd {
		return nil
	}
	h, ok := parseBatchHeader(e.Remark)
	if !ok {
		// The end of an edited batch is unknown, until a server without checksums begins to append.
		if r.integrity == Verified || hasBootID(e.Remark) {
			r.integrity = Unchecked
		}
		return nil
	}
	length := int(h.length)
	for need := n + length + len(batchPrefix); r.end-r.pos < need && !r.eof; {
		if err := r.fill(need); err != nil {
			return fmt.Errorf("read %s: %w", r.name, err)
		}
	}
	e.Remark = r.buf[r.pos+1:][:len(e.Remark)] // fill moves the data
	data := r.buf[r.pos+n : r.end]
	r.integrity, r.batchEnd = Edited, e.Offset+int64(n+length)
	if len(data) < length || int64(updateChecksum(0, data[:length])) != h.sum {
		return r.invalidBatch(data, length)
	}
	if h.offset == e.Offset {
		r.integrity = Verified
	}
	return nil
}

// invalidBatch returns the error for a batch that does not match its header, or nil if it may have been edited.
// data follows the header, and is longer than length unless the file ends there.
//
// A torn batch was never acknowledged, and is dropped. But an operator may have removed a command, and Redis or
// an older version may have truncated the batch and appended acknowledged writes. In doubt the commands are kept,
// which costs a full sync, unless none of them is complete or the master will send them again.
func (r *Reader) invalidBatch(data []byte, length int) error {
	s := r.survey(data, length)
	complete := s.parsed == length
	switch {
	case s.superseded, complete && !s.endsWithAnnotation:
		return nil
	case len(data) > length:
		if !complete && !bytes.HasPrefix(data[length:], []byte(batchPrefix)) {
			return nil
		}
		return &Error{File: r.name, Offset: r.Offset(), At: r.Offset(), Command: r.Offset(), Batch: true,
			Reason: "a batch does not match its checksum; if it was edited on purpose, delete its #BATCH line"}
	case s.malformed && bytes.Contains(data[s.parsed:], []byte(batchPrefix)):
		return nil // it is not the final batch, and the parser reports the damage
	case len(data) < length:
		wellFormed := s.parsed == len(data) && !s.inTransaction
		mayBeEdited := wellFormed || s.writeAfterSelect || s.hasWrite && data[len(data)-1] == '\n'
		if wellFormed && s.endsWithAnnotation || mayBeEdited && !r.replica {
			return nil
		}
	case s.writeAfterSelect && !complete && !s.malformed:
		return nil
	}
	return r.tornBatchError()
}

func (r *Reader) tornBatchError() error {
	e := r.truncatedError()
	e.Batch, e.Reason = true, "the final batch is incomplete or does not match its checksum, as after a power loss"
	return e
}

// batchSurvey describes the well-formed entries at the start of an invalid batch.
type batchSurvey struct {
	parsed             int  // their length in bytes
	malformed          bool // a syntax error follows them
	superseded         bool // a later write begins within the batch's declared length
	hasWrite           bool // outside a transaction, or in a complete one
	inTransaction      bool
	writeAfterSelect   bool // every server appends a SELECT before its first write
	endsWithAnnotation bool
}

func (r *Reader) survey(data []byte, length int) (s batchSurvey) {
	for selected := false; s.parsed < length; {
		c, n, _, bad := r.parse(data[s.parsed:min(len(data), length)])
		s.malformed = bad != nil
		s.superseded = bytes.HasPrefix(data[s.parsed:], []byte(batchPrefix)) || hasBootID(c.Remark)
		switch {
		case n == 0 || s.superseded:
			return s
		case c.Args == nil:
		case bytes.EqualFold(c.Args[0], []byte("SELECT")):
			selected = true
		case bytes.EqualFold(c.Args[0], []byte("MULTI")):
			s.inTransaction = true
		case !s.inTransaction || bytes.EqualFold(c.Args[0], []byte("EXEC")):
			s.hasWrite, s.writeAfterSelect, s.inTransaction = true, selected, false
		}
		s.parsed, s.endsWithAnnotation = s.parsed+n, c.Args == nil
	}
	return s
}

// sectorSize is the smallest unit that a disk writes, in bytes.
const sectorSize = 512

// atLostHeader reports whether the syntax error at byte at of the next entry is an unwritten sector where the
// header of a batch was due.
func (r *Reader) atLostHeader(at int) (bool, error) {
	if !r.atBatchBoundary(at) {
		return false, nil
	}
	end := at + sectorSize - int((r.Offset()+int64(at))%sectorSize)
	for r.end-r.pos < end && !r.eof {
		if err := r.fill(end); err != nil {
			return false, err
		}
	}
	return len(bytes.TrimLeft(r.buf[r.pos+at:min(r.pos+end, r.end)], "\x00")) == 0, nil
}

// atBatchBoundary reports whether a verified batch has just ended, and the next n bytes could begin another.
func (r *Reader) atBatchBoundary(n int) bool {
	n = min(n, len(batchPrefix))
	return r.integrity == Verified && r.Offset() == r.batchEnd && string(r.buf[r.pos:r.pos+n]) == batchPrefix[:n]
}

// lostHeaderError reports a torn batch, unless another one follows. It consumes the input.
func (r *Reader) lostHeaderError() error {
	at, torn := r.Offset(), r.tornBatchError()
	for r.pos++; !bytes.Contains(r.buf[r.pos:r.end], []byte(batchPrefix)); {
		if r.eof {
			return torn
		}
		r.pos = max(r.pos, r.end-len(batchPrefix))
		if err := r.fill(readAhead); err != nil {
			return fmt.Errorf("read %s: %w", r.name, err)
		}
	}
	return &Error{File: r.name, Offset: at, At: at, Command: at, Batch: true, Reason: "the header of a batch is overwritten with zeros"}
}
