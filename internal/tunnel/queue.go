package tunnel

import "github.com/vedette-ha/vedette/internal/rope"

// queue is a FIFO queue of bytes. The zero value is empty.
type queue struct {
	buf   []byte
	start int
}

func (q *queue) bytes() []byte { return q.buf[q.start:] }

func (q *queue) len() int { return len(q.buf) - q.start }

// compact reuses the space of discarded bytes, if that saves growing the array for n more.
func (q *queue) compact(n int) {
	if n > cap(q.buf)-len(q.buf) && q.start >= q.len() {
		q.buf, q.start = append(q.buf[:0], q.bytes()...), 0
	}
}

func (q *queue) append(p []byte) {
	if q.compact(len(p)); len(p) > cap(q.buf)-len(q.buf) { // append would grow by only a quarter
		q.buf, q.start = rope.Append(rope.Make(2*q.len()+len(p)), q.bytes()), 0
	}
	q.buf = append(q.buf, p...)
}

func (q *queue) discard(n int) {
	if q.start += n; q.start == len(q.buf) {
		q.buf, q.start = q.buf[:0], 0
	}
}

// maxSpareBytes limits the total capacity of a tunnel's spare buffers. A server may have a tunnel from each of
// many proxies, but a proxy has few.
func (s Side) maxSpareBytes() int {
	if s == Proxy {
		return maxWindow
	}
	return 1 << 20
}

// spares holds the buffers of streams that have no unread input, so that idle streams need none.
type spares struct {
	bufs  [][]byte
	bytes int
}

func (s *spares) take() (buf []byte) {
	if last := len(s.bufs) - 1; last >= 0 {
		buf, s.bufs[last] = s.bufs[last], nil
		s.bufs, s.bytes = s.bufs[:last], s.bytes-cap(buf)
	}
	return buf
}

func (s *spares) put(buf []byte, limit int) {
	if buf != nil && s.bytes+cap(buf) <= limit {
		s.bufs, s.bytes = append(s.bufs, buf[:0]), s.bytes+cap(buf)
	}
}
