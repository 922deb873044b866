package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Error reports truncation or corruption in an AOF file.
type Error struct {
	File   string // name passed to NewReader
	Offset int64  // start of the unusable data; everything before it is valid
	Reason string

	// CutOff is true if the file is merely truncated, as after a crash. All complete writes are before
	// Offset.
	CutOff bool
	// At is the offset at which the error was detected, at or after Offset.
	At int64
	// Command is the offset of the offending command. Inside a transaction, it can be greater than
	// Offset.
	Command int64
	// Batch is true if the error concerns a whole checksummed batch, of which no entry was returned.
	Batch bool
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s: at offset %d: %s", e.File, e.Offset, e.Reason)
}

// DamageError marks an error as proof that a file of the AOF is missing, truncated or malformed.
type DamageError struct{ Err error }

func (e DamageError) Error() string { return e.Err.Error() }

// Unwrap returns the marked error.
func (e DamageError) Unwrap() error { return e.Err }

// Command is an AOF entry: a command or an annotation (a line that starts with '#').
type Command struct {
	Args   [][]byte // valid until the next call to Next; nil for an annotation
	Remark []byte   // annotation text, without '#' and the line ending
	Offset int64    // file offset of the entry
	Lines  int      // number of protocol lines
}

// Reader parses the entries of an AOF file. Its memory use is a small multiple of the longest command or
// batch, and never more than that of the file, regardless of the lengths that a corrupt file declares.
type Reader struct {
	src  io.Reader
	name string

	buf      []byte
	pos, end int   // buf[pos:end] has not been returned yet
	base     int64 // offset of buf[0]
	eof      bool

	args  [][]byte
	multi int64 // offset of the open MULTI, or -1

	integrity Integrity // of the last entry
	batchEnd  int64     // offset at which the last batch ends according to its header
	replica   bool
}

// readAhead is the read buffer size in bytes.
const readAhead = 256 << 10

// NewReader returns a Reader for src, which is positioned at offset from in the named file.
func NewReader(src io.Reader, name string, from int64) *Reader {
	return &Reader{src: src, name: name, base: from, buf: make([]byte, readAhead), multi: -1}
}

// Offset returns the file offset after the last entry returned.
func (r *Reader) Offset() int64 { return r.base + int64(r.pos) }

// InTransaction reports whether a MULTI is open. Its commands must not take effect unless EXEC follows.
func (r *Reader) InTransaction() bool { return r.multi >= 0 }

// Next returns the next entry. The error is io.EOF at the end of a valid file, an *Error for an invalid
// one, or an I/O error.
func (r *Reader) Next() (Command, error) {
	for {
		if r.pos == r.end && r.eof {
			return Command{}, r.atEnd()
		}
		e, n, need, bad := r.parse(r.buf[r.pos:r.end])
		switch {
		case bad != nil:
			return Command{}, r.corruptError(bad)
		case n > 0:
			e.Offset = r.Offset()
			if err := r.checkEntry(&e, n); err != nil {
				return Command{}, err
			}
			r.pos += n
			r.trackMulti(e)
			return e, nil
		case r.eof && r.atBatchBoundary(r.end-r.pos):
			return Command{}, r.tornBatchError()
		case r.eof:
			return Command{}, r.truncatedError()
		}
		if err := r.fill(need); err != nil {
			return Command{}, fmt.Errorf("read %s: %w", r.name, err)
		}
	}
}

// trackMulti updates the transaction state on MULTI and EXEC.
func (r *Reader) trackMulti(e Command) {
	if len(e.Args) != 1 {
		return
	}
	switch {
	case bytes.EqualFold(e.Args[0], []byte("MULTI")):
		r.multi = e.Offset
	case bytes.EqualFold(e.Args[0], []byte("EXEC")):
		r.multi = -1
	}
}

// atEnd returns io.EOF, or an *Error if the file ends inside a transaction.
func (r *Reader) atEnd() error {
	if r.multi < 0 {
		return io.EOF
	}
	return &Error{File: r.name, Offset: r.multi, At: r.Offset(), Command: r.Offset(), CutOff: true,
		Reason: "the file ends within a transaction"}
}

// truncatedError returns the error for a file that ends in the middle of an entry.
func (r *Reader) truncatedError() *Error {
	at := r.Offset()
	if r.multi >= 0 {
		at = r.multi
	}
	return &Error{File: r.name, Offset: at, At: r.base + int64(r.end), Command: r.Offset(), CutOff: true,
		Reason: "the file ends within a command"}
}

// syntaxError is the position and cause of a parse error.
type syntaxError struct {
	at     int // relative to the start of the command
	reason string
}

func syntaxErrorf(at int, format string, args ...any) *syntaxError {
	return &syntaxError{at, fmt.Sprintf(format, args...)}
}

// corruptError converts a parse error to an *Error. If only zeros remain, it reports truncation
// instead, because some file systems zero-fill unwritten data after a power loss.
func (r *Reader) corruptError(bad *syntaxError) error {
	at := r.Offset()
	switch lost, err := r.atLostHeader(bad.at); {
	case err != nil:
		return fmt.Errorf("read %s: %w", r.name, err)
	case lost:
		return r.lostHeaderError()
	}
	zeros, err := r.onlyZeros(r.buf[r.pos+bad.at : r.end])
	if err != nil {
		return fmt.Errorf("read %s: %w", r.name, err)
	}
	if zeros {
		e := r.truncatedError()
		e.Reason = "only zeros follow, as after a power loss"
		return e
	}
	return &Error{File: r.name, Offset: at, At: at + int64(bad.at), Command: at, Reason: bad.reason}
}

// onlyZeros reports whether rest and the remainder of the file are all zeros. It consumes the input, so
// the Reader is unusable afterwards.
func (r *Reader) onlyZeros(rest []byte) (bool, error) {
	var block [4 << 10]byte
	for {
		if len(bytes.TrimLeft(rest, "\x00")) > 0 {
			return false, nil
		}
		if r.eof {
			return true, nil
		}
		n, err := r.src.Read(block[:])
		rest, r.eof = block[:n], err != nil
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
	}
}

// fill reads more input, aiming for need buffered bytes. The buffer grows to at most twice the data
// actually read.
func (r *Reader) fill(need int) error {
	have := r.end - r.pos
	if r.pos > 0 {
		rope.Copy(r.buf, r.buf[r.pos:r.end])
		r.base += int64(r.pos)
		r.pos, r.end = 0, have
	}
	switch {
	case have == len(r.buf):
		more := min(max(need-have, readAhead), max(have, readAhead))
		r.buf = rope.Grow(r.buf, more)[:have+more]
	case len(r.buf) > 4*readAhead && need <= readAhead && have <= readAhead:
		r.buf = append(make([]byte, 0, readAhead), r.buf[:have]...)[:readAhead] // shrink after a huge command
	}
	for {
		n, err := r.src.Read(r.buf[r.end:])
		r.end += n
		switch {
		case errors.Is(err, io.EOF):
			r.eof = true
			return nil
		case err != nil:
			return err
		case r.end-r.pos >= need || r.end == len(r.buf):
			return nil
		}
	}
}

// parse parses the entry at the start of b and returns its length n. If b is incomplete, n is 0 and
// need is a lower bound on the entry's length.
func (r *Reader) parse(b []byte) (c Command, n, need int, bad *syntaxError) {
	if len(b) == 0 {
		return c, 0, 1, nil
	}
	if b[0] == '#' {
		return parseAnnotation(b)
	}
	if b[0] != '*' {
		return c, 0, 0, syntaxErrorf(0, "a command must begin with '*', got %q", b[0])
	}
	count, at, bad := parseLength(b, 0)
	if at == 0 {
		return c, 0, len(b) + 1, bad
	}
	if count < 1 {
		return c, 0, 0, syntaxErrorf(1, "empty command")
	}
	args := r.args[:0]
	for range count {
		if at >= len(b) {
			return c, 0, len(b) + 1, nil
		}
		if b[at] != '$' {
			return c, 0, 0, syntaxErrorf(at, "an argument must begin with '$', got %q at offset %d", b[at], r.Offset()+int64(at))
		}
		size, from, bad := parseLength(b, at)
		if from == 0 {
			return c, 0, len(b) + 1, bad
		}
		to := from + size
		if to+2 > len(b) {
			return c, 0, to + 2, nil
		}
		if b[to] != '\r' || b[to+1] != '\n' {
			return c, 0, 0, syntaxErrorf(to+bit.Of(b[to] == '\r'), "an argument of %d bytes is not followed by CRLF, at offset %d",
				size, r.Offset()+int64(to))
		}
		args = append(args, b[from:to:to])
		at = to + 2
	}
	r.args = args
	if cap(args) > maxRetainedArgs {
		r.args = nil
	}
	return Command{Args: args, Lines: 1 + 2*len(args)}, at, 0, nil
}

// maxRetainedArgs is the capacity of the largest argument slice that is reused.
const maxRetainedArgs = 64 << 10

// maxAnnotationLen is the maximum length of an annotation, in bytes.
const maxAnnotationLen = 64 << 10

func parseAnnotation(b []byte) (c Command, n, need int, bad *syntaxError) {
	end := bytes.IndexByte(b, '\n')
	if end >= 0 {
		b = b[:end]
	}
	if nul := bytes.IndexByte(b, 0); nul >= 0 {
		return c, 0, 0, syntaxErrorf(nul, "NUL byte in an annotation")
	}
	switch {
	case end > maxAnnotationLen || end < 0 && len(b) > maxAnnotationLen:
		return c, 0, 0, syntaxErrorf(0, "unterminated annotation")
	case end < 0:
		return c, 0, len(b) + 1, nil
	}
	return Command{Remark: bytes.TrimSuffix(b[1:end], []byte{'\r'}), Lines: 1}, end + 1, 0, nil
}

// parseLength parses the "*N" or "$N" line at b[at:]. next is the offset after it, or 0 if the line is
// incomplete or invalid.
func parseLength(b []byte, at int) (v, next int, bad *syntaxError) {
	for i := at + 1; i < len(b); i++ {
		d := b[i] - '0'
		switch {
		case d <= 9 && i-at <= 12:
			v = v*10 + int(d)
		case b[i] != '\r' || i == at+1:
			return 0, 0, syntaxErrorf(i, "invalid length %.20q", b[at+1:min(len(b), at+21)])
		case i+1 == len(b):
			return 0, 0, nil
		case b[i+1] != '\n':
			return 0, 0, syntaxErrorf(i+1, "a length is not followed by CRLF")
		default:
			return v, i + 2, nil
		}
	}
	return 0, 0, nil
}
