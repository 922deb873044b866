package session

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A request that needs a marker is sent only if the marker can be expected to arrive. Otherwise it would run, and its
// client would never learn the outcome.

const (
	errNoAuth = "NOAUTH Authentication required."
	// errMarkerDenied is followed by the server's error.
	errMarkerDenied = "NOPERM In no-loss mode, this user needs the permissions +publish &" + proxymsg.MarkerPrefix +
		"* on every server. The command was not executed. PUBLISH failed with: "
)

// witnessPollInterval is how often a held request checks whether a member could deliver its marker.
const witnessPollInterval = 5 * time.Millisecond

// markerAccess is what the session knows about its user's permission to publish markers. Each login clears it.
type markerAccess struct {
	probedOn uint64 // the [link.number] of the connection for which refusal is current, or 0
	refusal  string // the error for requests that need a marker; empty if they may run
}

// prepareMarked runs before r, the next unsent request, is sent in no-loss mode. It reports whether r may be sent now,
// and sets r.refused if it must be replaced by an error.
func (s *Session) prepareMarked(r *request) bool {
	needed := s.dependsOnData(r.class) && !s.state.onlySubscribes()
	blocksMarkers := r.kind == kindMulti || r.kind == kindCaching
	if blocksMarkers || r.kind == kindWait || r.unknown { // a module's command may block, like WAIT
		s.publishDueMarker()
	}
	switch {
	case !needed && !blocksMarkers:
		return true
	case s.phase == Connected: // the server has just replied NOAUTH, so nothing is known about it
		s.state.markerAccess = markerAccess{refusal: errNoAuth}
	case s.link.resumable: // the connection is older than the mode, and numbers its requests
		if s.sent == 0 {
			s.reject("no-loss mode over Redis has been enabled")
		}
		return false
	case s.probesAccess():
		return false
	case blocksMarkers:
		return s.sent == 0 || len(s.link.markers.sent) == 0 || s.endIsPending(r)
	}
	switch r.refused = needed && s.state.markerAccess.refusal != ""; {
	case r.refused && s.streamed > 0: // it cannot be replaced, but the server discards an incomplete request
		r.refused = false
		if s.sent == 0 {
			s.fail(s.state.markerAccess.refusal, ServerClosed)
		}
		return false
	case r.refused || !needed || slices.ContainsFunc(s.shared.Members, s.isWitness):
		return true
	case s.sent == 0:
		s.awaitWitness()
	}
	return false
}

// probesAccess reports whether the next request must wait for a test of the user's permission. Where PUBLISH cannot be
// sent, as inside MULTI, the last result applies.
func (s *Session) probesAccess() bool {
	if s.state.markerAccess.probedOn == s.link.number || !s.canPublish() {
		return false
	}
	if s.sent == 0 {
		s.ask(s.handleProbe, "PUBLISH", s.shared.MarkerChannel(), "")
	}
	return true
}

func (s *Session) handleProbe(v resp.Value) {
	a := markerAccess{probedOn: s.link.number}
	switch code := errorCode(v); code {
	case "":
	case "NOPERM", "ERR":
		a.refusal = errMarkerDenied + resp.Printable(v.Text())
	default: // such as BUSY, which the request would get too
		a.refusal = v.Text()
	}
	s.state.markerAccess = a
}

// refusalReply returns the reply to a refused request. The next batch is probed again, so that a corrected ACL applies
// to open connections.
func (s *Session) refusalReply() []byte {
	a := &s.state.markerAccess
	a.probedOn = 0
	return []byte("-" + a.refusal + "\r\n")
}

// endIsPending reports whether the client has already sent the request after which markers are possible again. r is the
// next unsent request, a MULTI or CLIENT CACHING. Otherwise an overdue marker before r could not be repeated.
func (s *Session) endIsPending(r *request) bool {
	later := s.pending()[s.sent+1:]
	return (r.kind == kindCaching && len(later) > 0) || slices.ContainsFunc(later, request.endsMulti)
}

// awaitWitness holds the next request, because no member could deliver its marker.
func (s *Session) awaitWitness() {
	st := &s.stall
	st.notBefore = s.now() + witnessPollInterval
	if st.since == 0 {
		st.since = max(s.now(), 1)
	}
}
