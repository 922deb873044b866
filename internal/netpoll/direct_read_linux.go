package netpoll

import "slices"

// Direct (zero-copy) reads: an I/O thread reads a large argument straight into the session's buffer, so
// the event loop neither copies the data nor takes the page faults. Bytes read before the thread sees
// the request still arrive through its ring buffer. The thread and the event loop both track the stream
// offset, so they agree on each byte's position.

// maxDirectRead is the maximum number of bytes that an I/O thread reads straight into a session's
// buffer in one call.
const maxDirectRead = 4 * maxReadBytes

// directReadRequest asks an I/O thread to read the stream into buf, starting at offset.
type directReadRequest struct {
	buf    []byte
	offset uint64
}

// directReadState is the event loop's view of a direct read, in which an I/O thread fills the session's
// buffer without copying.
type directReadState struct {
	buf       []byte // part of the destination that the session has not consumed yet
	filled    int    // bytes that the I/O thread has written to buf
	prefixLen int    // length of the gap at the start of buf for earlier input, still in threadConn.in
}

// add records a direct read of n bytes. unread is the length of the buffered input that precedes them.
func (f *directReadState) add(n, unread int) {
	if f.filled == 0 {
		f.prefixLen = unread
	}
	f.filled += n
}

// hasUnread reports whether l has input that its session has not consumed.
func (l *threadConn) hasUnread() bool { return len(l.in) > 0 || l.directRead.filled > 0 }

// next consumes input into p. It skips the copy if a direct read already put the bytes there.
func (l *threadConn) next(p []byte) (n int) {
	f := &l.directRead
	switch {
	case f.filled == 0:
		n = copy(p, l.in)
		l.in = l.in[n:]
	case f.prefixLen > 0:
		n = copy(p, l.in[:f.prefixLen])
		l.in = l.in[n:]
		f.prefixLen -= n
	default:
		n = min(len(p), f.filled)
		if n > 0 && &p[0] != &f.buf[0] { // the caller switched buffers, so the bytes must be copied
			copy(p, f.buf[:n])
		}
		f.filled -= n
	}
	f.buf = remainder(f.buf, n)
	return n
}

// remainder returns p without its first n bytes, or nil. An empty slice would keep a large buffer alive for as
// long as its connection is idle.
func remainder(p []byte, n int) []byte {
	if n >= len(p) {
		return nil
	}
	return p[n:]
}

// receive is like read, but lets the I/O thread read straight into p if the unfilled part of p is
// large.
func (l *threadConn) receive(p []byte) (int, error) {
	n, err := l.read(p)
	rest := p[n:]
	if len(rest) >= ReceiveMin && len(l.directRead.buf) == 0 && !l.hasUnread() && !l.eof && !l.detaching && !l.onLoop && !l.closed {
		l.directRead.buf = rest
		l.readRequest.Store(&directReadRequest{rest, l.bytesReceived})
		l.thread.requests.pushControl(item{conn: l, kind: msgDirectRead})
	}
	return n, err
}

// finishDirectRead moves directly read bytes into l.in after the thread has detached the socket.
func (l *threadConn) finishDirectRead() {
	f := &l.directRead
	if f.filled > 0 {
		filled := f.buf[f.prefixLen : f.prefixLen+f.filled] // skip the gap left for earlier input
		l.in, l.inCopied = slices.Concat(l.in[:f.prefixLen], filled, l.in[f.prefixLen:]), true
	}
	l.directRead = directReadState{}
}

// startDirectRead accepts the event loop's request to read straight into a session's buffer. It skips
// the bytes already delivered through the ring buffer.
func (t *ioThread) startDirectRead(l *threadConn) {
	if w := l.readRequest.Swap(nil); w != nil {
		l.worker.directBuf = remainder(w.buf, int(min(l.worker.bytesRead-w.offset, uint64(len(w.buf)))))
	}
}
