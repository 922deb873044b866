package session

import "time"

// A request that makes its server hang or crash would do the same to each successor. Unless the server
// names it (culprit.go), the session cannot tell it from the others that were in flight, so it sends none of them a
// third time.

const (
	// maxFailures is how many servers may fail with a request in flight before it is no longer sent.
	maxFailures = 2
	// suspectDelay is how long requests that may have hung a server wait on the next one. Quick requests
	// finish meanwhile, so that they are not in flight if that server hangs too.
	suspectDelay = 50 * time.Millisecond
)

// serverLoss says how the session lost its last server.
type serverLoss uint8

const (
	lostByClose serverLoss = iota
	lostByHang
	lostAsPlanned
)

const errSuspect = "ERR The proxy does not repeat this request, because it may have made the master hang or crash. It has had no effect"

// strand marks the requests in flight on a connection that has failed. hung means that the server had not
// closed it. Commands that only wait, and those behind them, put no load on a server.
func (s *Session) strand(hung bool) {
	if s.sent == 0 || s.blameByName() || s.shared.Draining {
		return
	}
	if hung && s.lostServer != lostAsPlanned {
		s.lostServer = lostByHang
	}
	for i := len(s.link.refusals.replies); i < s.sent; i++ {
		if r := &s.pending()[i]; r.mayBlock() && s.state.multi == nil {
			break
		}
		s.pending()[i].stranded = true
	}
}

// defersSuspect reports whether a request that was in flight on a failed server must wait for the client to read
// earlier replies. It would stay in flight until then, and be blamed for any failure meanwhile.
func (s *Session) defersSuspect() bool {
	if s.phase != Active || s.WantsReplies() {
		return false
	}
	s.stall.awaitsReader, s.stall.since = true, 0 // it no longer waits for a server
	return true
}

// NotePlannedFailover tells the session that the server which it has lost, or is about to leave, has not failed.
func (s *Session) NotePlannedFailover() { s.lostServer = lostAsPlanned }

// ServerBusy tells the session that its server is being replaced because it is stuck in a script. That
// proof makes a second attempt unnecessary.
func (s *Session) ServerBusy() {
	if s.runningRequest() != nil {
		return // the server names the script
	}
	for i, r := range s.pending()[:s.sent] {
		if r.runsCode || r.kind == kindExec {
			s.pending()[i].failures = maxFailures
		}
	}
}

// checkSuspects runs when the session has resumed, and no pending request has taken effect. replaced means
// that the server is another process, and not only the connection has failed.
func (s *Session) checkSuspects(replaced bool) {
	var reason Reason
	for i := range s.pending()[:s.exposed] {
		r := &s.pending()[i]
		if r.stranded && replaced && s.lostServer != lostAsPlanned {
			if r.failures++; s.lostServer == lostByHang && !r.quick {
				s.stall.notBefore = s.now() + suspectDelay
			}
		}
		switch r.stranded = false; {
		case r.failures < maxFailures:
		case reason != SuspectScript:
			reason = r.suspectReason()
		}
	}
	if s.lostServer = lostByClose; reason != "" {
		s.fail(errSuspect, reason)
	}
}

func (r *request) suspectReason() Reason {
	if r.runsCode || r.kind == kindExec {
		return SuspectScript
	}
	return SuspectRequest
}
