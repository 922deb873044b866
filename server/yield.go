package server

import (
	"time"

	"github.com/vedette-ha/vedette/server/command"
)

// indexedWriteSlice is how long a turn may have lasted before clients that write indexed keys or vector
// sets yield to the others. One read can bring hundreds of vectors, and linking each takes up to a millisecond.
const indexedWriteSlice = time.Millisecond

func (s *Server) hasTimeToIndex() bool { return s.loop.Mono() < s.loop.TurnMono+indexedWriteSlice }

// followWrite indexes what a session's command has changed. Vectors that find no time in this turn are
// linked later.
func (s *Server) followWrite(c *session) {
	if s.indexes.Follow(); s.hasTimeToIndex() {
		s.indexes.LinkOne()
	} else {
		c.yield()
	}
}

// changesGraph reports whether a command links the vectors of a vector set.
func changesGraph(cmd *command.Command) bool { return cmd.Name == "VADD" || cmd.Name == "VREM" }

// yield has a client neither read nor executed until resumeYielded. Streams from other servers never yield.
func (c *session) yield() {
	if c.class == classNormal && c.conn != nil && !c.closed && !c.receives() && !c.yielded {
		c.yielded = true
		c.conn.PauseRead(true)
		c.srv.yielded = append(c.srv.yielded, c)
	}
}

// resumeYielded continues the sessions that have yielded, in order, and at least one.
func (s *Server) resumeYielded() {
	for goesOn := true; goesOn && len(s.yielded) > 0; goesOn = s.hasTimeToIndex() {
		c := s.yielded[0]
		s.yielded[0], s.yielded = nil, s.yielded[1:]
		c.yielded = false
		s.indexes.LinkOne()
		if c.closed {
			continue
		}
		if c.conn.PauseRead(false); !c.isBlocked() && len(c.in) > 0 {
			c.consume(nil)
		}
	}
}
