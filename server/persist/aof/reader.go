package aof

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Error says at which byte of a file what is wrong.
type Error struct {
	File   string // as the caller calls it
	Offset int64  // where the element begins that cannot be used: all before it is sound
	Reason string

	// CutOff tells that the file just ends too early, as after a crash: what is before
	// Offset is all that was written completely.
	CutOff bool
	// At is how far the reader came, behind Offset.
	At int64
	// Command is where the command begins that cannot be used: behind Offset within a transaction.
	Command int64
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s: at offset %d: %s", e.File, e.Offset, e.Reason)
}

// Command is a command, or a remark: a line that begins with '#'.
type Command struct {
	Args   [][]byte // valid until the next call; nil: a remark
	Remark []byte   // without '#' and the end of the line
	Offset int64    // where it begins
	Lines  int      // how many lines it has
}

// Reader takes the commands out of a file. The memory it holds is a few times the
// longest command's, whatever lengths a damaged file claims.
type Reader struct {
	src  io.Reader
	name string

	buf      []byte
	pos, end int   // buf[pos:end] has not been returned yet
	base     int64 // offset of buf[0]
	eof      bool

	args  [][]byte
	multi int64 // offset of the transaction that is open; -1: none
}

// readAhead is how many bytes are read at once.
const readAhead = 256 << 10

// NewReader returns a Reader of src, which begins at offset from of the file called name.
func NewReader(src io.Reader, name string, from int64) *Reader {
	return &Reader{src: src, name: name, base: from, buf: make([]byte, readAhead), multi: -1}
}

// Offset is how much of the file has been returned.
func (r *Reader) Offset() int64 { return r.base + int64(r.pos) }

// InTransaction reports whether a transaction is open: its commands count only when it
// is complete.
func (r *Reader) InTransaction() bool { return r.multi >= 0 }

// Next returns the next entry; io.EOF at the end of a sound file, an *Error for one that
// is not, another error if it cannot be read.
func (r *Reader) Next() (Command, error) {
	for {
		if r.pos == r.end && r.eof {
			return Command{}, r.atEnd()
		}
		e, n, need, bad := r.parse(r.buf[r.pos:r.end])
		switch {
		case bad != nil:
			return Command{}, r.broken(bad)
		case n > 0:
			e.Offset = r.Offset()
			r.pos += n
			r.follow(e)
			return e, nil
		case r.eof:
			return Command{}, r.cutOff()
		}
		if err := r.fill(need); err != nil {
			return Command{}, fmt.Errorf("read %s: %w", r.name, err)
		}
	}
}

// follow keeps whether a transaction is open.
func (r *Reader) follow(e Command) {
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

// atEnd is what follows the last entry.
func (r *Reader) atEnd() error {
	if r.multi < 0 {
		return io.EOF
	}
	return &Error{File: r.name, Offset: r.multi, At: r.Offset(), Command: r.Offset(), CutOff: true,
		Reason: "the file ends within a transaction"}
}

// cutOff is the error for an entry that the file ends in.
func (r *Reader) cutOff() error {
	at := r.Offset()
	if r.multi >= 0 {
		at = r.multi
	}
	return &Error{File: r.name, Offset: at, At: r.base + int64(r.end), Command: r.Offset(), CutOff: true,
		Reason: "the file ends within a command"}
}

// flaw is why bytes are no command, and which of them is wrong.
type flaw struct {
	at     int // from the start of the command
	reason string
}

func flawf(at int, format string, args ...any) *flaw { return &flaw{at, fmt.Sprintf(format, args...)} }

// broken is the error for bytes that are no command. Zeros up to the end are what some
// file systems leave after a power cut where a command was being written.
func (r *Reader) broken(bad *flaw) error {
	at := r.Offset()
	zeros, err := r.onlyZeros(r.buf[r.pos+bad.at : r.end])
	if err != nil {
		return fmt.Errorf("read %s: %w", r.name, err)
	}
	if zeros {
		e := r.cutOff().(*Error)
		e.Reason = "only zeros follow, as after a power cut"
		return e
	}
	return &Error{File: r.name, Offset: at, At: at + int64(bad.at), Command: at, Reason: bad.reason}
}

// onlyZeros reports whether rest and all that follows in the file are zeros. The reader
// cannot go on afterwards.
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

// fill reads more, so that need bytes wait if the file has them. No more is allocated
// than twice what has arrived.
func (r *Reader) fill(need int) error {
	have := r.end - r.pos
	if r.pos > 0 {
		copy(r.buf, r.buf[r.pos:r.end])
		r.base += int64(r.pos)
		r.pos, r.end = 0, have
	}
	switch {
	case have == len(r.buf):
		r.buf = append(r.buf, make([]byte, min(max(need-have, readAhead), max(have, readAhead)))...)
	case len(r.buf) > 4*readAhead && need <= readAhead && have <= readAhead:
		r.buf = append(make([]byte, 0, readAhead), r.buf[:have]...)[:readAhead] // behind a huge command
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

// parse reads the command at the start of b. n is its length, 0 if b ends before it does:
// then it has at least need bytes.
func (r *Reader) parse(b []byte) (c Command, n, need int, bad *flaw) {
	if len(b) == 0 {
		return c, 0, 1, nil
	}
	if b[0] == '#' {
		return parseRemark(b)
	}
	if b[0] != '*' {
		return c, 0, 0, flawf(0, "a command must begin with '*', there is %q", b[0])
	}
	count, at, bad := number(b, 0)
	if at == 0 {
		return c, 0, len(b) + 1, bad
	}
	if count < 1 {
		return c, 0, 0, flawf(1, "a command without words")
	}
	args := r.args[:0]
	for range count {
		if at >= len(b) {
			return c, 0, len(b) + 1, nil
		}
		if b[at] != '$' {
			return c, 0, 0, flawf(at, "a word must begin with '$', there is %q at offset %d", b[at], r.Offset()+int64(at))
		}
		size, from, bad := number(b, at)
		if from == 0 {
			return c, 0, len(b) + 1, bad
		}
		to := from + size
		if to+2 > len(b) {
			return c, 0, to + 2, nil
		}
		if b[to] != '\r' || b[to+1] != '\n' {
			return c, 0, 0, flawf(to+bit.Of(b[to] == '\r'), "a word of %d bytes does not end where it should, at offset %d",
				size, r.Offset()+int64(to))
		}
		args = append(args, b[from:to:to])
		at = to + 2
	}
	r.args = args
	if cap(args) > keptArgs {
		r.args = nil
	}
	return Command{Args: args, Lines: 1 + 2*len(args)}, at, 0, nil
}

// keptArgs is how long a list of arguments is kept for the next command.
const keptArgs = 64 << 10

// remarkMax bounds a remark, in bytes.
const remarkMax = 64 << 10

func parseRemark(b []byte) (c Command, n, need int, bad *flaw) {
	end := bytes.IndexByte(b, '\n')
	if nul := bytes.IndexByte(b, 0); nul >= 0 && (end < 0 || nul < end) {
		return c, 0, 0, flawf(nul, "a remark with a zero byte")
	}
	switch {
	case end > remarkMax || end < 0 && len(b) > remarkMax:
		return c, 0, 0, flawf(0, "a remark without an end")
	case end < 0:
		return c, 0, len(b) + 1, nil
	}
	return Command{Remark: bytes.TrimSuffix(b[1:end], []byte{'\r'}), Lines: 1}, end + 1, 0, nil
}

// number reads the line b[at:], a byte and a number, and returns the offset behind it; 0
// if the line is not complete or has a flaw.
func number(b []byte, at int) (v, next int, bad *flaw) {
	for i := at + 1; i < len(b); i++ {
		d := b[i] - '0'
		switch {
		case d <= 9 && i-at <= 12:
			v = v*10 + int(d)
		case b[i] != '\r' || i == at+1:
			return 0, 0, flawf(i, "%.20q is no length", b[at+1:min(len(b), at+21)])
		case i+1 == len(b):
			return 0, 0, nil
		case b[i+1] != '\n':
			return 0, 0, flawf(i+1, "a length without an end of line")
		default:
			return v, i + 2, nil
		}
	}
	return 0, 0, nil
}
