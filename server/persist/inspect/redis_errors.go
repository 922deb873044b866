package inspect

import (
	"bufio"
	"fmt"
	"io"
	"strconv"

	"github.com/vedette-ha/vedette/server/persist/aof"
)

// describeError returns redis-check-aof's message for an AOF error, followed by Vedette's reason.
// Operators search for that message, so it uses the offset that Redis would report.
func describeError(f io.ReaderAt, size int64, name string, bad *aof.Error) string {
	if bad.Batch { // Redis does not verify batches
		return fmt.Sprintf("0x%16x: %s", bad.Command, bad.Reason)
	}
	r := redisReader{at: bad.Command, size: size}
	r.in = bufio.NewReader(io.NewSectionReader(f, bad.Command, size-bad.Command))
	msg := r.command()
	switch {
	case msg == "" && bad.Command == size:
		msg = fmt.Sprintf("0x%16x: Reached EOF before reading EXEC for MULTI", size)
	case msg == notACommand:
		msg = "AOF " + name + " format error"
	case msg == "":
		return fmt.Sprintf("0x%16x: %s", bad.At, bad.Reason)
	}
	return msg + " (" + bad.Reason + ")"
}

// redisReader reparses a command the way redis-check-aof does.
type redisReader struct {
	in       *bufio.Reader
	at, size int64
}

const notACommand = "not a command"

// command returns Redis's error message for the command, or "" if there is none.
func (r *redisReader) command() string {
	count, msg := r.length('*')
	for i := int64(0); i < count && msg == "" && r.at < r.size; i++ {
		msg = r.bulk()
	}
	return msg
}

func (r *redisReader) bulk() string {
	n, msg := r.length('$')
	switch {
	case msg != "":
		return msg
	case r.at+n+2 > r.size:
		return fmt.Sprintf("0x%16x: Expected to read %d bytes, got %d bytes", r.at, n+2, r.size-r.at)
	}
	start := r.at
	_, _ = r.in.Discard(int(n))
	r.at += n
	return r.newline(start)
}

// length reads a "*N" or "$N" line that must start with mark.
func (r *redisReader) length(mark byte) (n int64, msg string) {
	start := r.at
	switch b, err := r.in.ReadByte(); {
	case err != nil:
		return 0, ""
	case b != mark && mark == '*':
		return 0, notACommand
	case b != mark:
		return 0, fmt.Sprintf("0x%16x: Expected prefix '%c', got: '%c'", start, mark, b)
	}
	r.at++
	var digits []byte
	for next, _ := r.in.Peek(1); len(next) == 1 && next[0]-'0' <= 9 && len(digits) < 12; next, _ = r.in.Peek(1) {
		digits = append(digits, next[0])
		_, _ = r.in.Discard(1)
		r.at++
	}
	n, _ = strconv.ParseInt(string(digits), 10, 64)
	return n, r.newline(start)
}

// newline reads the CRLF that ends the element at offset start.
func (r *redisReader) newline(start int64) string {
	var end [2]byte
	_, _ = io.ReadFull(r.in, end[:])
	r.at += 2
	if string(end[:]) != "\r\n" {
		return fmt.Sprintf("0x%16x: Expected \\r\\n, got: %02x%02x", start, end[0], end[1])
	}
	return ""
}
