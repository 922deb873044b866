package session

import (
	"bufio"
	"bytes"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

// prefixBytes is how much of a reply suffices to classify it.
const prefixBytes = 64

// replyReader holds an incomplete reply. A reply is forwarded only when it is complete, so that a
// failover never leaves the client with half of it. Only a reply too large for the server to store
// ([resume.MaxReplyBytes]), or for a proxy that is low on memory, is forwarded as it arrives.
type replyReader struct {
	partial Buffer
	framer  framer
	scanned int    // bytes of partial that framer has consumed
	frames  int    // confirmations still missing from the reply to SUBSCRIBE or UNSUBSCRIBE
	prefix  []byte // the start of a reply that is being streamed; otherwise nil
}

// WantsReplies reports whether the caller should read from the server.
func (s *Session) WantsReplies() bool {
	if s.link.routing.waiting || (s.AwaitsMarker() && s.link.partial.Len() >= s.shared.window()) {
		return false
	}
	return s.ToClient.Len() < s.shared.window() || s.phase == Handshaking ||
		s.stall.stopping && !s.shared.LowOnMemory && (s.link.prefix != nil || s.inDoubt(replayWithProof)) // only this connection has those
}

// FromServer processes bytes from the upstream connection.
func (s *Session) FromServer(p []byte) {
	if s.phase == Passthrough {
		forwardRawOutput(s, p)
		return
	}
	r := &s.link.replyReader
	if s.AwaitsMarker() {
		r.partial.Append(p)
		return
	}
	buffered := r.partial.Len() > 0
	if buffered {
		r.partial.Append(p)
		p = r.partial.Bytes()
	}
	switch used := s.readReplies(r, p); {
	case !s.attached():
	case buffered:
		r.partial.Discard(used)
	default:
		r.partial.Append(p[used:])
	}
	s.forward()
}

func (s *Session) attached() bool { return s.phase != Detached && s.phase != Closed }

// readReplies handles the complete replies in p and returns the number of bytes consumed.
func (s *Session) readReplies(r *replyReader, p []byte) (used int) {
	for used < len(p) && s.attached() {
		framer, scanned := r.framer, r.scanned
		n, done, err := r.framer.scan(p[used+r.scanned:])
		if err != nil {
			s.reject("the server does not speak RESP; check the TLS settings")
			return used
		}
		r.scanned += n
		reply := p[used:][:r.scanned]
		start := reply
		if r.prefix != nil {
			start = r.prefix
		}
		forwards := done || r.prefix != nil || len(reply) > s.shared.maxUnstreamed()
		push := forwards && s.isPush(start)
		if forwards && !push && s.holdsReply(start) {
			r.framer, r.scanned = framer, scanned
			return used
		}
		if !done {
			return used + s.streamReply(r, reply)
		}
		if start[0] == '-' && r.prefix == nil && (clustered{s}).awaitsMap(reply) {
			r.scanned = 0
			return used
		}
		if !push && s.expectsMoreFrames(r, start) {
			continue
		}
		streamed := r.prefix != nil
		used, r.scanned, r.prefix = used+len(reply), 0, nil
		switch {
		case push:
			receivePush(s, start, reply)
		case streamed && s.answerable():
			s.answer(start, reply)
		default:
			s.dispatch(reply)
		}
	}
	return used
}

// streamReply forwards the available part of a very large reply, and returns its length.
func (s *Session) streamReply(r *replyReader, part []byte) int {
	if r.prefix == nil {
		if len(part) <= s.shared.maxUnstreamed() || len(s.link.internal) > 0 || (clustered{s}).awaitsTopology() {
			return 0
		}
		if s.link.refusals.demoted {
			s.reject(causeNotMaster)
			return 0
		}
		s.deliverRefusals()
		r.prefix = bytes.Clone(part[:prefixBytes])
	}
	s.ToClient.Append(part)
	r.scanned = 0
	return len(part)
}

// awaits reports whether the next reply belongs to a client request of the given kind.
func (s *Session) awaits(k kind) bool {
	return len(s.link.internal) == 0 && s.answerable() && s.pending()[0].kind == k
}

// answerable reports whether a client request is awaiting a reply. During the handshake, this covers
// requests sent on an earlier connection, whose replies the server may have stored.
func (s *Session) answerable() bool { return s.sent > 0 || s.phase == Handshaking && s.exposed > 0 }

// isPush reports whether a frame is a Pub/Sub message, an invalidation or a note, and not a reply.
func (s *Session) isPush(frame []byte) bool {
	if frame[0] == resume.NoteType || s.link.notes.dropped {
		return true
	}
	if frame[0] == '>' {
		return !bytes.HasSuffix(firstString(frame), []byte("subscribe")) || !s.link.restoring && !s.awaits(kindSubscribe)
	}
	return frame[0] == '*' && !s.state.resp3 && s.state.subscribed() && bytes.HasSuffix(firstString(frame), []byte("message"))
}

// expectsMoreFrames reports whether a reply continues. The subscription commands send one frame per
// channel.
func (s *Session) expectsMoreFrames(r *replyReader, reply []byte) bool {
	if r.frames == 0 {
		if !s.awaits(kindSubscribe) || isError(reply) || s.awaitsMarkerReply() {
			return false
		}
		r.frames = s.state.confirmations(s.shared.parse(s.bytesOf(&s.pending()[0], 0)))
	}
	r.frames--
	return r.frames > 0
}

// dispatch handles a complete reply.
func (s *Session) dispatch(reply []byte) {
	if s.skipsMarkerReply() {
		return
	}
	if l := &s.link; len(l.internal) > 0 {
		handle := l.internal[0]
		l.internal = l.internal[1:]
		v, err := decode(reply)
		if err != nil {
			s.reject(err.Error())
			return
		}
		handle(v)
		return
	}
	if len(s.link.refusals.replies) > 0 {
		s.collectRefusal(reply)
		return
	}
	if !s.answerable() && s.phase == Handshaking {
		s.Close(UnknownOutcome) // more stored replies than requests in flight
		return
	}
	if !s.answerable() { // an unsolicited error, such as "max number of clients reached" or a protocol error
		s.ToClient.Append(reply)
		s.Close(ServerClosed)
		return
	}
	if !isError(reply) || !s.takeBack(&s.pending()[0], reply) {
		s.answer(reply, reply)
	}
}

// answer passes the reply to the oldest request on to the client. start is its beginning, and rest is the
// part that the client has not received. Both are the whole reply, unless it was streamed.
func (s *Session) answer(start, rest []byte) {
	r := &s.pending()[0]
	if r.kind != kindPlain || s.cfg.ReadOnly || r.refused {
		rest = s.translate(r, start, rest)
	}
	issues := r.kind == kindExec || r.issuesIdentifier()
	whole := (issues || s.shared.Shard != nil) && bytes.Equal(start, rest) // neither streamed nor translated
	if issues && whole {
		rest = s.issueIdentifiers(r, rest, true)
	} else if issues {
		s.issueIdentifiers(r, start, false)
	}
	if s.shared.Shard != nil && whole {
		rest = clustered{s}.present(r, rest)
	}
	if (r.listsChannels && bytes.Equal(start, rest)) || (r.kind == kindExec && whole) {
		rest = s.hideChannels(r, rest)
	}
	s.track(r, s.bytesOf(r, 0), start)
	if s.deliver(rest); !isError(start) || len(s.pending()) == 0 {
		s.stall.refusedAt = 0
	}
	s.link.unackedBytes += len(rest)
}

func decode(reply []byte) (resp.Value, error) {
	buffered := bufio.NewReaderSize(bytes.NewReader(reply), min(len(reply), 4<<10))
	return resp.NewReader(buffered, resp.DefaultReaderLimits()).Read()
}
