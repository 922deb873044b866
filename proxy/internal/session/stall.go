package session

import (
	"cmp"
	"time"
)

// A session is *stalled* while it cannot forward requests. A short stall, such as a dial or a planned
// failover, is ordinary. If a server has failed, or the stall lasts long, the requests are *held*.
//
// A client that times out closes its connection and usually retries on another, so a request is never
// sent for a client that has stopped waiting. TCP does not tell such a close from the half-close of
// `printf PING | nc -N`. The session therefore accepts a close only if it directly follows the requests,
// and only as long as they are not held.

const (
	// maxOrdinaryStall is the time after which requests count as held, even without a known failure.
	maxOrdinaryStall = time.Second
	// HalfCloseDelay is how soon a close must follow the client's last input to count as a half-close.
	HalfCloseDelay = 50 * time.Millisecond
)

// stall tracks why, and since when, a session forwards nothing. Times are readings of [Shared.Now].
type stall struct {
	// since is when the oldest request first had to wait, or 0. Only its reply resets it, so it covers all
	// attempts.
	since     time.Duration
	outage    bool          // a server has failed since the session last forwarded requests
	notBefore time.Duration // end of a delay before requests are sent again, or 0
	refusedAt time.Duration // when the server began to refuse the pending requests, or 0
	unread    bool          // backpressure has left input unread during this stall
	readAhead readAhead
	// awaitsReader is set while the next request waits until the client reads; see defersSuspect.
	awaitsReader bool
	stopping     bool // the proxy is shutting down
	parked       bool // so the stall does not end; see Stop.Settle
}

// input is the state of the client's side of the connection.
type input struct {
	lastAt time.Duration // when bytes last arrived
	closed bool          // the client sends nothing more, although some input may be unread
	eof    bool          // all input has been read
	tls    bool          // the first bytes were those of a TLS handshake
	late   bool          // the client waited before it closed
}

// unavailable reports whether the session has no server to which it may send requests.
func (s *Session) unavailable() bool {
	return s.phase != Active || s.paused || s.stall.notBefore != 0
}

func (s *Session) stalled() bool { return s.unavailable() || s.stall.readAhead.active() }

func (s *Session) held() bool {
	return s.stall.outage || s.stall.since != 0 && s.now()-s.stall.since >= maxOrdinaryStall
}

// HeldFor returns how long the oldest request has been waiting for a server, over all attempts, or 0 if it
// is not waiting now. For a reply that waits for a marker, it returns the time since that arrived.
func (s *Session) HeldFor() time.Duration {
	if s.AwaitsMarker() {
		return s.now() - s.link.markers.heldAt
	}
	if s.stall.since == 0 || s.sent > 0 || !s.stalled() || s.phase == Closed {
		return 0
	}
	return s.now() - s.stall.since
}

// NoteOutage tells a waiting session that its server has failed, as a failover or another session's attempt
// has shown.
func (s *Session) NoteOutage() {
	if !s.stall.outage && !s.shared.Draining {
		s.stall.outage = true
		s.forward()
	}
}

// WatchesForClose reports whether the caller should check, without reading, if the client has closed its
// connection, and then call [Session.ClientClosed].
func (s *Session) WatchesForClose() bool {
	return s.stall.unread && !s.input.closed && s.phase != Closed
}

// NoteSilence reports that the client's last input arrived at least d ago. A proxy that has stalled reads
// a request and a much later close together, and would take that for a half-close.
func (s *Session) NoteSilence(d time.Duration) { s.input.lastAt = min(s.input.lastAt, s.now()-d) }

// ClientClosed reports that the client has closed its connection, or only its sending side.
func (s *Session) ClientClosed() {
	if !s.input.closed {
		s.input.closed, s.input.late = true, s.now()-s.input.lastAt >= HalfCloseDelay
	}
	s.forward()
}

// ClientEOF reports that all of the client's input has been read.
func (s *Session) ClientEOF() {
	s.input.eof = true
	s.ClientClosed()
}

// WakeAt returns when the caller must call [Session.Wake], or 0.
func (s *Session) WakeAt() time.Duration {
	switch {
	case s.phase == Closed || s.phase == Passthrough:
		return 0
	case s.link.routing.waiting:
		return s.now() + 1
	case s.AwaitsMarker():
		return s.markerWakeAt()
	case s.stall.notBefore != 0:
		return s.stall.notBefore
	case s.stall.readAhead.active():
		return s.stall.readAhead.until
	case s.stall.awaitsReader && s.WantsReplies():
		return max(s.now(), 1)
	case s.stall.since == 0:
		return 0
	}
	return s.blockingDeadline()
}

// Wake lets the session act on the passage of time.
func (s *Session) Wake() {
	if s.link.routing.waiting && s.phase == Active {
		s.FromServer(nil)
	}
	s.checkOverdue()
	s.forward()
}

// updateStall runs before requests are forwarded. It closes the session if the client has given up on
// them, and otherwise begins or ends a stall.
func (s *Session) updateStall() {
	st := &s.stall
	if s.phase == Closed || s.phase == Passthrough {
		return
	}
	s.endDelay()
	st.awaitsReader = false
	waited := st.since != 0 && s.sent == 0 || s.stalled()
	if s.input.closed && waited && s.in.Len() > s.sentBytes+s.gap && (s.input.late || s.held()) {
		s.giveUp("the client closed its connection while the request was held", Abandoned)
		return
	}
	if s.timeOutBlocking(); s.unavailable() {
		st.unread = st.unread || s.inputIsFull()
		if st.since == 0 && s.sent == 0 && (len(s.pending()) > 0 || st.unread) {
			st.since = max(s.now(), 1)
		}
		st.outage = st.outage && (s.phase != Connected || s.in.Len() > 0) // the handshake waits for a request
		st.readAhead = readAhead{}
		return
	}
	if st.unread && s.held() && !s.input.eof {
		st.readAhead, st.outage = startReadAhead(s.now(), s.now()-cmp.Or(st.since, s.now())), true
	}
	if st.unread = false; !st.readAhead.continues(s.now(), s.in.Len() > s.parsed && !s.shared.LowOnMemory) {
		st.readAhead, st.outage = readAhead{}, false
	}
}
