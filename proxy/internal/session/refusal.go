package session

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
)

// Some errors prove that a request was not executed, and are only the side effect of a failover. The
// session hides them and sends the request again. Order must be kept, so it first collects the replies to
// the rest of the pipeline, which must show that no later write ran.

const (
	// settleTime is how long after a failover or restart a master may be waiting for its data or replicas.
	settleTime = 10 * time.Second
	// The delay before a refused request is sent again is a quarter of its wait so far, within these limits.
	minRetryDelay, maxRetryDelay = 20 * time.Millisecond, 500 * time.Millisecond
	// scriptRetryDelay usually outlasts a failover. A script that has written nothing may still have published.
	scriptRetryDelay = time.Second
)

// refusals holds the replies to a pipeline whose first request was refused.
type refusals struct {
	replies [][]byte
	bytes   int
	// The server is a demoted master, so its other replies may be stale and must never reach the client.
	demoted bool
}

// refusalCode returns an error reply without its type byte, or the error for which EXEC failed.
func refusalCode(reply []byte) []byte {
	if !isError(reply) {
		return nil
	}
	return bytes.TrimPrefix(reply[1:], []byte("EXECABORT Transaction discarded because of: "))
}

func hasCode(reply []byte, codes ...string) bool {
	text := refusalCode(reply)
	return slices.ContainsFunc(codes, func(code string) bool { return hasPrefix(text, code) })
}

func isDemotionError(reply []byte) bool {
	return hasCode(reply, "READONLY You can't write", "UNBLOCKED force", "REDIRECT ")
}

func isUnsettledError(reply []byte) bool {
	return hasCode(reply, "NOREPLICAS ", "LOADING ", "MASTERDOWN ") || isMigrationError(reply)
}

func isMigrationError(reply []byte) bool { return hasCode(reply, "READONLY A migration ") }

func isDiskError(reply []byte) bool {
	return hasCode(reply, "MISCONF ") && !hasCode(reply, proxymsg.NoRoom)
}

// refusesTemporarily reports whether a master's error is expected to end with a failover, recent or coming.
func (s *Session) refusesTemporarily(reply []byte) bool {
	return isUnsettledError(reply) && s.now() < s.shared.settlingUntil || isDiskError(reply) && s.expectsSuccessor()
}

func (s *Session) expectsSuccessor() bool {
	limit := s.shared.ReplacedWithin
	return limit > 0 && (s.stall.refusedAt == 0 || s.now()-s.stall.refusedAt < limit)
}

// endDelay lets requests be sent once their delay is over. Refused ones keep waiting while the master is
// failing: its demotion would find them in flight, and only Vedette could then prove their outcome.
func (s *Session) endDelay() {
	st := &s.stall
	if st.notBefore == 0 || s.now() < st.notBefore {
		return
	}
	if st.notBefore = 0; st.refusedAt != 0 && s.shared.MasterFailing && s.expectsSuccessor() {
		st.notBefore = s.now() + maxRetryDelay
	}
}

// takeBack handles an error reply to the oldest request, and reports whether the client must not get it.
func (s *Session) takeBack(r *request, reply []byte) bool {
	switch {
	case s.phase != Active:
		return false
	case r.interrupted && s.sent == 1 && hasPrefix(reply, "-UNBLOCKED client"):
		r.interrupted = false
		s.sendAgain()
		s.exposed = 0
	case isDiskError(reply) && s.expectsSuccessor() && s.needsProofOfRefusal():
		s.sendAgain()
		s.detach()
		s.delayRetry(scriptRetryDelay)
	case clustered{s}.willPass(r, reply) && s.needsProofOfRefusal():
		s.sendAgain()
		s.detach()
		s.delayRetry(minRetryDelay)
	case s.cfg.ReadOnly && hasCode(reply, "BUSY Redis is busy running a script"):
		s.reject(string(bytes.TrimSpace(reply[1:])))
	case r.kind == kindEvalSHA:
		return s.takeBackScript(r, reply)
	case r.runsCode: // a script can write, and then return any error
		return false
	case s.cfg.ReadOnly && hasCode(reply, "LOADING ", "MASTERDOWN "):
		s.reject(string(bytes.TrimSpace(reply[1:])))
	case s.cfg.ReadOnly:
		return false
	case !s.link.resumable && isDemotionError(reply):
		s.link.refusals.demoted = true
		s.collectRefusal(reply)
	case r.policy != replayNever && (s.refusesTemporarily(reply) || clustered{s}.willPass(r, reply)):
		s.collectRefusal(reply)
	default:
		return false
	}
	return true
}

// needsProofOfRefusal reports whether the requests in flight include a script, and can be resolved by resuming
// the session. A script's error proves nothing, but the server has stored the reply of any that wrote.
func (s *Session) needsProofOfRefusal() bool {
	inFlight := s.pending()[:s.sent]
	return s.link.resumable && s.streamed == 0 && s.CanMove() && s.canReconnect(false) &&
		slices.ContainsFunc(inFlight, func(r request) bool { return r.runsCode }) &&
		!slices.ContainsFunc(inFlight, func(r request) bool { return r.writes && r.policy == replayAlways }) // PUBLISH
}

// collectRefusal handles a reply of a pipeline whose first request was refused. The server may accept
// writes again at any point of it.
func (s *Session) collectRefusal(reply []byte) {
	c := &s.link.refusals
	r := s.pending()[len(c.replies)]
	refused := !r.runsCode && (isDemotionError(reply) || isUnsettledError(reply) || isDiskError(reply) || isRoutingError(reply) ||
		hasPrefix(reply, "-EXECABORT") || hasPrefix(reply, "+QUEUED"))
	if c.demoted {
		reply = nil
	}
	c.replies, c.bytes = append(c.replies, bytes.Clone(reply)), c.bytes+len(reply)
	switch ran := r.policy != replayAlways && !refused; {
	case c.demoted && ran:
		s.Close(UnknownOutcome)
	case !c.demoted && (ran || r.writes && !refused || c.bytes > s.shared.window()):
		s.deliverRefusals()
	case len(c.replies) < s.sent:
	case c.demoted:
		s.exposed = 0
		s.reject(causeNotMaster)
	default:
		s.retryRefused()
	}
}

// retryRefused sends a refused pipeline again after a delay. If it may have changed the state of the
// connection, that takes a new connection.
func (s *Session) retryRefused() {
	keepsState := s.state.multi == nil && s.state.caching == nil && s.streamed == 0 && !slices.ContainsFunc(s.pending()[:s.sent], func(r request) bool {
		return r.kind != kindPlain && r.kind != kindScan && r.kind != kindIdentifier && !r.mayBlock()
	})
	if !keepsState && !s.canReconnect(false) {
		s.deliverRefusals()
		return
	}
	if s.sendAgain(); !keepsState {
		s.detach()
	}
	s.delayRetry(minRetryDelay)
}

func (s *Session) delayRetry(minDelay time.Duration) {
	st := &s.stall
	st.refusedAt = cmp.Or(st.refusedAt, s.now(), 1)
	st.outage, st.notBefore = true, s.now()+max(min((s.now()-st.refusedAt)/4, maxRetryDelay), minDelay)
}

// sendAgain marks the requests in flight, all of which the server has answered without effect, as unsent.
func (s *Session) sendAgain() {
	// A server that stores replies may have stored these, if it expired or evicted a key meanwhile.
	// One that a migration has closed does neither.
	if replies := s.link.refusals.replies; !s.link.resumable || len(replies) == 1 && isMigrationError(replies[0]) {
		s.exposed = 0
	}
	s.stopNumbering()
	s.link.refusals = refusals{}
	s.rewind()
}

// deliverRefusals gives the client the collected replies.
func (s *Session) deliverRefusals() {
	replies := s.link.refusals.replies
	s.link.refusals = refusals{}
	for _, reply := range replies {
		s.answer(reply, reply)
	}
}
