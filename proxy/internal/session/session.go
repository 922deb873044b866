// Package session is the state machine of one proxied client connection. It performs no I/O and reads
// no clock: the caller feeds it bytes and connection events, and drains its two output buffers.
//
// A Session frames requests and replies, keeps each request until its reply has arrived, and tracks
// the connection state that successful commands have set. On a new upstream connection it
// authenticates, resolves the requests that were in flight, restores the state and continues.
//
// Invariant: a request is sent again only if repeating it is harmless, or if a server has proven that
// it was not executed. Otherwise the session closes; see [Reason].
//
// Invariant: in no-loss mode over Redis, a reply to a write waits for a marker; see markers.go.
//
// Invariant: a request is sent only for a client that is still waiting for it; see stall.go.
//
// Reading order: session.go, classify.go, requests.go, replies.go, state.go, handshake.go, stall.go and
// rewrite.go; for a shutdown, stop.go and saved.go. The other files each handle one kind of request or reply.
package session

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

// Phase is the state of a session's upstream connection.
type Phase uint8

// The phases.
const (
	Detached    Phase = iota // no upstream connection; the caller closes the previous one
	Connected                // only authentication is forwarded; any other request starts the handshake
	Handshaking              // checking the server, resuming and restoring state
	Active                   // forwarding requests
	Passthrough              // forwarding untracked bytes; the session cannot switch servers
	Closed                   // the caller flushes both buffers and closes both connections
)

// Reason says why a session was closed. It is used as a metric label.
type Reason string

// The reasons.
const (
	ClientClosed   Reason = "client"          // the client disconnected or sent QUIT
	ServerClosed   Reason = "server"          // the server closed or refused the connection on purpose
	UnknownOutcome Reason = "unknown_outcome" // a write may or may not have been executed
	StateLost      Reason = "state_lost"      // the connection's state cannot be restored
	MessageGap     Reason = "message_gap"     // the messages that a subscriber may have missed cannot be replayed
	HoldTimeout    Reason = "hold_timeout"    // no server became available in time
	SuspectScript  Reason = "suspect_script"  // the client's script may have hung the master
	SuspectRequest Reason = "suspect_request" // another request has blocked a server, or may have made two masters fail
	Abandoned      Reason = "abandoned"       // the client gave up on a request that was waiting for a server
	BufferLimit    Reason = "buffer_limit"
	ClientLimit    Reason = "client_limit" // it made room for a client of a host with far fewer connections
	Shutdown       Reason = "shutdown"
)

// Reasons returns all reasons.
func Reasons() []Reason {
	return []Reason{ClientClosed, ServerClosed, UnknownOutcome, StateLost, MessageGap, HoldTimeout, SuspectScript, SuspectRequest, Abandoned, BufferLimit, ClientLimit, Shutdown}
}

// Config describes a client connection.
type Config struct {
	ClientAddr string // ip:port
	Secret     string // random and unique; identifies the session to data servers
	ReadOnly   bool   // a session of the read port: replicas may serve it, and it cannot write
	// CloseSubscribers closes a subscriber that may have missed messages, instead of resubscribing.
	CloseSubscribers bool
	CertificateNames string // from the client's verified certificate, if any
	Host             string // at which the client reaches the ports of a cluster
	Owner            any    // returned by [Session.Owner]
}

// Upstream describes a connection to a data server.
type Upstream struct {
	Addr string // host:port
	// Server identifies the server's address and, as far as the caller knows, its process.
	Server string
	// LooksLocal is set if the client is remote but the server sees a loopback address.
	LooksLocal bool
	// Secured is set for a TLS connection of its own on which the proxy may have presented a certificate. The
	// server may have logged it in as the user that the certificate names.
	Secured bool
	// Reconfigured is set if sentinels may just have disconnected all clients of this replica. The
	// session then does not treat its last disconnection as aimed at this client.
	Reconfigured bool
}

// Session is the state of one client connection. It is not safe for concurrent use.
type Session struct {
	ToClient, ToServer Buffer

	shared *Shared
	cfg    Config
	phase  Phase
	reason Reason
	cause  string // why the last upstream connection was unusable
	paused bool   // new requests are not forwarded; see Hold

	requests
	input input
	stall stall
	state connState
	link  link

	generation int64     // number of handshakes so far
	tableID    resume.ID // ID of the stored-reply table on the last server that resumed the session
	lastAddr   string    // the address of that server
	origin     origin    // the server that produced the latest replies
	resumed    bool      // an upstream connection has been lost, so the next one must restore state
	// closedBy is the identity and role of the server that closed the last connection, if it does not
	// support session resumption. If both are unchanged on reconnecting, there was no restart or
	// failover, so the server closed the client on purpose.
	closedBy string
	// retriedLogin is set once a close has been ignored because NOAUTH hid whether the server was demoted.
	retriedLogin  bool
	writes        writeHistory
	cursors       cursorState
	lostServer    serverLoss
	unknownScript string // SHA1 of a script that has run, but is not in the cache
}

// link is the state of the current upstream connection.
type link struct {
	Upstream
	replyReader
	internal []func(reply resp.Value) // handlers of the proxy's own pending requests, in order
	// subscriptions are being restored, so SUBSCRIBE confirmations are replies to the proxy's own
	// requests
	restoring    bool
	role         string // from HELLO; empty before the handshake
	clientID     int64  // CLIENT ID on the server
	number       uint64 // see [scriptHost]
	askedRunID   bool   // see process.go
	vedette      bool   // the server is Vedette, and new enough to have PROXY.ATTACH
	resumable    bool   // the server stores this session's replies for resumption
	numbering    bool   // the server knows the next request's sequence number
	unackedBytes int    // size of the replies since the last acknowledgment
	acked        uint64 // replies before this request number were acknowledged to the server
	refusals     refusals
	notes        notes
	routing      routing
	markers      linkMarkers
	guard        *guard // set if the session was passed through in no-loss mode over Redis
	identity
	canceled bool // see Cancel
	quit     bool // the session has ended, and has asked the server to close the connection
	// The handshake got NOAUTH, so the client's next request is forwarded without repeating the
	// handshake.
	needsAuth bool
}

// New returns a detached session.
func New(shared *Shared, cfg Config) *Session { return &Session{shared: shared, cfg: cfg} }

// ClientAddr returns the address of the client.
func (s *Session) ClientAddr() string { return s.cfg.ClientAddr }

// Owner returns [Config.Owner].
func (s *Session) Owner() any { return s.cfg.Owner }

// CertificateNames returns the names by which a new upstream connection should be logged in.
func (s *Session) CertificateNames() string {
	if s.state.wasReset || s.state.credentials != nil {
		return ""
	}
	return s.cfg.CertificateNames
}

// Phase returns the current phase. Any other method may change it.
func (s *Session) Phase() Phase { return s.phase }

// Reason returns why the session is closed.
func (s *Session) Reason() Reason { return s.reason }

// Cause returns why the session rejected its last upstream connection, or "".
func (s *Session) Cause() string { return s.cause }

// Subscribed reports whether the client has subscriptions.
func (s *Session) Subscribed() bool { return s.state.subscribed() }

// Quiet reports whether no client request is in flight.
func (s *Session) Quiet() bool { return s.sent == 0 && s.streamed == 0 }

// DelaysDrain reports whether a planned failover should wait for the requests that s has in flight. It does not
// wait for a client to read the replies to requests that the new master can repeat.
func DelaysDrain(s *Session) bool {
	if s.phase == Closed || s.Quiet() {
		return false
	}
	repeatable := s.streamed == 0 && s.CanMove() && !s.inDoubt(replayWithProof) &&
		!slices.ContainsFunc(s.pending()[:s.sent], func(r request) bool { return r.writes })
	return s.WantsReplies() || !repeatable
}

// Idle reports whether closing the session would interrupt no request and no transaction.
func (s *Session) Idle() bool { return s.in.Len() == 0 && s.state.multi == nil && !s.state.watching }

// Dormant reports whether the client waits for nothing: no reply, message or cache invalidation.
func (s *Session) Dormant() bool { return s.Idle() && !s.Subscribed() && s.state.tracking == nil }

// Hold stops or continues the forwarding of new requests.
func (s *Session) Hold(on bool) {
	if on && !s.paused {
		s.writes.intact = s.phase == Active && !s.writes.inDoubt
	}
	s.paused = on || s.stall.parked
	s.forward()
}

// Interrupt returns the upstream CLIENT ID if the session is paused by [Session.Hold] and waits in a
// blocking command, or else 0. If the caller arranges a CLIENT UNBLOCK … ERROR for that ID, the
// session hides the error and resends the command later.
func (s *Session) Interrupt() int64 {
	if !s.paused || !s.blocked() {
		return 0
	}
	s.pending()[0].interrupted = true
	return s.link.clientID
}

func (s *Session) blocked() bool {
	return s.phase == Active && s.sent > 0 && s.pending()[0].kind == kindBlocking && s.state.multi == nil
}

// CanMove reports whether leaving the upstream connection now would lose no request in flight.
func (s *Session) CanMove() bool {
	if s.link.resumable {
		return s.link.prefix == nil && !s.inDoubt(replayNever)
	}
	return s.link.prefix == nil && !s.inDoubt(replayWithProof)
}

// inDoubt reports whether a server may have executed a request that has no reply yet. It considers only
// requests whose rule for resending is at least as strict as policy.
func (s *Session) inDoubt(policy replayPolicy) bool {
	exposed := s.pending()[:s.exposed]
	if tx := s.state.multi; tx != nil {
		if !slices.ContainsFunc(exposed, request.endsMulti) {
			return false // no EXEC was sent, so the requests were only queued
		}
		exposed = slices.Concat(tx.queued, exposed)
	}
	return slices.ContainsFunc(exposed, func(r request) bool {
		return r.policy >= policy && (!s.cfg.ReadOnly || r.policy == replayNever)
	})
}

// mayHaveRun reports whether the oldest request, which no server has now, may have been executed. An active
// session's server has proven otherwise.
func (s *Session) mayHaveRun() bool {
	return s.phase != Active && s.exposed > 0 && (s.phase == Handshaking || s.inDoubt(replayWithProof))
}

// Disconnected reports that the upstream connection has ended, or could not be established.
func (s *Session) Disconnected() {
	if s.closedBy = ""; !s.link.resumable && (s.phase == Connected && !s.shared.Draining || s.phase == Active) {
		s.closedBy = s.link.Server + s.link.role
	}
	if s.phase == Passthrough && s.input.eof {
		s.Close(ClientClosed)
	} else if s.phase == Passthrough {
		s.Close(ServerClosed)
	}
	s.strand(false)
	s.leave(false)
}

// TunnelFailed is like [Session.Disconnected], but the server has not meant to disconnect this client.
func (s *Session) TunnelFailed() {
	s.Disconnected()
	s.closedBy = ""
}

// Leave abandons the upstream connection. drained means that a planned failover has stopped the traffic
// first. A subscriber has then missed no message, and stays connected even if [Config.CloseSubscribers]
// is set.
func (s *Session) Leave(drained bool) {
	if drained {
		s.blameByName()
	} else {
		s.strand(true)
	}
	s.leave(drained)
}

func (s *Session) leave(drained bool) {
	switch {
	case s.phase == Detached || s.phase == Closed:
	case s.link.canceled:
		s.Close(Abandoned)
	case s.phase != Handshaking && !s.CanMove():
		s.Close(UnknownOutcome)
	case !s.canReconnect(drained):
		s.Close(StateLost)
	default:
		s.detach()
	}
	s.stall.outage = s.stall.outage || !drained && !s.shared.Draining
	s.stall.notBefore = 0
	s.updateStall()
}

// canReconnect reports whether the connection's state can be restored on another connection.
func (s *Session) canReconnect(drained bool) bool {
	return s.phase != Passthrough && !s.state.pinned && !s.shared.isRedirectTarget(s.link.Server, s.link.clientID) &&
		!(s.cfg.CloseSubscribers && mayMissMessages(s, drained))
}

// detach ends the upstream connection. The session's owner then reconnects.
func (s *Session) detach() {
	s.forgetMarkers()
	s.phase, s.resumed, s.link, s.ToServer = Detached, true, link{}, Buffer{}
	s.rewind()
}

// Expire closes a session that has found no server in time.
func (s *Session) Expire(cause string) {
	if s.AwaitsMarker() && s.inDoubt(replayWithProof) {
		s.Close(UnknownOutcome)
	} else {
		s.giveUp(cause, HoldTimeout)
	}
}

// giveUp closes a stalled session. If its next request has not been executed, the client first gets an
// error with the given cause.
func (s *Session) giveUp(cause string, reason Reason) {
	if len(s.pending()) > 0 && s.link.prefix == nil && (s.phase == Active && s.sent == 0 || !s.inDoubt(replayWithProof)) {
		s.fail("MASTERDOWN The proxy has no server for this request: "+resp.Printable(cause), reason)
	}
	s.Close(reason)
}

// fail sends the client an error and closes the session.
func (s *Session) fail(text string, reason Reason) {
	s.ToClient.Append([]byte("-" + text + "\r\n"))
	s.Close(reason)
}

// Close ends the session.
func (s *Session) Close(reason Reason) {
	if s.phase == Closed {
		return
	}
	s.cursors.release(s.shared)
	s.forgetMarkers()
	s.endResumption()
	if (s.phase == Active || s.phase == Connected) && s.streamed == 0 && len(s.link.internal) == 0 {
		if s.link.quit = s.sent == 0 || s.pending()[0].kind == kindQuit; s.sent == 0 {
			s.ToServer.Append([]byte(quitRequest))
		}
	}
	s.phase, s.reason = Closed, reason
}

// ServerWillClose reports whether the server of a closed session has been asked to close the connection.
// The side that closes first cannot reuse its port for a minute, so the caller should wait for that.
func (s *Session) ServerWillClose() bool { return s.link.quit }

// endResumption tells the server that it may delete the replies stored for resuming this session.
func (s *Session) endResumption() {
	if s.link.resumable && s.streamed == 0 {
		s.mark(resume.End, 0)
	}
	s.link.resumable = false
}

func (s *Session) mark(m resume.Marker, n uint64) {
	s.ToServer.buf = resume.AppendMarker(s.ToServer.buf, m, n)
}

// Memory returns the size of the session's buffers in bytes.
func (s *Session) Memory() int {
	return s.in.Cap() + s.parser.Held() + cap(s.queue)*requestBytes + s.state.bytes() +
		s.link.partial.Cap() + s.link.refusals.bytes + s.link.guard.memory() + s.ToClient.Cap() + s.ToServer.Cap()
}

// Trim releases the empty buffers of an idle session.
func (s *Session) Trim() {
	for _, b := range []*Buffer{&s.in, &s.link.partial, &s.ToClient, &s.ToServer} {
		if b.Len() == 0 {
			*b = Buffer{}
		}
	}
	if s.in.Len() == 0 {
		s.queue, s.head = nil, 0
		s.parser.Reset()
	}
}

func (s *Session) now() time.Duration { return s.shared.Now }
