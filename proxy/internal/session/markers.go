package session

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// In no-loss mode over Redis, the session publishes a *marker* after each batch of writes, on the same connection. Redis
// replicates both in order, so a member that delivers the marker has the writes.
//
// Invariant: a reply that depends on the data stays unread until another process than its server has delivered a later
// marker of the same connection. Only [Session.holdsReply] decides that. Its request therefore remains in flight, for
// drains, shutdowns and failovers alike. Publishing a marker before the reply asks for one only saves a round trip.

const (
	// A marker is repeated after a reply has been held for minRepeatDelay, and then whenever that time has doubled, at
	// least every maxRepeatDelay. A full sync skips messages, and so does a broken subscription.
	minRepeatDelay, maxRepeatDelay = 50 * time.Millisecond, time.Second
	// markerLinger is how long held replies wait for their marker after the upstream connection has ended.
	markerLinger = 100 * time.Millisecond
	// subscriberPatience is how long a connection with subscriptions, which cannot repeat a marker, waits for one.
	subscriberPatience = 5 * time.Second
)

// marker is one that has been sent, and whose PUBLISH reply has not been read.
type marker struct {
	token  uint64
	covers uint64 // the value of linkMarkers.written when it was sent
}

// linkMarkers is the state of the markers on one upstream connection. Requests are counted from its start.
type linkMarkers struct {
	sent      []marker // oldest first
	written   uint64   // client requests sent
	confirmed uint64   // how many of those a delivered marker covers
	due       bool     // a request in flight needs a marker that has not been sent
	// boundary is 1 + the sequence number of the last request sent that begins or ends a transaction, or 0.
	boundary uint64

	heldAt   time.Duration // when the oldest unread reply was first held; 0 if it is not
	repeatAt time.Duration
	endsAt   time.Duration // the end of markerLinger; 0 while the connection is open
}

// marks reports whether no-loss mode over Redis applies to the session.
func (s *Session) marks() bool { return s.shared.Markers.On && !s.cfg.ReadOnly }

// dependsOnData reports whether the reply to a command of class c needs a marker.
func (s *Session) dependsOnData(c class) bool {
	return c.changesData || (c.readsData && s.shared.Markers.Reads)
}

// onlySubscribes reports whether the server refuses all commands that use data, and PUBLISH.
func (c *connState) onlySubscribes() bool { return !c.resp3 && c.subscribed() }

// replied returns the number of client requests whose reply has been read from this connection.
func (s *Session) replied() uint64 {
	return s.link.markers.written - uint64(s.sent-len(s.link.refusals.replies))
}

// canPublish reports whether a PUBLISH that is sent now would be executed, without changing what the client's next
// request does.
func (s *Session) canPublish() bool {
	l := &s.link
	if s.phase != Active || s.streamed > 0 || len(l.internal) > 0 || l.canceled || l.resumable || l.markers.endsAt != 0 {
		return false
	}
	inMulti, caching := s.state.multi != nil, s.state.caching != nil
	if b := l.markers.boundary; b > s.first && b <= s.first+uint64(s.sent) {
		inMulti = s.pending()[b-1-s.first].kind == kindMulti
	}
	if s.sent > 0 {
		caching = s.pending()[s.sent-1].kind == kindCaching
	}
	return !inMulti && !caching && !s.state.onlySubscribes()
}

// publishDueMarker sends a marker if a request in flight needs one, and the connection's state allows it.
func (s *Session) publishDueMarker() {
	m := &s.link.markers
	if m.due = m.due && s.sent > 0; !m.due || !s.canPublish() {
		return
	}
	token := s.shared.tokens.issue(s)
	s.ToServer.buf = s.shared.tokens.appendPublish(s.ToServer.buf, token)
	m.sent, m.due = append(m.sent, marker{token, m.written}), false
}

// noteSent records that r, the next unsent request, is being sent.
func (s *Session) noteSent(r *request) {
	m := &s.link.markers
	m.written++
	if r.kind == kindMulti || r.endsMulti() {
		m.boundary = s.first + uint64(s.sent) + 1
	}
	if s.marks() && !r.refused && !s.state.onlySubscribes() {
		m.due = m.due || s.dependsOnData(r.class) || (r.kind == kindExec && s.queuedData())
	}
}

// queuedData reports whether the open transaction, as of the last reply, has a request whose reply needs a marker.
func (s *Session) queuedData() bool {
	tx := s.state.multi
	return tx != nil && slices.ContainsFunc(tx.queued, func(r request) bool { return s.dependsOnData(r.class) })
}

// awaitsMarkerReply reports whether the next reply is that of a marker.
func (s *Session) awaitsMarkerReply() bool {
	m := &s.link.markers
	return len(m.sent) > 0 && m.sent[0].covers == s.replied()
}

// skipsMarkerReply consumes the next reply if it is that of a marker. The replies before it have all been read, so
// the marker is of no further use.
func (s *Session) skipsMarkerReply() bool {
	if !s.awaitsMarkerReply() {
		return false
	}
	m := &s.link.markers
	s.shared.tokens.revoke(m.sent[0].token)
	m.sent = slices.Delete(m.sent, 0, 1)
	return true
}

// forgetMarkers runs when the upstream connection ends. Its markers say nothing about the next one.
func (s *Session) forgetMarkers() {
	for _, m := range s.link.markers.sent {
		s.shared.tokens.revoke(m.token)
	}
	s.link.markers = linkMarkers{}
}

// holdsReply reports whether the next reply, which begins with start and is no push, must stay unread for now.
func (s *Session) holdsReply(start []byte) bool {
	m := &s.link.markers
	switch {
	case !s.marks(), s.sent == 0, m.confirmed > s.replied(), s.awaitsMarkerReply():
		return false
	case !s.needsMarker(start), failpoint.Enabled(failpoint.UnmarkedReply):
		return false
	}
	m.heldAt = max(s.now(), 1)
	m.repeatAt, m.due = m.heldAt+minRepeatDelay, m.due || len(m.sent) == 0
	return true
}

// needsMarker reports whether the next reply, which begins with start, may show an effect or a read of data.
func (s *Session) needsMarker(start []byte) bool {
	collected := len(s.link.refusals.replies)
	r := &s.pending()[collected]
	switch {
	case s.link.refusals.demoted, r.refused: // the client does not get this reply
		return false
	case r.kind == kindExec:
		return !provesRefusal(start) && (collected > 0 || s.queuedData())
	case !s.dependsOnData(r.class):
		return false
	case isError(start) || hasPrefix(start, "+QUEUED"):
		// A script can write, and then return any reply.
		ranNoCode := !r.runsCode && provesRefusal(start)
		return !ranNoCode && !s.queues(collected) && !s.state.onlySubscribes()
	}
	return true
}

// queues reports whether the server was inside MULTI when it got the pending request i, whose reply is the next.
func (s *Session) queues(i int) bool {
	for i--; i >= 0; i-- {
		if r := &s.pending()[i]; r.kind == kindMulti || r.endsMulti() {
			return r.kind == kindMulti && !isError(s.link.refusals.replies[i])
		}
	}
	return s.state.multi != nil
}

// provesRefusal reports whether a reply to a built-in command shows that the server has not executed it.
func provesRefusal(reply []byte) bool {
	return isDemotionError(reply) || isUnsettledError(reply) || hasPrefix(reply, "+QUEUED") || hasPrefix(reply, "-EXECABORT") ||
		hasCode(reply, "MISCONF ", "BUSY ", "OOM ", "NOAUTH ", "NOPERM ", "UNBLOCKED ")
}

// AwaitsMarker reports whether the session holds a reply.
func (s *Session) AwaitsMarker() bool { return s.link.markers.heldAt != 0 }

// confirm handles the delivery of one of the session's markers by another process than its server.
func (s *Session) confirm(token uint64) {
	m := &s.link.markers
	if i := slices.IndexFunc(m.sent, func(sent marker) bool { return sent.token == token }); i >= 0 {
		m.confirmed = max(m.confirmed, m.sent[i].covers)
	}
	if s.AwaitsMarker() && m.confirmed > s.replied() {
		s.releaseReplies()
	}
}

func (s *Session) releaseReplies() {
	s.link.markers.heldAt = 0
	s.FromServer(nil)
}

// ReviewMarkers must be called after [Shared.Markers] has changed.
func (s *Session) ReviewMarkers() {
	if s.origin.runID == "" {
		s.writes.durable = s.marks()
	}
	switch {
	case s.phase == Passthrough && s.marks() && s.link.guard == nil:
		s.Close(StateLost) // it may have writes in flight, whose replies cannot be told from others
	case s.AwaitsMarker():
		s.releaseReplies() // which holds them again, unless they no longer need a marker
	}
}

// RepeatMarker sends another marker for the held replies. The caller uses it when a subscription has begun.
func (s *Session) RepeatMarker() {
	// A sentinel that demotes a server does not disconnect its subscribers. Such a connection could outlast the loss of its
	// write, and a marker from the server's next term as master would then confirm that write.
	if s.AwaitsMarker() && !s.Subscribed() {
		s.link.markers.due = true
		s.publishDueMarker()
	}
}

// markerWakeAt returns when [Session.checkOverdue] must run for a held reply.
func (s *Session) markerWakeAt() time.Duration {
	if m := &s.link.markers; m.endsAt != 0 {
		return m.endsAt
	}
	return s.link.markers.repeatAt
}

// checkOverdue repeats an overdue marker, or closes the session if the server has refused the marker permanently.
func (s *Session) checkOverdue() {
	m := &s.link.markers
	if !s.AwaitsMarker() || s.now() < m.repeatAt {
		return
	}
	m.repeatAt = s.now() + min(s.now()-m.heldAt, maxRepeatDelay)
	if reply := s.peekMarkerReply(); reply != nil && reply[0] != ':' && !hasCode(reply, "BUSY ", "LOADING ") {
		s.Close(UnknownOutcome)
	} else if s.Subscribed() && s.now()-m.heldAt >= subscriberPatience {
		s.leave(false)
	}
	s.RepeatMarker()
}

// peekMarkerReply returns the reply to the oldest marker, or nil if that has not arrived behind the held replies.
func (s *Session) peekMarkerReply() []byte {
	l := &s.link
	if len(l.markers.sent) == 0 || l.prefix != nil {
		return nil
	}
	before := l.markers.sent[0].covers - s.replied()
	for rest := l.partial.Bytes(); ; {
		n, done, _ := new(framer).scan(rest)
		switch {
		case !done:
			return nil
		case s.isPush(rest[:n]):
		case before == 0:
			return rest[:n]
		default:
			before--
		}
		rest = rest[n:]
	}
}

// Linger reports that the upstream connection has ended, and returns whether the caller must postpone
// [Session.Disconnected] until [Session.LingerEnded]. A marker usually reaches the replicas with its write.
func (s *Session) Linger() bool {
	m := &s.link.markers
	if !s.AwaitsMarker() || len(m.sent) == 0 || s.CanMove() {
		return false
	}
	m.endsAt = s.now() + markerLinger
	return true
}

// LingerEnded reports whether the caller must now make the call that [Session.Linger] has postponed.
func (s *Session) LingerEnded() bool {
	m := &s.link.markers
	return m.endsAt != 0 && (!s.AwaitsMarker() || s.now() >= m.endsAt)
}
