package session

import (
	"bytes"
	"errors"
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

var errMalformedReply = errors.New("malformed reply")

// framer finds the end of a RESP2 or RESP3 reply without decoding it. It counts the missing values
// instead of keeping a stack, so nesting costs no memory. The zero value expects a new reply.
type framer struct {
	values int64 // values still missing; 0 between replies
	skip   int64 // bytes still missing of a bulk string and its CRLF
	inLine bool  // the end of a single-line value is missing
}

// maxHeaderBytes is the longest line that announces a length.
const maxHeaderBytes = 24

// scan consumes p up to the end of the current reply. It leaves an incomplete header unconsumed, which
// the caller must pass again.
func (f *framer) scan(p []byte) (n int, done bool, err error) {
	for n < len(p) {
		switch {
		case f.skip > 0:
			k := min(f.skip, int64(len(p)-n))
			n, f.skip = n+int(k), f.skip-k
		case f.inLine:
			end := bytes.IndexByte(p[n:], '\n')
			if end < 0 {
				return len(p), false, nil
			}
			n, f.inLine = n+end+1, false
		default:
			k, err := f.header(p[n:])
			if k == 0 {
				return n, false, err
			}
			n += k
		}
		if *f == (framer{}) {
			return n, true, nil
		}
	}
	return n, false, nil
}

// header consumes the start of a value, and returns 0 if it is incomplete or malformed.
func (f *framer) header(p []byte) (int, error) {
	rest := max(f.values-1, 0)
	switch p[0] {
	case '+', '-', ':', ',', '#', '_', '(', resume.NoteType:
		f.values, f.inLine = rest, true
		return 1, nil
	}
	end := bytes.IndexByte(p[:min(len(p), maxHeaderBytes)], '\n')
	if end < 0 && len(p) < maxHeaderBytes {
		return 0, nil
	}
	size, ok := resp.ParseInt(p[1:max(end-1, 1)])
	if !ok || size < -1 || max(size, rest) > math.MaxInt64/4 {
		return 0, errMalformedReply
	}
	switch elements := max(size, 0); p[0] {
	case '$', '=', '!':
		if f.values = rest; size >= 0 {
			f.skip = size + 2
		}
	case '*', '~':
		f.values = rest + elements
	case '%':
		f.values = rest + 2*elements
	case '|': // an attribute precedes the value
		f.values = rest + 2*elements + 1
	// Redis 7.0 can put a push message inside the reply to EXEC. It does not count toward the array's
	// length.
	case '>':
		f.values += elements
	default:
		return 0, errMalformedReply
	}
	return end + 1, nil
}

// firstString returns the first element of an aggregate if it is a bulk string without line breaks.
func firstString(reply []byte) []byte {
	_, rest, _ := bytes.Cut(reply, crlf)
	if len(rest) == 0 || rest[0] != '$' {
		return nil
	}
	_, rest, _ = bytes.Cut(rest, crlf)
	s, _, _ := bytes.Cut(rest[:min(len(rest), prefixBytes)], crlf)
	return s
}

var crlf = []byte("\r\n")

func isError(reply []byte) bool { return reply[0] == '-' || reply[0] == '!' }

func hasPrefix(reply []byte, prefix string) bool {
	return len(reply) >= len(prefix) && string(reply[:len(prefix)]) == prefix
}
