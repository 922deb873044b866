package session

import (
	"bytes"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

const (
	// window is the number of bytes in one direction above which the session applies backpressure.
	window = 1 << 20
	// unverifiedWindow is the lower backpressure threshold, in bytes, that applies until a server has
	// accepted the client's credentials.
	unverifiedWindow = 128 << 10
	// lowMemoryWindow replaces both while the proxy is low on memory.
	lowMemoryWindow = 32 << 10
	// minUnverifiedStreamedBytes is the size from which an unauthenticated client's incomplete request
	// is forwarded as it arrives. Servers limit such clients more strictly.
	minUnverifiedStreamedBytes = 16 << 10
	// maxRetainedBytes is how much a session keeps for resending. Beyond that, it forwards raw bytes
	// and cannot survive a failover.
	maxRetainedBytes = 64 << 20
	// maxUnackedBytes is how many reply bytes the proxy receives before it acknowledges them without
	// waiting for the next request. The server stores replies until they are acknowledged, even for an
	// idle client.
	maxUnackedBytes = 64 << 10
	// maxPending is how many requests are parsed ahead. It bounds their overhead when many small ones are
	// read without backpressure.
	maxPending = 128 << 10
	// requestBytes is the size of a request struct.
	requestBytes = 48
)

// request is a complete client request that has no reply yet.
type request struct {
	class
	// an EXEC whose transaction the session has made fail, because a reconnect lost the client's WATCH
	aborted       bool
	interrupted   bool // a planned failover may unblock it; see Session.Interrupt
	blockedBefore bool // a blocking command that a server has had
	moved         bool // the session has tried to move to the server that it needs
	refused       bool // it was replaced by an invalid request; see prepareMarked
	form          scriptForm
	stranded      bool          // it was in flight when the last upstream connection failed
	culprit       bool          // a server has named it as the cause of its failure
	failures      uint8         // servers that hung or crashed with it in flight
	gap, size     int32         // bytes to skip before the request (such as empty lines), and its length
	startedAt     time.Duration // when a blocking command became the oldest request
	resolved      *[][]byte     // the arguments of an XREAD, with $ replaced by IDs
}

func (r request) mayBlock() bool { return r.kind == kindBlocking || r.kind == kindWait }

func (r request) endsMulti() bool {
	return r.kind == kindExec || r.kind == kindDiscard || r.kind == kindReset
}

// requests is the queue of a session's unanswered requests.
//
// Invariants: sent <= exposed <= len(pending()), and sentBytes <= parsed <= in.Len().
type requests struct {
	in     Buffer // the bytes of all pending requests, and of an incomplete one
	parser resp.Parser
	parsed int // length of the parsed part of in
	gap    int // parsed bytes after the last request
	// parsing has stopped at a request after which the session must forward raw bytes
	opaque bool
	// parsing has stopped at maxPending requests
	backlog bool
	// set if parsing has stopped at a malformed request
	parseErr error

	queue []request
	head  int    // index in queue of the oldest pending request
	first uint64 // sequence number of the oldest pending request
	// number of pending requests sent on the current upstream connection
	sent int
	// total length of the pending requests sent on the current upstream connection
	sentBytes int
	streamed  int // bytes of the next request that were sent before it was complete
	// number of pending requests sent on any upstream connection, which may therefore have been
	// executed
	exposed int
}

func (q *requests) pending() []request { return q.queue[q.head:] }

// rewind marks all pending requests as unsent.
func (q *requests) rewind() {
	if len(q.pending()) > 0 {
		// An aborted EXEC leaves no stored reply, so any reply that the next server has stored is from an
		// earlier EXEC that ran. The client must get that reply, not an abort.
		q.pending()[0].aborted = false
	}
	q.sent, q.sentBytes, q.streamed = 0, 0, 0
}

// bytesOf returns the encoding of r, which starts at offset in q.in.
func (q *requests) bytesOf(r *request, offset int) []byte {
	return q.in.Bytes()[offset+int(r.gap):][:r.size]
}

// pop removes the oldest request, which has been answered.
func (q *requests) pop() {
	n := int(q.queue[q.head].gap + q.queue[q.head].size)
	q.in.Discard(n)
	q.parsed, q.first, q.exposed = q.parsed-n, q.first+1, max(q.exposed-1, 0)
	if q.sent > 0 {
		q.sent, q.sentBytes = q.sent-1, q.sentBytes-n
	}
	if q.head++; q.head > len(q.queue)/2 {
		q.queue, q.head = append(q.queue[:0], q.pending()...), 0
	}
	// Discard trailing empty lines, which could otherwise fill the input buffer and block the client
	// permanently.
	if q.gap > 0 && len(q.pending()) == 0 {
		q.in.Discard(q.gap)
		q.parsed, q.gap = 0, 0
	}
}

func (s *Session) retained() int {
	return s.in.Len() + s.parser.Held() + len(s.pending())*requestBytes + s.state.bytes()
}

// deliver gives the client the reply to its oldest request, or the rest of that reply.
func (s *Session) deliver(reply []byte) {
	s.ToClient.Append(reply)
	if s.pop(); s.phase != Connected || len(s.pending()) == 0 { // the requests behind an AUTH have waited as long
		s.stall.since = 0
	}
	s.shared.Requests++
}

// Awaited returns the sequence number of the next request to get a reply, and whether the client is waiting for
// that reply and may expect it promptly. Servers delay logins on purpose after failures.
func (s *Session) Awaited() (request uint64, prompt bool) {
	p := s.pending()
	return s.first, len(p) > 0 && p[0].kind < kindWait && s.phase != Closed && s.WantsReplies()
}

// AwaitedCommand returns the name of that request, or "" if it is not a known command.
func (s *Session) AwaitedCommand() string {
	if _, prompt := s.Awaited(); !prompt || s.pending()[0].unknown {
		return ""
	}
	const maxNameEnd = 64 // bytes; the rest of a request may be huge
	encoded := s.bytesOf(&s.pending()[0], 0)
	if words := bytes.Fields(encoded[:min(len(encoded), maxNameEnd)]); encoded[0] == '*' && len(words) > 2 {
		return strings.ToLower(string(words[2]))
	}
	return ""
}

// WantsInput reports whether the caller should read from the client.
func (s *Session) WantsInput() bool {
	switch {
	case s.input.eof || s.phase == Closed:
		return false
	case s.stall.readAhead.active():
		return !s.shared.LowOnMemory
	}
	return s.ToServer.Len() < s.shared.window() && !s.inputIsFull()
}

func (s *Session) inputIsFull() bool {
	limit := s.shared.window()
	if s.origin == (origin{}) {
		limit = min(limit, unverifiedWindow)
	}
	// Keep reading from a client whose replies are backed up. Many clients write a whole pipeline
	// before they read, so backpressure in both directions would deadlock.
	return s.in.Len()-s.streamed >= limit && (s.phase != Active || s.WantsReplies())
}

// FromClient processes bytes from the client.
func (s *Session) FromClient(p []byte) {
	switch s.phase {
	case Closed:
	case Passthrough:
		if s.link.guard != nil {
			s.guardInput(p)
		} else {
			s.ToServer.Append(p)
		}
	default:
		if s.first == 0 && s.in.Len() == 0 {
			s.input.tls = bytes.HasPrefix(p, []byte("\x16\x03"))
		}
		s.in.expect(len(p), s.parsed+s.parser.Need())
		s.in.Append(p)
		if s.input.lastAt = s.now(); s.stall.readAhead.active() {
			s.stall.readAhead.record(len(p), s.now())
		}
		s.parse()
		if s.forward(); s.retained() > s.shared.maxRetained() || s.willExceedRetention() {
			s.Shed()
		}
	}
}

// SentTLSHandshake reports whether the client began with a TLS handshake record instead of a request.
func (s *Session) SentTLSHandshake() bool { return s.input.tls }

// willExceedRetention reports whether the request that is being forwarded is too large to keep for
// resending, and need not be buffered up to that limit first.
func (s *Session) willExceedRetention() bool {
	return s.streamed > 0 && s.parser.Need() > maxRetainedBytes && s.CanPassThrough()
}

// CanPassThrough reports whether the session would stay open after [Session.Shed].
func (s *Session) CanPassThrough() bool {
	return s.phase == Active && len(s.link.internal) == 0 && len(s.link.refusals.replies) == 0 && !s.cfg.ReadOnly && !s.stall.outage &&
		!s.marks() && len(s.link.markers.sent) == 0 && s.shared.Shard == nil // raw replies would name the real nodes
}

// Shed frees the requests kept for resending. If possible, the session continues by forwarding raw
// bytes ([Passthrough]); otherwise it closes.
func (s *Session) Shed() {
	if s.CanPassThrough() {
		s.passThrough()
	} else {
		s.Close(BufferLimit)
	}
}

func (s *Session) parse() {
	for !s.opaque {
		if s.backlog = len(s.pending()) >= maxPending; s.backlog {
			return
		}
		args, n, err := s.parser.Next(s.in.Bytes()[s.parsed:], &s.shared.limits)
		r := request{gap: int32(s.gap), size: int32(n)}
		switch s.parsed += n; {
		case err != nil:
			r.kind, s.parseErr = kindPassthrough, err // forward the malformed request, so that the server rejects it
		case n == 0:
			return
		case len(args) == 0 && len(s.pending()) == 0:
			s.in.Discard(s.parsed)
			s.parsed, s.gap = 0, 0
			continue
		case len(args) == 0:
			s.gap += n
			continue
		default:
			r.class = s.shared.classes.classify(args)
		}
		s.queue, s.gap, s.opaque = append(s.queue, r), 0, r.kind == kindPassthrough
	}
}

// forward sends as many requests as the session's state allows.
func (s *Session) forward() {
	if s.backlog {
		s.parse()
	}
	if s.updateStall(); s.unknownScript != "" {
		s.fetchScript()
	}
	for s.sent < len(s.pending()) && s.admit(&s.pending()[s.sent]) && s.send(&s.pending()[s.sent]) {
	}
	s.publishDueMarker()
	if s.sent == len(s.pending()) && s.in.Len() > s.parsed && !s.backlog {
		s.streamIncomplete()
	}
	if s.link.unackedBytes >= maxUnackedBytes && s.link.numbering && s.streamed == 0 {
		s.write(nil)
	}
	// After the client's EOF, close once no request is left or the next one may block. A blocking pop
	// must not take an element for a client that is gone, and WAIT may never reply.
	if p := s.pending(); s.input.closed && s.phase != Passthrough && (len(p) == 0 && s.input.eof || len(p) > 0 && p[0].mayBlock() && s.state.multi == nil) {
		s.Close(ClientClosed)
	}
}

// exclusive reports whether r must be the only request in flight, because its handling depends on the
// exact connection state, or later requests depend on its reply.
func (s *Session) exclusive(r *request) bool {
	return r.kind >= kindAuth || s.phase == Connected || r.form != asOriginal || r.kind == kindExec && s.state.watchLost || r.writes && s.cfg.ReadOnly
}

// admit reports whether r may be sent now. It starts the handshake if that is what r waits for.
func (s *Session) admit(r *request) bool {
	switch {
	case s.phase != Active && s.phase != Connected, len(s.link.refusals.replies) > 0, s.link.canceled, s.link.markers.endsAt != 0:
		return false
	case s.streamed > 0:
		return true
	case s.paused, s.phase == Active && s.stalled(), len(s.link.internal) > 0, s.sent > 0 && (s.exclusive(r) || s.exclusive(&s.pending()[s.sent-1])):
		return false
	case r.culprit:
		s.refuseCulprit(r)
		return false
	case r.failures > 0 && s.defersSuspect():
		return false
	case s.phase == Active || s.link.needsAuth || r.kind == kindAuth || r.kind == kindHello || r.kind == kindQuit:
		return true
	}
	s.handshake()
	return false
}

// send forwards the next request and reports whether to continue.
func (s *Session) send(r *request) bool {
	encoded := s.bytesOf(r, s.sentBytes)
	if r.refused = false; s.marks() && !s.prepareMarked(r) {
		return false
	}
	if r.kind != kindPlain || s.cfg.ReadOnly || r.refused {
		if encoded = s.prepare(r, encoded); encoded == nil {
			return false
		}
	}
	s.write(encoded)
	s.noteSent(r)
	s.sent, s.sentBytes, s.streamed = s.sent+1, s.sentBytes+int(r.gap+r.size), 0
	s.exposed, s.link.needsAuth = max(s.exposed, s.sent), false
	return true
}

// streamIncomplete forwards the start of a large request, so that the server enforces its own limits. Such
// a request cannot be rewritten.
func (s *Session) streamIncomplete() {
	partial, threshold := s.in.Bytes()[s.parsed:], s.shared.window()/2
	if s.phase != Active {
		threshold = minUnverifiedStreamedBytes
	}
	if partial[0] != '*' || s.streamed == 0 && max(len(partial), s.parser.Need()) < threshold || !s.admit(&request{}) {
		return
	}
	if s.marks() && s.probesAccess() { // it may be a write
		return
	}
	s.write(partial)
	s.streamed = len(partial)
}

// write appends the unsent part of a request to ToServer. If needed, it first adds a [resume.Marker]
// that numbers the request or acknowledges earlier replies.
func (s *Session) write(encoded []byte) {
	if l := &s.link; l.resumable && s.streamed == 0 {
		if !l.numbering {
			s.mark(resume.Next, s.first)
		} else if l.acked != s.first {
			s.mark(resume.Ack, s.first)
		}
		l.numbering, l.acked, l.unackedBytes = true, s.first, 0
	}
	s.ToServer.Append(encoded[s.streamed:])
}

// passThrough stops tracking requests and replies for the rest of the session.
func (s *Session) passThrough() {
	if s.state.watchLost || s.writes.inDoubt {
		// A reconnect has lost a WATCH or possibly a write, so the proxy must intercept the next EXEC
		// or WAIT. It cannot do that while forwarding raw bytes, so close the session.
		s.Close(StateLost)
		return
	}
	s.endResumption()
	gap := s.gap
	if s.sent < len(s.pending()) {
		gap = int(s.pending()[s.sent].gap)
	}
	s.ToServer.Append(s.in.Bytes()[s.sentBytes+gap+s.streamed:])
	beginRawOutput(s)
	s.phase, s.requests, s.state, s.stall, s.link.replyReader = Passthrough, requests{}, connState{}, stall{}, replyReader{}
}
