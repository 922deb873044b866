package session

import (
	"slices"
	"time"
)

// On the read port, a session *visits* the issuer of the identifier in its request. Requests for new identifiers, and
// those with unknown ones, go to the *cursor server*, on which the proxies of a zone agree. On the main port that is the
// master.

// visitTime is how long a visit lasts after the last request with an identifier.
const visitTime = 10 * time.Second

// SetServers sets the addresses of the port's servers. The first is the cursor server.
func (sh *Shared) SetServers(addrs []string) {
	if len(sh.servers) > 0 && sh.servers[0] != addrs[0] {
		sh.lock().switchedAt = sh.Now
		sh.port.Unlock()
	}
	sh.servers = addrs
}

// noteCursorServer records the session's process, if that has the cursor server's address.
func (s *Session) noteCursorServer() {
	if !s.onCursorServer() {
		return
	}
	port := s.shared.lock()
	defer port.Unlock()
	if port.cursorServer != "" && port.cursorServer != s.link.Server {
		port.switchedAt = s.now()
	}
	port.cursorServer = s.link.Server
}

func (s *Session) onCursorServer() bool {
	return !s.cfg.ReadOnly || len(s.shared.servers) == 0 || s.link.Addr == s.shared.servers[0]
}

// WantedServer returns the address of the server that the next unsent request needs, or "" if any will do.
func (s *Session) WantedServer() string {
	p, sh := s.pending()[s.sent:], s.shared
	if len(p) == 0 || !p[0].usesCursor || s.stall.outage || !s.cfg.ReadOnly || len(sh.servers) == 0 {
		return ""
	}
	args := sh.parse(s.bytesOf(&p[0], s.sentBytes))
	if t, at := usedIdentifiers(p[0].kind, args); len(at) > 0 {
		issuer := s.cursors.resolve(sh, t, args, at[0]).issuer
		if i := slices.IndexFunc(sh.servers, func(addr string) bool { return sh.ProcessAt(addr) == issuer }); i >= 0 {
			return sh.servers[i]
		}
	}
	return sh.servers[0]
}

// canVisit reports whether the session can change servers without the client noticing.
func (s *Session) canVisit() bool {
	return s.phase == Active && s.canReconnect(false) && !s.state.watching && !s.state.subscribed()
}

// visit moves the session to the server that r, the next unsent request, needs. It reports whether r must wait.
func (s *Session) visit(r *request) bool {
	s.cursors.usedAt = s.now()
	if wanted := s.WantedServer(); wanted == "" || wanted == s.link.Addr || r.moved || !s.canVisit() {
		return false
	}
	if s.sent == 0 {
		r.moved, s.cursors.visiting = true, true
		s.detach()
	}
	return true
}

// renewsLink reconnects a session that has connected before a restart of its server was noticed, and so cannot tell
// which process it has. It reports whether r, the next unsent request, must wait.
func (s *Session) renewsLink(r *request) bool {
	if s.link.Server == s.shared.ProcessAt(s.link.address()) || r.moved || !s.canVisit() {
		return false
	}
	if s.sent == 0 {
		r.moved = true
		s.detach()
	}
	return true
}

// EndVisit detaches an idle session that no longer needs its server, so that reads are spread over
// the replicas again. It reports whether it did.
func (s *Session) EndVisit() bool {
	c := &s.cursors
	if !c.visiting || s.now()-c.usedAt < visitTime || !s.Idle() || len(s.link.internal) > 0 || !s.canVisit() {
		return false
	}
	c.visiting = false
	s.detach()
	return true
}
