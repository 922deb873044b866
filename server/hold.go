package server

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
)

// holding is the sessions whose output may not leave yet.
//
// Output rests on the stream up to some offset: on the session's own write, or on whatever
// another client wrote before this one read it. It leaves when all who must have that much of
// the stream have it: the append-only file with appendfsync always, and the other copies of
// the data in no-loss operation. Replies written meanwhile wait for the next release: otherwise a
// client that goes on sending would wait for ever.
type holding struct {
	sessions []*session // in the order of what they wait for
}

// everything is an offset that no stream reaches.
const everything replication.Offset = math.MaxInt64

// holds reports whether the output of c has to wait.
func (s *Server) holds(c *session) bool {
	if s.noLoss.leads && !c.touched {
		return false // it would queue behind replies that wait for a dead replica, and sentinels must get through
	}
	return s.aof.Holds(c.written) && c.isClient() || s.noLoss.leads && s.noLoss.holds(c)
}

// isClient reports whether the session is neither a replica nor our master.
func (c *session) isClient() bool { return c.class != classReplica && c.class != classMaster }

// hold keeps the output of c until it is safe.
func (s *Server) hold(c *session) {
	c.held, c.free = true, c.sent
	s.held.add(c, s.rests())
}

// rests is the offset that the output written so far rests on.
func (s *Server) rests() replication.Offset {
	at := s.repl.Stream().Offset()
	if s.noLoss.unmarked(at) {
		at++
	}
	return at
}

func (h *holding) add(c *session, at replication.Offset) {
	c.due, c.rests, c.heldAt = c.outputEnd(), appendonly.Place{At: at, Inserted: c.srv.aof.Inserted}, c.srv.loop.TurnMono
	h.sessions = append(h.sessions, c)
}

// release writes the output that has become safe.
func (s *Server) release() {
	if len(s.held.sessions) == 0 {
		return
	}
	safe := s.aof.Safe()
	safe.At = min(safe.At, s.noLoss.safe())
	n := 0
	for n < len(s.held.sessions) && (s.held.sessions[n].closed || !safe.Before(s.held.sessions[n].rests)) {
		n++
	}
	if n == 0 {
		return
	}
	freed := slices.Clone(s.held.sessions[:n])
	s.held.sessions = slices.Delete(s.held.sessions, 0, n)
	for _, c := range freed {
		s.free(c)
	}
}

// free writes the output of c that waited. What has been added since waits for the next release.
func (s *Server) free(c *session) {
	if c.closed {
		return
	}
	if c == s.scripts.run.by { // it calls a script, and its reply may be incomplete
		s.held.sessions = append(s.held.sessions, c)
		return
	}
	if s.noLoss.leads {
		s.noLoss.waits.Record(s.loop.TurnMono-c.heldAt, true)
	}
	if c.due == c.outputEnd() {
		c.letGo()
		return
	}
	c.free = c.due
	if c.flush(); !c.closed {
		s.held.add(c, s.rests())
	}
}

// letGo ends the wait of a session.
func (c *session) letGo() {
	c.held, c.outQueued, c.touched = false, false, false
	c.flush()
}

// dropHeld closes the connections of clients whose writes are not safe and will not become so: a
// reply would promise that they are.
func (s *Server) dropHeld(why ending) (dropped int) {
	held := s.held.sessions
	s.held = holding{}
	for _, c := range held {
		switch {
		case c.closed:
			continue
		case c == s.scripts.run.by: // its command still runs
			c.doom(why)
		default:
			c.close(why)
		}
		dropped++
	}
	return dropped
}
