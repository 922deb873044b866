package resume

import "encoding/binary"

const (
	// MaxReplyBytes is the size of the largest reply that is recorded.
	MaxReplyBytes = 4 << 20
	// maxLogBytes limits the unacknowledged replies that are kept for one session.
	maxLogBytes = 16 << 20
	// maxIdleCapacity is the largest buffer that an empty Log keeps.
	maxIdleCapacity = 1 << 10
	// maxSizeHint limits the buffer that is allocated for a pipeline's first reply.
	maxSizeHint = 16 << 10
)

// A Pool recycles buffers. A new one costs more than the copy into it.
type Pool interface {
	// Large returns an empty buffer with a capacity of at least n, or nil.
	Large(n int) []byte
	Put(buf []byte) (kept bool)
}

// Log holds the replies to a range of consecutive requests. The zero value is empty and starts at 0.
type Log struct {
	first, next uint64 // the log holds the replies to the requests in [first, next)
	buf         []byte // buf[start:] holds the replies, each preceded by its length as a uvarint
	start       int
	sizeHint    int  // size of the last buffer that was released; the next pipeline probably needs as much
	pool        Pool // may be nil
}

// allocate returns an empty buffer with a capacity of at least n.
func (l *Log) allocate(n int) []byte {
	if l.pool != nil && n > maxIdleCapacity {
		if buf := l.pool.Large(n); buf != nil {
			return buf
		}
	}
	return make([]byte, 0, n)
}

func (l *Log) free(buf []byte) {
	if l.pool != nil && cap(buf) > maxIdleCapacity {
		l.pool.Put(buf)
	}
}

// replace makes buf, which holds all replies, the log's buffer.
func (l *Log) replace(buf []byte) {
	l.free(l.buf)
	l.buf, l.start = buf, 0
}

// Next returns the number of the first request that has no reply yet.
func (l *Log) Next() uint64 { return l.next }

// Memory returns the size of the log's buffer in bytes.
func (l *Log) Memory() int { return cap(l.buf) }

// Reset empties the log and makes it continue with request n.
func (l *Log) Reset(n uint64) {
	if cap(l.buf) > maxIdleCapacity {
		l.sizeHint = min(len(l.buf), maxSizeHint)
		l.replace(nil)
	}
	l.first, l.next, l.buf, l.start = n, n, l.buf[:0], 0
}

// Add records the reply to the next request. A reply that exceeds the limits is recorded as missing.
func (l *Log) Add(reply []byte) {
	if !l.fits(len(reply), 0) {
		l.AddMissing()
		return
	}
	if n, kept := binary.MaxVarintLen32+len(reply), l.encoded(); n > cap(l.buf)-len(l.buf) {
		l.replace(append(l.allocate(max(len(kept)+len(kept)/2+n, l.sizeHint)), kept...))
	}
	l.buf = append(binary.AppendUvarint(l.buf, uint64(len(reply))), reply...)
	l.next++
}

// fits reports whether a reply of the given size is within the limits, if sharedBytes of replies are kept
// outside l.
func (l *Log) fits(size, sharedBytes int) bool {
	return size <= MaxReplyBytes && len(l.encoded())+sharedBytes+size <= maxLogBytes
}

// AddMissing records that the next request was executed, without its reply. The earlier replies are
// dropped, because a session that needs them cannot be resumed past the gap.
func (l *Log) AddMissing() { l.Reset(l.next + 1) }

// Trim drops the replies to the requests before n.
func (l *Log) Trim(n uint64) {
	if n >= l.next {
		l.Reset(l.next)
		return
	}
	for ; l.first < n; l.first++ {
		_, rest, _ := cutBytes(l.encoded())
		l.start = len(l.buf) - len(rest)
	}
	if rest := l.encoded(); cap(l.buf) > maxIdleCapacity && len(rest) < cap(l.buf)/4 {
		l.replace(append(l.allocate(len(rest)), rest...))
	} else if l.start > len(l.buf)/2 {
		l.buf, l.start = append(l.buf[:0], l.encoded()...), 0
	}
}

// Before returns the replies to the requests before n. They share l's memory, and are valid until l changes.
func (l *Log) Before(n uint64) Log {
	head, rest := Log{first: l.first, next: l.first}, l.encoded()
	for ; head.next < min(n, l.next); head.next++ {
		_, rest, _ = cutBytes(rest)
	}
	end := len(l.buf) - len(rest)
	head.buf = l.buf[l.start:end:end]
	return head
}

func (l *Log) encoded() []byte { return l.buf[l.start:] }

// extend appends the replies of other to l. If their request numbers do not continue l's, they replace
// l's contents.
func (l *Log) extend(other *Log) {
	if other.first != l.next || len(l.encoded())+len(other.encoded()) > maxLogBytes {
		l.Reset(other.first)
	}
	l.buf, l.next = append(l.buf, other.encoded()...), other.next
}

// from concatenates the replies from request n on. ok is false if one of them is missing.
func (l *Log) from(n uint64) (replies []byte, ok bool) {
	if n < l.first {
		return nil, false
	}
	var reply []byte
	for i, rest := l.first, l.encoded(); i < l.next; i++ {
		if reply, rest, _ = cutBytes(rest); i >= n {
			replies = append(replies, reply...)
		}
	}
	return replies, true
}

// cutBytes splits a length-prefixed string off the front of b.
func cutBytes(b []byte) (s, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n : n+int(size)], b[n+int(size):], true
}
