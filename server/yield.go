package server

import "time"

// indexedWriteSlice is how long a turn may have lasted before clients that write indexed keys yield to the
// others. One read can bring hundreds of vectors, and linking each takes up to a millisecond.
const indexedWriteSlice = 2 * time.Millisecond

func (s *Server) hasTimeToIndex() bool { return s.loop.Mono() < s.loop.TurnMono+indexedWriteSlice }

// followWrite indexes what a session's command has changed. If the turn is too old, a client yields: it is
// neither read nor executed until resumeYielded. The master's stream never yields; its vectors are
// linked in the background.
func (s *Server) followWrite(c *session) {
	s.indexes.Follow()
	switch {
	case s.hasTimeToIndex():
		s.indexes.LinkOne()
	case c.class == classNormal && !c.receives() && !c.yielded:
		c.yielded = true
		s.yielded = append(s.yielded, c)
	}
}

// resumeYielded continues the sessions that have yielded, in order, and at least one.
func (s *Server) resumeYielded() {
	for goesOn := true; goesOn && len(s.yielded) > 0; goesOn = s.hasTimeToIndex() {
		c := s.yielded[0]
		s.yielded[0], s.yielded = nil, s.yielded[1:]
		c.yielded = false
		s.indexes.LinkOne()
		if !c.closed && !c.isBlocked() && len(c.in) > 0 {
			c.consume(nil)
		}
	}
}
