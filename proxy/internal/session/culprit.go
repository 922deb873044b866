package session

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A Vedette server names the request that blocks it in its heartbeats. If it is then replaced or restarted, that request
// is never sent again, and no other is a suspect.

// NamingLifetime is how long a heartbeat names a request. That covers the time in which the sessions notice the end of
// the server's process.
const NamingLifetime = 2 * time.Second

const errCulprit = "ERR The proxy does not repeat this request, because it has blocked a server. It has had no effect"

// naming is a request that a server has named.
type naming struct {
	info.RunningRequest
	at time.Duration
}

// NoteRunning records the request that a heartbeat of the server at addr names, which may be the zero value.
func (sh *Shared) NoteRunning(addr string, r info.RunningRequest) {
	if r.ID == "" {
		delete(sh.running, addr)
		return
	}
	if sh.running == nil {
		sh.running = map[string]naming{}
	}
	sh.running[addr] = naming{r, sh.Now}
}

// runningRequest returns the request that blocks the session's server, or nil.
func (s *Session) runningRequest() *info.RunningRequest {
	n, named := s.shared.running[s.link.Addr]
	if !named || s.now()-n.at > NamingLifetime {
		return nil
	}
	return &n.RunningRequest
}

// BlocksServer reports whether a request of this session is what keeps its server from responding.
func (s *Session) BlocksServer() bool {
	r := s.runningRequest()
	return r != nil && s.phase == Active && s.sent > 0 && r.Session == s.link.clientID && r.UsedItsTime()
}

// blameByName marks the request that has made the session's server fail, if it is in flight here. It reports whether the
// server's naming settles which requests of this session are suspects.
func (s *Session) blameByName() (settled bool) {
	r := s.runningRequest()
	if r == nil || s.shared.DownAfter == 0 || !r.Nears(s.shared.DownAfter) {
		return false
	}
	if !s.BlocksServer() {
		return r.Session != s.link.clientID
	}
	inFlight := s.pending()[:s.sent]
	i := r.Number - 1 - int64(s.first)
	if r.Number == 0 { // the session's requests have no numbers
		i = int64(max(slices.IndexFunc(inFlight, func(r request) bool { return !r.quick }), 0))
	}
	if i >= 0 && i < int64(len(inFlight)) {
		inFlight[i].culprit = true
	}
	return true
}

// refuseCulprit ends the session at r, once the earlier requests have their replies.
func (s *Session) refuseCulprit(r *request) {
	if s.phase == Active && s.sent == 0 {
		s.fail(errCulprit, r.suspectReason())
	}
}
