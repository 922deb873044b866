package session

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

// Another process can take the master's address before the sentinels notice that the master is gone. Every
// handshake therefore compares the server with what the sentinels report.

// CauseUnconfirmed is the [Session.Cause] for such a process.
const CauseUnconfirmed = "the sentinels have not confirmed the process at this address as master"

const causeUndecided = "no sentinel can tell yet whether no-loss mode is enabled: a majority of them must be running"

// Master is what the sentinels report about the master. The zero value accepts every server.
type Master struct {
	Addr string
	// RunIDs lists the processes that sentinels have confirmed as master. There are several while one of the
	// sentinels lags, and none if they cannot confirm a process.
	RunIDs []string
	NoLoss bool // the no-loss mode of Vedette servers is in effect
	Safe   bool // it also has in-sync replicas
	// ReplIDs lists the master's replication IDs for which the proxy knows the members, in no-loss mode over Redis.
	ReplIDs []string
	// Undecided is set while the sentinels cannot tell whether that mode is enabled.
	Undecided bool
}

// Process is what INFO tells about a server without PROXY.ATTACH. It is zero if INFO was refused.
type Process struct{ RunID, ReplID string }

// ParseProcess reads the reply to [ProcessRequest].
func ParseProcess(text string) Process {
	field := func(name string) string {
		_, rest, _ := strings.Cut(text, "\n"+name+":")
		value, _, _ := strings.Cut(rest, "\r")
		return strings.Clone(value)
	}
	return Process{field("run_id"), field("master_replid")}
}

// ProcessRequest returns the command that identifies a server. Only no-loss mode needs the replication ID, and Redis 6.2
// accepts only one section.
func ProcessRequest(mode MarkerMode) []string {
	if mode.On {
		return []string{"INFO", "server", "replication"}
	}
	return []string{"INFO", "server"}
}

// process identifies a server that supports PROXY.ATTACH.
type process struct {
	addr, runID string
	tableID     resume.ID // a restart with the same data keeps it
}

// acceptMaster reports whether p may serve sessions, and remembers it if so. durable means that p leads in
// no-loss mode and has in-sync replicas.
func (sh *Shared) acceptMaster(p process, durable bool) bool {
	port := sh.lock()
	defer port.Unlock()
	switch m := &sh.Master; {
	case p.addr != m.Addr, slices.Contains(m.RunIDs, p.runID):
	case m.Safe && !durable, len(m.RunIDs) > 0 && p.tableID != port.accepted.tableID:
		return false
	}
	port.accepted = p
	return true
}

// expectsVedette reports whether the server at addr should support PROXY.ATTACH.
func (sh *Shared) expectsVedette(addr string) bool {
	port := sh.lock()
	defer port.Unlock()
	m, last := &sh.Master, &port.accepted
	return addr == m.Addr && (m.NoLoss || addr == last.addr && slices.Equal(m.RunIDs, []string{last.runID}))
}

// identity is what a session knows about the process behind a connection without PROXY.ATTACH.
type identity struct {
	runID string // empty if unknown
	// hello is the reply to HELLO, while the handshake waits for [Session.Identify].
	hello *resp.Value
}

// mustIdentify reports whether the handshake needs the run ID of a server without PROXY.ATTACH.
func (s *Session) mustIdentify() bool {
	m := &s.shared.Master
	return s.marks() || (s.link.Addr == m.Addr && len(m.RunIDs) > 0)
}

// handshakePlain begins the handshake with a server on which the session does not use PROXY.ATTACH.
func (s *Session) handshakePlain() {
	s.shared.lock().processes.sawPlain = true
	s.shared.port.Unlock()
	// Before the client has logged in, INFO would only add to the server's error counts.
	if !s.mustIdentify() || s.infoDenied() || s.state.credentials == nil {
		s.ask(s.identifyPlain, "HELLO")
		return
	}
	var hello resp.Value
	s.ask(func(v resp.Value) { hello = v; s.refused(v) }, "HELLO")
	s.ask(func(v resp.Value) { s.checkInfo(hello, v) }, ProcessRequest(s.shared.Markers)...)
}

// identifyPlain continues the handshake with a server that does not support PROXY.ATTACH. It must prove with INFO that
// it is the master: it may have restarted, or be a Vedette server on which the command has been renamed.
func (s *Session) identifyPlain(hello resp.Value) {
	switch expectsVedette := s.shared.expectsVedette(s.link.Addr); {
	case hello.Err() != nil, !expectsVedette && !s.mustIdentify():
		s.attachPlain(hello)
	case !expectsVedette && s.infoDenied():
		s.link.hello = &hello
	default:
		s.ask(func(v resp.Value) { s.checkInfo(hello, v) }, ProcessRequest(s.shared.Markers)...)
	}
}

// checkInfo handles the reply to INFO server in the handshake.
func (s *Session) checkInfo(hello, v resp.Value) {
	p, ids := s.readProcess(v), s.shared.Master.RunIDs
	switch {
	case hello.Err() != nil:
		s.attachPlain(hello)
	case !s.shared.expectsVedette(s.link.Addr) && p.RunID == "":
		s.link.hello = &hello
	case !s.shared.expectsVedette(s.link.Addr):
		s.checkProcess(hello, p)
	case slices.Contains(ids, p.RunID), len(ids) == 0 && strings.Contains(v.Text(), "\nvedette_version:"):
		s.attachPlain(hello)
	default:
		s.rejectProcess()
	}
}

// checkProcess continues the handshake unless the sentinels contradict p.
func (s *Session) checkProcess(hello resp.Value, p Process) {
	if s.contradicts(p) {
		s.rejectProcess()
		return
	}
	s.link.runID = p.RunID
	s.attachPlain(hello)
}

// contradicts reports whether the sentinels have confirmed another master than p. A server that was replaced as a member
// can still replicate, so the list of members is valid only until the master's next promotion.
func (s *Session) contradicts(p Process) bool {
	m := &s.shared.Master
	if p.RunID == "" || s.link.Addr != m.Addr || failpoint.Enabled(failpoint.UnconfirmedMaster) {
		return false
	}
	otherProcess := len(m.RunIDs) > 0 && !slices.Contains(m.RunIDs, p.RunID)
	otherMembers := s.marks() && len(m.ReplIDs) > 0 && !slices.Contains(m.ReplIDs, p.ReplID)
	return otherProcess || otherMembers
}

func (s *Session) rejectProcess() {
	s.shared.probedAt.delete(s.link.Server) // the master may return
	s.reject(CauseUnconfirmed)
}

// NeedsProcess reports whether the caller must send a [ProcessRequest] to the address of the upstream connection, as the
// proxy's own user, and call [Session.Identify]. It must do so after this call: if the connection's process is still
// running then, it is the one that replies.
func (s *Session) NeedsProcess() bool {
	if s.phase == Handshaking {
		return s.link.hello != nil
	}
	return s.phase == Active && s.marks() && s.link.runID == ""
}

// Identify passes on the result of that request.
func (s *Session) Identify(p Process) {
	switch hello := s.link.hello; {
	case !s.NeedsProcess():
	case hello != nil:
		s.link.hello = nil
		s.checkProcess(*hello, p)
		s.forward()
	case p.RunID != "" && !s.contradicts(p):
		s.link.runID = p.RunID
		s.RepeatMarker()
	}
}
