package session

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Two servers in a row fail while they name a request. The session has the pipeline GET, KEYS, SINTERCARD in flight.
func TestOnlyTheNamedRequestIsBlamed(t *testing.T) {
	const own, other = 7, 8
	const downAfter = 4 * time.Second
	stuck := info.RunningRequest{ID: "r", Session: own, Elapsed: downAfter, CPU: downAfter}
	for name, c := range map[string]struct {
		change   func(*info.RunningRequest)
		failures int    // after which the session stops sending the whole pipeline; 0 if it never does
		resent   string // what it then sends
	}{
		"its own request":           {func(r *info.RunningRequest) { r.Number = 3 }, 1, "GET k; KEYS *"},
		"without numbers":           {func(*info.RunningRequest) {}, 1, "GET k"},
		"another session's request": {func(r *info.RunningRequest) { r.Session = other }, 0, ""},
		"on a stalled host":         {func(r *info.RunningRequest) { r.CPU = 0 }, maxFailures, ""},
		"a short request":           {func(r *info.RunningRequest) { r.Elapsed = time.Second }, maxFailures, ""},
	} {
		s, named := activeSession(NewShared(), Config{}), stuck
		s.shared.DownAfter = downAfter
		c.change(&named)
		pipeline := encode("GET k; KEYS *; SINTERCARD 1 k")
		s.FromClient(pipeline)
		stoppedAfter := 0
		for i, server := range []string{"a", "b", "c"} {
			s.link.clientID = own
			s.shared.NoteRunning(s.link.Addr, named)
			s.Leave(false)
			reconnect(s, server)
			s.shared.Now = max(s.now(), s.WakeAt())
			s.Wake()
			if string(s.ToServer.Bytes()) != string(pipeline) {
				stoppedAfter = i + 1
				break
			}
		}
		if stoppedAfter != c.failures {
			t.Errorf("%s: the pipeline was no longer sent after %d failures, want %d", name, stoppedAfter, c.failures)
		}
		if c.resent == "" {
			continue
		}
		if got := s.ToServer.Bytes(); string(got) != string(encode(c.resent)) {
			t.Errorf("%s: sent %q, want %s", name, got, c.resent)
		}
		want := ""
		for s.sent > 0 {
			s.FromServer([]byte(":1\r\n"))
			want += ":1\r\n"
		}
		if got := string(s.ToClient.Bytes()); got != want+"-"+errCulprit+"\r\n" || s.Reason() != SuspectRequest {
			t.Errorf("%s: the client got %q, reason %q", name, got, s.Reason())
		}
	}
}
