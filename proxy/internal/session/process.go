package session

import (
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// An [Upstream.Server] must change when the process at its address does, even if no connection was refused meanwhile.
// A Vedette master tells its run ID in the handshake. Any other server is asked before a connection first uses an
// identifier. For users that may not run INFO, and within transactions, the port relies on its owner's checks.

// processTable is what a port knows about the processes at its servers' addresses.
type processTable struct {
	restarts   map[string]int    // by address; see NoteRestart
	runIDs     map[string]string // by address; the process since the last restart, if known
	infoDenied cache[infoUser, struct{}]
	sawPlain   bool // see [Shared.NeedsRunID]
}

// infoUser is a user on one server process.
type infoUser struct{ server, name string }

// NoteRestart records that the process at addr has ended. Any goroutine may call it.
func (sh *Shared) NoteRestart(addr string) {
	port := sh.lock()
	defer port.Unlock()
	port.processes.restarts[addr]++
	delete(port.processes.runIDs, addr)
}

// NoteProcess records the run ID of the process at addr, and returns its [Upstream.Server]. Any goroutine may call it.
func (sh *Shared) NoteProcess(addr, runID string) string {
	port := sh.lock()
	defer port.Unlock()
	t := &port.processes
	if known := t.runIDs[addr]; known != "" && known != runID {
		t.restarts[addr]++
	}
	t.runIDs[addr] = runID
	return t.label(addr)
}

// ProcessAt returns the [Upstream.Server] for addr.
func (sh *Shared) ProcessAt(addr string) string {
	port := sh.lock()
	defer port.Unlock()
	return port.processes.label(addr)
}

func (t *processTable) label(addr string) string { return addr + "#" + strconv.Itoa(t.restarts[addr]) }

// NeedsRunID reports whether the port has used a server without PROXY.ATTACH. Its owner should then watch the master's
// run ID, and call NoteProcess. Any goroutine may call it.
func (sh *Shared) NeedsRunID() bool {
	port := sh.lock()
	defer port.Unlock()
	return port.processes.sawPlain
}

// address returns the address in u.Server.
func (u *Upstream) address() string {
	addr, _, _ := strings.Cut(u.Server, "#")
	return addr
}

// identified records the run ID of the session's server.
func (s *Session) identified(runID string) {
	s.link.Server = s.shared.NoteProcess(s.link.address(), runID)
	s.link.askedRunID = true
}

// awaitsRunID reports whether the next request, which involves an identifier, must wait for the server's run ID.
func (s *Session) awaitsRunID() bool {
	c := &s.state
	// INFO would be queued or refused, or use up CLIENT CACHING.
	if s.link.askedRunID || s.phase != Active || c.multi != nil || c.subscribed() || c.caching != nil {
		return false
	}
	if denied := s.infoDenied(); denied || s.sent > 0 {
		return !denied
	}
	s.link.askedRunID = true
	s.ask(s.handleRunID, "INFO", "server")
	return true
}

func (s *Session) infoUser() infoUser {
	if c := s.state.credentials; len(c) == 2 {
		return infoUser{s.link.Server, c[0]}
	}
	return infoUser{s.link.Server, "default"}
}

// infoDenied reports whether the server has refused INFO to the session's user before.
func (s *Session) infoDenied() bool {
	port := s.shared.lock()
	defer port.Unlock()
	_, denied := port.processes.infoDenied.get(s.infoUser())
	return denied
}

// readProcess parses a reply to INFO. It remembers a refusal.
func (s *Session) readProcess(v resp.Value) Process {
	if code := errorCode(v); code == "NOPERM" || code == "ERR" { // the server logs and counts each attempt
		s.shared.lock().processes.infoDenied.put(s.infoUser(), struct{}{}, 1)
		s.shared.port.Unlock()
	}
	return ParseProcess(v.Text())
}

func (s *Session) handleRunID(v resp.Value) {
	if runID := s.readProcess(v).RunID; runID != "" {
		s.identified(runID)
		s.noteCursorServer()
	}
}
