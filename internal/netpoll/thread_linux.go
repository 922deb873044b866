package netpoll

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// minRingSpace is the free ring space, in bytes, that a thread needs to read a socket.
	minRingSpace = 16 << 10
	// maxReadBytes is how much a thread reads from one socket before serving the others.
	maxReadBytes = 64 << 10
	// maxRequestBatch is how many requests a thread processes before polling again.
	maxRequestBatch = 512
	// flowWindow ensures fairness: after reading this many bytes from a connection, a thread stops
	// reading it until the event loop has caught up.
	flowWindow = maxReadBytes + 1
)

// ioThread reads and writes sockets for an event loop. It does no parsing; raw bytes pass through two
// rings.
type ioThread struct {
	pool     *ioThreadPool
	poller   *Poller // separate from the event loop's poller
	requests ring    // from the event loop
	results  ring    // to the event loop

	// Owned by the event loop.
	numConns int // assigned connections, excluding those being closed

	// Owned by the thread.
	parked   []*threadConn // reading is suspended until results has space
	closing  []*threadConn // waiting to flush output before closing
	quitting bool
	exited   atomic.Bool
}

// workerState is the part of a threadConn that the I/O thread owns.
type workerState struct {
	conn          native
	out           []byte    // unsent output
	borrowed      bool      // out aliases the session's buffer
	closeDeadline time.Time // when to stop flushing a closing connection
	bytesRead     uint64    // total bytes read
	directBuf     []byte    // remaining destination of a direct read
	inFlight      int       // bytes read since the event loop last caught up
	lastResult    uint64    // value of results.written after the latest read
	paused        bool      // paused by the event loop
	parked        bool
	detaching     bool
	closing       bool
	released      bool // closed, or handed back to the event loop
	eof           bool // the input has ended
	failed        bool // an I/O error occurred, so output is discarded
}

// run is the thread's main loop. It returns after msgQuit.
func (t *ioThread) run() {
	defer t.exited.Store(true)
	var evs []Event
	for !t.quitting || len(t.closing) > 0 {
		var err error
		if evs, err = t.poller.Wait(evs[:0], t.waitTimeout()); err != nil {
			panic("netpoll: I/O thread poll failed: " + err.Error())
		}
		for _, ev := range evs {
			l, ok := ev.Owner.(*threadConn)
			if !ok || l.worker.released {
				continue
			}
			if ev.Writable {
				t.flush(l)
			}
			if ev.Readable && !l.worker.released {
				t.receive(l)
			}
		}
		t.processRequests()
		if t.results.tryUnblock() {
			t.unpark()
		}
		t.results.publish()
		t.sweepClosing()
	}
}

// waitTimeout returns the time until the earliest close deadline, or -1 if there is none.
func (t *ioThread) waitTimeout() time.Duration {
	if len(t.closing) == 0 {
		return -1
	}
	return max(time.Until(t.closing[0].worker.closeDeadline), 0)
}

// canSleep reports whether the thread has no work in its rings.
func (t *ioThread) canSleep() bool { return !t.requests.hasItems() && t.results.canSleep() }

// receive reads a socket once.
func (t *ioThread) receive(l *threadConn) {
	if l.worker.closing || l.worker.eof {
		t.handleHangup(l)
		return
	}
	buf := t.readBuffer(l)
	if buf == nil {
		l.worker.parked = true
		t.parked = append(t.parked, l)
		t.updateReadInterest(l)
		return
	}
	n, err := l.worker.conn.Read(buf)
	l.worker.bytesRead += uint64(max(n, 0))
	switch {
	case errors.Is(err, io.EOF): // the peer may still read
		t.endInput(l, err)
	case err != nil:
		if !errors.Is(err, ErrAgain) {
			t.fail(l, err)
		}
	case len(l.worker.directBuf) > 0:
		l.worker.directBuf = remainder(l.worker.directBuf, n)
		t.results.pushControl(item{conn: l, kind: msgDirectData, n: uint32(n)})
	default:
		t.results.commit(l, msgData, n)
		l.worker.inFlight += n
		l.worker.lastResult = t.results.written
	}
}

// readBuffer returns the buffer for the next read, or nil if the event loop must catch up first.
func (t *ioThread) readBuffer(l *threadConn) []byte {
	if dst := l.worker.directBuf; len(dst) > 0 {
		if t.results.reserve(0) == nil {
			return nil
		}
		return dst[:min(len(dst), maxDirectRead)]
	}
	if l.worker.inFlight >= flowWindow {
		if l.worker.lastResult > t.results.freed.Load() {
			t.results.await(l.worker.lastResult)
			return nil
		}
		l.worker.inFlight = 0
	}
	buf := t.results.reserve(minRingSpace)
	return buf[:min(len(buf), maxReadBytes)]
}

// handleHangup handles a Readable event on a closing or ended connection. Reads are disabled there, so
// the event means a hangup or error, unless TLS has reported the EOF twice.
func (t *ioThread) handleHangup(l *threadConn) {
	switch {
	case l.worker.closing:
		t.close(l)
	case l.worker.failed || Broken(l.worker.conn):
		t.fail(l, io.EOF)
		l.worker.conn.unregister() // otherwise every Wait would report it again
		t.flush(l)
	}
}

// fail discards pending and future output, and reports err to the event loop.
func (t *ioThread) fail(l *threadConn, err error) {
	t.discard(l, len(l.worker.out))
	l.worker.out, l.worker.failed = nil, true
	t.endInput(l, err)
}

// discard counts the last n bytes of output as sent.
func (t *ioThread) discard(l *threadConn, n int) {
	l.bytesSent.Add(uint64(n))
	t.reportDrained(l)
}

func (t *ioThread) reportDrained(l *threadConn) {
	if l.notifyDrained.Load() {
		l.notifyDrained.Store(false)
		t.results.pushControl(item{conn: l, kind: msgDrained})
	}
}

// endInput stops reading, and reports err to the event loop.
func (t *ioThread) endInput(l *threadConn, err error) {
	if l.worker.eof {
		return
	}
	l.worker.eof = true
	t.updateReadInterest(l)
	if !l.worker.closing {
		l.err = err
		t.results.pushControl(item{conn: l, kind: msgEOF})
	}
}

// updateReadInterest enables or disables read events to match the connection's state.
func (t *ioThread) updateReadInterest(l *threadConn) {
	e := &l.worker
	l.worker.conn.PauseRead(e.paused || e.parked || e.closing || e.eof)
}

// unpark resumes reading the connections that were waiting for ring space.
func (t *ioThread) unpark() {
	for _, l := range t.parked {
		l.worker.parked = false
		if !l.worker.released {
			t.updateReadInterest(l)
		}
	}
	clear(t.parked)
	t.parked = t.parked[:0]
}

// processRequests handles one batch of requests from the event loop.
func (t *ioThread) processRequests() {
	for range maxRequestBatch {
		it := t.requests.next()
		if it == nil {
			break
		}
		l := it.conn
		switch it.kind {
		case msgAttach:
			l.worker.conn.WantWrite(false)
			t.updateReadInterest(l)
			if err := l.worker.conn.register(t.poller, l); err != nil {
				t.fail(l, err)
			}
		case msgWrite:
			t.send(l, t.requests.data(it), false)
		case msgDirectWrite:
			p := l.directBuf
			l.directBuf = nil
			t.send(l, p, true)
		case msgDirectRead:
			t.startDirectRead(l)
		case msgPause, msgResume:
			l.worker.paused = it.kind == msgPause
			if !l.worker.released {
				t.updateReadInterest(l)
			}
		case msgDetach:
			l.worker.detaching = true
			t.flush(l)
		case msgClose:
			t.closeAfterFlush(l)
		case msgQuit:
			t.quitting = true
		}
	}
	t.requests.release()
}

// send writes p and buffers the unsent remainder, copying it unless borrowed is set.
func (t *ioThread) send(l *threadConn, p []byte, borrowed bool) {
	if l.worker.failed {
		t.discard(l, len(p))
		return
	}
	if len(l.worker.out) > 0 {
		l.worker.out = append(l.worker.out, p...)
		return
	}
	if p = t.write(l, p); len(p) == 0 {
		return
	}
	if !borrowed {
		p = slices.Clone(p)
	}
	l.worker.out, l.worker.borrowed = p, borrowed
	l.worker.conn.WantWrite(true)
}

// write writes p until the socket would block, and returns the unsent remainder.
func (t *ioThread) write(l *threadConn, p []byte) []byte {
	for len(p) > 0 {
		n, err := l.worker.conn.Write(p)
		l.bytesSent.Add(uint64(n))
		p = p[n:]
		if err != nil && !errors.Is(err, ErrAgain) {
			l.bytesSent.Add(uint64(len(p)))
			t.fail(l, err)
			return nil
		}
		if err != nil || n == 0 {
			return p
		}
	}
	t.reportDrained(l)
	return nil
}

// flush writes buffered output. Once it is all sent, flush completes a pending close or detach.
func (t *ioThread) flush(l *threadConn) {
	e := &l.worker
	if len(e.out) > 0 {
		out := e.out
		e.out = nil // otherwise a write error would count these bytes twice
		if e.out = t.write(l, out); len(e.out) > 0 {
			return
		}
		l.worker.conn.WantWrite(false)
	}
	switch {
	case e.released:
	case e.closing:
		t.close(l)
	case e.detaching:
		e.released = true
		l.worker.conn.unregister()
		t.results.pushControl(item{conn: l, kind: msgDetached})
	}
}

// closeAfterFlush closes a connection once its output is sent. An unfinished direct write is dropped,
// because the session still owns that buffer.
func (t *ioThread) closeAfterFlush(l *threadConn) {
	e := &l.worker
	e.closing = true
	if e.released || len(e.out) == 0 || e.borrowed {
		t.close(l)
		return
	}
	e.closeDeadline = time.Now().Add(closeLinger)
	t.closing = append(t.closing, l)
	t.updateReadInterest(l)
}

func (t *ioThread) close(l *threadConn) {
	l.worker.released, l.worker.out = true, nil
	l.worker.conn.Close()
}

// sweepClosing closes connections whose deadline has passed and removes closed ones from t.closing.
func (t *ioThread) sweepClosing() {
	if len(t.closing) == 0 {
		return
	}
	now := time.Now()
	t.closing = slices.DeleteFunc(t.closing, func(l *threadConn) bool {
		if !l.worker.released && !now.Before(l.worker.closeDeadline) {
			t.close(l)
		}
		return l.worker.released
	})
}
