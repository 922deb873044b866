package session

import "github.com/vedette-ha/vedette/internal/resp"

// A rewritten request needs no permission that the original does not need. Where the session has to make a
// transaction fail, it sends invalidCommand, which servers reject before they check permissions.
const invalidCommand = "ECHO"

// prepare returns the bytes to send for a request, or nil if it cannot be sent now.
func (s *Session) prepare(r *request, encoded []byte) []byte {
	inMulti := s.state.multi != nil
	untracked := r.kind == kindPassthrough || r.kind == kindSubscribe && (inMulti || s.sent > 0)
	switch {
	// The request could not be parsed. Do not forward it: it may be a write that a server with higher
	// limits would accept.
	case s.cfg.ReadOnly && r.size == 0 && s.sent == 0:
		s.fail("ERR "+s.parseErr.Error(), ServerClosed)
	case s.cfg.ReadOnly && (untracked || r.writes && s.streamed > 0):
		s.Close(ServerClosed) // a read-only session may be connected to the master, which would execute writes
	case s.cfg.ReadOnly && r.writes, r.refused:
		return resp.AppendCommandString(nil, invalidCommand) // so that an open MULTI fails too
	case untracked && len(s.link.markers.sent) > 0, untracked && s.marks() && s.sent > 0: // their replies come first
	case untracked && s.marks():
		s.passThroughGuarded(r, encoded)
	case untracked:
		s.passThrough()
	// A failover may have lost a write, which WAIT must not confirm. Delay WAIT until the replies in
	// flight arrive, since they may show that it concerns only newer writes.
	case r.kind == kindWait && s.writes.inDoubt && s.sent > 0:
	case r.kind == kindWait && s.writes.inDoubt:
		s.Close(UnknownOutcome)
	case s.streamed > 0: // part of the request is already sent, so it cannot be rewritten
		if r.form = asOriginal; r.kind == kindBlocking {
			r.policy = replayNever
		}
		return encoded
	case r.usesCursor && s.visit(r):
	case r.hasIdentifiers() && (s.awaitsRunID() || s.renewsLink(r)):
	case r.kind == kindExec:
		return s.prepareExec(r, encoded)
	case r.kind == kindBlocking && !inMulti:
		return s.prepareBlocking(r, encoded)
	case r.kind == kindEvalSHA:
		return s.prepareEvalSHA(r, encoded)
	case r.hasIdentifiers():
		return s.withValidIdentifiers(r.kind, encoded)
	default:
		return encoded
	}
	return nil
}

// prepareExec makes a transaction fail if a reconnect has lost the client's WATCH.
func (s *Session) prepareExec(r *request, encoded []byte) []byte {
	c := &s.state
	if c.multi == nil || !c.watchLost || c.multi.dirty || r.aborted {
		return encoded
	}
	r.aborted = true
	s.ask(func(resp.Value) {}, invalidCommand)
	return nil
}

// translate returns the reply that the client expects to a request that prepare has rewritten.
func (s *Session) translate(r *request, start, rest []byte) []byte {
	switch {
	case r.refused:
		return s.refusalReply()
	case s.cfg.ReadOnly && r.unknown:
		return []byte("-ERR unknown command or subcommand. The proxy's read port allows only built-in read commands\r\n")
	case s.cfg.ReadOnly && r.writes:
		return []byte("-READONLY You can't write on the proxy's read port.\r\n")
	case r.aborted && hasPrefix(start, "-EXECABORT Transaction discarded because of previous errors"):
		return s.nullReply()
	}
	return rest
}
