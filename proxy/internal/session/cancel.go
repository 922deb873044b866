package session

import "bytes"

const quitRequest = "*1\r\n$4\r\nQUIT\r\n"

// IsQuit reports whether input is only a QUIT. Many clients close without its reply, and have abandoned nothing.
func IsQuit(input []byte) bool { return bytes.EqualFold(input, []byte(quitRequest)) }

// Cancelable reports whether s waits for its server's replies to requests that may write.
func Cancelable(s *Session) bool {
	return s.phase == Active && s.sent > 0 && s.pending()[0].kind != kindQuit && !s.cfg.ReadOnly && !s.link.canceled && s.WantsReplies()
}

// HasUnsent reports whether s has input that has not left the proxy.
func HasUnsent(s *Session) bool { return s.sent < len(s.pending()) || s.ToServer.Len() > 0 }

// Cancel passes the client's close on to the server, which drops the requests that it has postponed. The client still
// gets the replies to the others, in case it has only half-closed. Nothing is sent or resent afterward.
func Cancel(s *Session) {
	if s.ToServer.Len() > 0 { // the server is not reading, so only a reset reaches it
		s.ToServer, s.link.resumable = Buffer{}, false
		s.Close(Abandoned)
		return
	}
	s.endResumption()
	s.link.canceled, s.input.closed, s.input.late = true, true, true
}

// Canceled reports whether the caller must half-close the upstream connection of s.
func Canceled(s *Session) bool { return s.link.canceled && s.phase == Active }
