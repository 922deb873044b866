package netpoll

import (
	"io"
	"slices"
	"sync/atomic"
)

// socket is the Conn that sessions hold. It hides whether the event loop or an I/O thread performs the
// I/O.
type socket struct {
	native         // owned by the goroutine that currently performs the I/O
	pool           *ioThreadPool
	threaded       *threadConn // set while an I/O thread has the socket or its input is still buffered
	fd             int32       // keeps its value after native is closed
	unreportedSent int         // bytes sent without copying that Send has not reported yet
	closed         bool

	pinned bool // must stay on the event loop; see Poller.Retain
}

// native is a plain or TLS socket that can migrate between epoll instances.
type native interface {
	Conn
	// register adds the connection to p; its events carry owner. On failure the caller must still close
	// it.
	register(p *Poller, owner any) error
	// unregister removes the connection from its poller.
	unregister()
	// state returns the owner and the current WantWrite and PauseRead settings.
	state() (owner any, write, paused bool)
}

func (s *socket) Read(p []byte) (int, error) {
	if l := s.threaded; l != nil {
		return l.read(p)
	}
	return s.native.Read(p)
}

func (s *socket) Receive(p []byte) (int, error) {
	if l := s.threaded; l != nil {
		return l.receive(p)
	}
	return s.native.Read(p)
}

func (s *socket) Write(p []byte) (int, error) {
	if l := s.threaded; l != nil && !l.onLoop {
		return l.write(p)
	}
	return s.native.Write(p)
}

func (s *socket) TryCloseWrite() {
	if s.threaded == nil {
		s.native.TryCloseWrite()
	}
}

func (s *socket) Send(p []byte) (int, error) {
	if n := s.unreportedSent; n > 0 {
		s.unreportedSent = 0
		return n, nil
	}
	if l := s.threaded; l != nil && !l.onLoop {
		return l.send(p)
	}
	return s.native.Write(p)
}

func (s *socket) WantWrite(on bool) {
	if l := s.threaded; l != nil && !l.onLoop {
		l.wantWrite = on
		l.arm()
		return
	}
	s.native.WantWrite(on)
}

func (s *socket) PauseRead(on bool) {
	l := s.threaded
	if l != nil {
		l.pauseRead(on)
	}
	if l == nil || l.onLoop {
		s.native.PauseRead(on)
	}
}

func (s *socket) FD() int { return int(s.fd) }

// maxThreadOutput limits the bytes that an I/O thread buffers for a full socket. The rest stays in the
// session's output buffer, where it is accounted for.
const maxThreadOutput = 64 << 10

// Output of at least minDirectWrite bytes is sent straight from the session's buffer, without copying.
// maxDirectWrite limits one such direct write, because the bytes count against the session until the
// thread has sent them.
const minDirectWrite, maxDirectWrite = maxThreadOutput, 4 << 20

// threadConn is the state of a connection that is assigned to an I/O thread.
type threadConn struct {
	socket *socket
	thread *ioThread
	owner  any

	// Fields owned by the event loop.
	in            []byte // unread input
	inCopied      bool   // in is a private copy, not a slice of the ring
	bytesReceived uint64 // total bytes received from the thread
	directRead    directReadState
	readPending   bool // reported readable, and input is not fully consumed
	eof           bool // Read returns err once the input is consumed
	detaching     bool // the thread was asked to hand back the socket
	detached      bool // the thread has handed back the socket
	onLoop        bool // the socket is back on the event loop; only buffered input remains
	closed        bool
	paused        bool // the owner called PauseRead(true)
	threadPaused  bool // the thread was told to stop reading
	wantWrite     bool
	armed         bool   // listed in ioThreadPool.writeWaiters
	bytesQueued   uint64 // total output passed to the thread, excluding directLen
	directLen     int    // bytes of the current zero-copy write that Send has not reported yet
	cachedSent    uint64 // last loaded value of bytesSent

	_             [64]byte
	bytesSent     atomic.Uint64 // total output written to the socket or discarded
	notifyDrained atomic.Bool   // the event loop wants msgDrained when all output is sent
	directBuf     []byte        // data for msgDirectWrite; the thread owns it on receipt
	worker        workerState
	err           error // why the connection ended; immutable once reported

	readRequest atomic.Pointer[directReadRequest] // set by the event loop, consumed by the thread
}

func (l *threadConn) read(p []byte) (int, error) {
	if !l.hasUnread() {
		if !l.eof {
			return 0, ErrAgain
		}
		l.clearReadPending()
		return 0, l.err
	}
	n := l.next(p)
	if l.hasUnread() || l.eof {
		return n, nil // level-triggered: the next Wait reports the connection again
	}
	l.in = nil
	l.clearReadPending()
	if l.threadPaused {
		l.updateBackpressure()
	}
	if l.onLoop {
		l.socket.threaded = nil
		// Re-apply PauseRead so that the TLS layer reports its buffered input again. The session may
		// have spent the previous Readable event on reading l.in.
		l.socket.native.PauseRead(l.paused)
	}
	return n, nil
}

// clearReadPending records that the session has consumed the input for which it got a Readable event.
func (l *threadConn) clearReadPending() {
	if l.readPending {
		l.readPending = false
		l.thread.pool.numReadPending--
	}
}

// writeCapacity returns how many more output bytes the thread can accept.
func (l *threadConn) writeCapacity() int {
	if l.detaching || l.directLen > 0 && !l.idle() {
		return 0
	}
	capacity := maxThreadOutput - int(l.bytesQueued-l.cachedSent)
	if capacity < maxThreadOutput/2 {
		l.cachedSent = l.bytesSent.Load()
		capacity = maxThreadOutput - int(l.bytesQueued-l.cachedSent)
	}
	return capacity
}

func (l *threadConn) write(p []byte) (int, error) {
	if l.closed {
		return 0, io.ErrClosedPipe
	}
	n := min(len(p), l.writeCapacity())
	if n == 0 {
		l.arm()
		return 0, ErrAgain
	}
	buf := l.thread.requests.reserve(min(n, minRingSpace))
	if buf == nil {
		l.arm()
		return 0, ErrAgain
	}
	n = copy(buf, p[:n])
	l.thread.requests.commit(l, msgWrite, n)
	l.bytesQueued += uint64(n)
	return n, nil
}

// idle reports whether the thread has sent all output, including direct writes.
func (l *threadConn) idle() bool { return l.bytesSent.Load() == l.bytesQueued+uint64(l.directLen) }

// send is like write, but passes a large p to the thread without copying.
func (l *threadConn) send(p []byte) (int, error) {
	if l.directLen == 0 && len(p) < minDirectWrite {
		return l.write(p)
	}
	if n := l.takeDirectSent(); n > 0 {
		return n, nil
	}
	if l.directLen == 0 && l.writeCapacity() > 0 && l.idle() {
		l.directLen = min(len(p), maxDirectWrite)
		l.directBuf = p[:l.directLen:l.directLen]
		l.thread.requests.pushControl(item{conn: l, kind: msgDirectWrite})
	}
	l.arm()
	return 0, ErrAgain
}

// takeDirectSent returns how many bytes of the current zero-copy write the I/O thread has sent since
// the last call.
func (l *threadConn) takeDirectSent() int {
	if l.directLen == 0 {
		return 0
	}
	n := int(l.bytesSent.Load() - l.bytesQueued)
	l.bytesQueued += uint64(n)
	l.directLen -= n
	return n
}

// arm schedules a Writable event if the owner wants one: for the next Wait if there is capacity,
// otherwise for when the thread has drained the output.
func (l *threadConn) arm() {
	if !l.wantWrite || l.armed || l.detaching || l.closed {
		return
	}
	if l.writeCapacity() == 0 {
		l.notifyDrained.Store(true)
		if l.cachedSent = l.bytesSent.Load(); l.cachedSent != l.bytesQueued+uint64(l.directLen) {
			return // the I/O thread sends msgDrained once the output is written
		}
	}
	l.armed = true
	l.thread.pool.writeWaiters = append(l.thread.pool.writeWaiters, l)
}

func (l *threadConn) pauseRead(on bool) {
	if l.paused == on {
		return
	}
	l.paused = on
	l.updateBackpressure()
	if !on && !l.readPending && (l.hasUnread() || l.eof) {
		l.thread.pool.markReadPending(l)
	}
}

// maxUnreadBytes is the amount of unread input above which the thread stops reading a connection.
const maxUnreadBytes = 256 << 10

// updateBackpressure tells the thread to pause or resume reading, as needed.
func (l *threadConn) updateBackpressure() {
	stop := l.paused || len(l.in) > maxUnreadBytes || l.threadPaused && len(l.in) > 0
	if stop == l.threadPaused || l.detached {
		return
	}
	l.threadPaused = stop
	op := msgResume
	if stop {
		op = msgPause
	}
	l.thread.requests.pushControl(item{conn: l, kind: op})
}

// copyInput copies unread input out of the ring before the space is reused.
func (l *threadConn) copyInput() {
	if !l.inCopied {
		l.in, l.inCopied = slices.Clone(l.in), true
	}
}

// Close closes the socket. If an I/O thread has it, that thread closes it after flushing queued output.
func (s *socket) Close() {
	l := s.threaded
	switch {
	case s.closed:
		return
	case l == nil:
		s.native.Close()
	default:
		l.clearReadPending()
		l.closed, l.in = true, nil
		if l.detached {
			s.native.Close()
			break
		}
		l.thread.numConns--
		l.thread.requests.pushControl(item{conn: l, kind: msgClose})
	}
	s.closed = true
	s.pool.sockets[s.fd] = nil // clear now: the thread may have closed the descriptor, so it can be reused
}
