package session

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

// reconnect completes a handshake with an imaginary Redis master, and discards its requests.
func reconnect(s *Session, server string) {
	s.shared.noteLacksSessions(server)
	s.Connect(Upstream{Server: server})
	for s.Phase() == Handshaking {
		s.ToServer = Buffer{}
		s.FromServer(map[bool][]byte{true: []byte("-ERR unknown command\r\n"), false: encode("role master")}[len(s.link.internal) == 1 && s.resumed])
	}
}

// Whatever stalls a session, a request is sent for a closed connection only if the close directly followed
// it, no server has failed, and the stall is short.
func TestClosedClientsRequests(t *testing.T) {
	type cause struct {
		begin  func(*Shared) (s *Session, end func())
		outage bool
	}
	causes := map[string]cause{
		"first dial": {begin: func(sh *Shared) (*Session, func()) {
			s := New(sh, Config{})
			return s, func() { reconnect(s, "a") }
		}},
		"planned failover": {begin: func(sh *Shared) (*Session, func()) {
			s := activeSession(sh, Config{})
			s.Hold(true)
			return s, func() {
				if s.Leave(true); s.Phase() == Detached {
					reconnect(s, "b")
				}
				s.Hold(false)
			}
		}},
		"refused dial": {outage: true, begin: func(sh *Shared) (*Session, func()) {
			s := New(sh, Config{})
			s.Disconnected()
			return s, func() { reconnect(s, "a") }
		}},
		"another session's refused dial": {outage: true, begin: func(sh *Shared) (*Session, func()) {
			s := New(sh, Config{})
			s.NoteOutage()
			return s, func() { reconnect(s, "a") }
		}},
		"crash": {outage: true, begin: func(sh *Shared) (*Session, func()) {
			s := activeSession(sh, Config{})
			s.Disconnected()
			return s, func() { reconnect(s, "b") }
		}},
	}
	for name, c := range causes {
		for _, closeAfter := range []time.Duration{0, 10 * time.Millisecond, 100 * time.Millisecond, time.Hour} {
			for _, lasts := range []time.Duration{200 * time.Millisecond, 3 * time.Second} {
				s, end := c.begin(NewShared())
				s.FromClient(encode("INCR k"))
				if s.shared.Now += min(closeAfter, lasts); closeAfter < lasts {
					s.ClientEOF()
				}
				if s.shared.Now = lasts; s.Phase() != Closed {
					end()
				}
				want := closeAfter > lasts || !c.outage && closeAfter < HalfCloseDelay && lasts < maxOrdinaryStall
				if sent := bytes.Contains(s.ToServer.Bytes(), []byte("INCR")); sent != want || !sent && s.Reason() != Abandoned {
					t.Errorf("%s for %v, closed after %v: sent = %t, reason %q", name, lasts, closeAfter, sent, s.Reason())
				}
			}
		}
	}
}

// An outage that a connection has outlived does not affect its later requests.
func TestHalfCloseAfterAnOutage(t *testing.T) {
	s := New(NewShared(), Config{})
	s.Disconnected()
	reconnect(s, "a")
	s.shared.Now = time.Hour
	s.shared.noteLacksSessions("a")
	s.FromClient(encode("INCR k"))
	s.ClientEOF()
	if s.FromServer(encode("role master")); !bytes.Contains(s.ToServer.Bytes(), []byte("INCR")) {
		t.Errorf("the request was not sent; reason %q", s.Reason())
	}
}

// The close of a client whose input was paused is behind that input. Nothing is sent until it has been read.
func TestCloseBehindUnreadInput(t *testing.T) {
	chunk := bytes.Repeat([]byte("INCR k\r\n"), 8<<10)
	for _, c := range []struct {
		unread int
		closes bool
	}{{0, true}, {6 << 20, true}, {0, false}, {6 << 20, false}, {100 << 20, false}} {
		s := activeSession(NewShared(), Config{})
		for s.Disconnected(); s.WantsInput(); {
			s.FromClient(chunk)
		}
		reconnect(s, "b")
		for ; c.unread > 0 && s.Quiet() && s.WantsInput(); c.unread -= len(chunk) {
			s.shared.Now += time.Millisecond
			s.FromClient(chunk)
		}
		if c.closes {
			s.ClientEOF()
		}
		for ; s.Quiet() && s.WakeAt() != 0; s.Wake() {
			s.shared.Now = s.WakeAt()
		}
		if bytes.Contains(s.ToServer.Bytes(), []byte("INCR")) == c.closes || s.Memory() > 3*maxReadAheadBytes || s.Phase() == Passthrough {
			t.Errorf("%+v: %d bytes forwarded, %d buffered", c, s.ToServer.Len(), s.Memory())
		}
	}
}

// The hold timeout covers all attempts of a request, but not the time that a pop waits for an element.
func TestHeldForIsATotal(t *testing.T) {
	for command, want := range map[string]time.Duration{"GET k": 30 * time.Second, "BLPOP k 0": 10 * time.Second} {
		s := activeSession(NewShared(), Config{ReadOnly: command == "GET k"})
		s.shared.Now = time.Hour
		s.Disconnected()
		s.FromClient(encode(command))
		s.shared.Now += 10 * time.Second
		reconnect(s, "b")
		if s.shared.Now += 10 * time.Second; s.HeldFor() != 0 {
			t.Errorf("%s counts as held while it is in flight", command)
		}
		s.link.resumable = true
		s.Disconnected()
		if s.shared.Now += 10 * time.Second; s.HeldFor() != want {
			t.Errorf("%s: held for %v, want %v", command, s.HeldFor(), want)
		}
	}
}

// A gap in the middle of a request does not end reading ahead.
func TestCloseBehindARetransmission(t *testing.T) {
	s, input := activeSession(NewShared(), Config{}), encode("INCR k; SET k "+strings.Repeat("v", 2*window))
	s.Disconnected()
	s.FromClient(input[:window])
	for reconnect(s, "b"); s.now() < 300*time.Millisecond && s.Quiet(); s.Wake() {
		s.shared.Now = s.WakeAt()
	}
	s.FromClient(input[window:])
	if s.ClientEOF(); s.Reason() != Abandoned {
		t.Errorf("%d bytes forwarded, reason %q", s.ToServer.Len(), s.Reason())
	}
}

// A proxy that is short of CPU still reads all that the kernels have buffered.
func TestCloseBehindABacklog(t *testing.T) {
	s, read := activeSession(NewShared(), Config{}), encode("SET k "+strings.Repeat("v", 64<<10))
	s.Disconnected()
	s.FromClient(bytes.Repeat(read, window/len(read)+1))
	reconnect(s, "b")
	for range 64 {
		s.shared.Now += 50 * time.Millisecond
		s.FromClient(read)
	}
	if s.ClientEOF(); s.Reason() != Abandoned || bytes.Contains(s.ToServer.Bytes(), []byte("SET")) {
		t.Errorf("%d bytes forwarded, reason %q", s.ToServer.Len(), s.Reason())
	}
}

// However a client keeps sending, reading ahead ends soon, and does not count toward the hold timeout.
func TestReadAheadEnds(t *testing.T) {
	for size, limit := range map[int]time.Duration{0: burstInterval, 10: burstInterval, 50 << 10: minReadAheadLimit} {
		s := activeSession(NewShared(), Config{})
		s.shared.Now = time.Hour
		s.Disconnected()
		s.FromClient(encode("BRPOP k 0.005; SET k " + strings.Repeat("v", window)))
		for reconnect(s, "b"); s.Quiet(); s.Wake() {
			if s.WakeAt() == 0 || s.HeldFor() > limit || s.now() >= time.Hour+limit {
				t.Fatalf("%d bytes every 10 ms: still stalled after %v, with a timer at %v", size, s.now()-time.Hour, s.WakeAt())
			}
			if s.shared.Now += 10 * time.Millisecond; size > 0 {
				s.FromClient(encode("ECHO " + strings.Repeat("v", size)))
			}
		}
	}
}

// The memory limit must not release held requests, and a closed session has nothing left to time.
func TestShedWhileHeld(t *testing.T) {
	s := activeSession(NewShared(), Config{})
	s.Disconnected()
	s.FromClient(bytes.Repeat(encode("INCR k"), window/10))
	reconnect(s, "b")
	s.shared.Now += time.Millisecond
	if s.Shed(); bytes.Contains(s.ToServer.Bytes(), []byte("INCR")) || s.Reason() != BufferLimit {
		t.Errorf("%d bytes forwarded, reason %q", s.ToServer.Len(), s.Reason())
	}
	if s.HeldFor() != 0 || s.WakeAt() != 0 || s.WatchesForClose() {
		t.Error("the closed session still counts as held")
	}
}

func TestSentTLSHandshake(t *testing.T) {
	const hello = "\x16\x03\x01\x02\x00"
	for first, want := range map[string]bool{hello: true, "*2\r\n$4\r\nECHO\r\n$5\r\n": false} {
		s := New(NewShared(), Config{})
		s.FromClient([]byte(first))
		if s.FromClient([]byte(hello)); s.SentTLSHandshake() != want {
			t.Errorf("after %q: want %v", first, want)
		}
	}
}
