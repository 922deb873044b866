package server

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/replication"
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

// allOfIt is a place that no append-only file reaches.
var allOfIt = place{everything, math.MaxInt}

// holds reports whether the output of c has to wait.
func (s *Server) holds(c *session) bool { return s.aof.holds(c) || s.noLoss.leads && s.noLoss.holds(c) }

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
	c.due, c.rests, c.heldAt = c.outputEnd(), place{at, c.srv.aof.inserted}, c.srv.loop.TurnMono
	h.sessions = append(h.sessions, c)
}

// release writes the output that has become safe.
func (s *Server) release() {
	if len(s.held.sessions) == 0 {
		return
	}
	safe := s.aof.safe()
	safe.at = min(safe.at, s.noLoss.safe())
	n := 0
	for n < len(s.held.sessions) && (s.held.sessions[n].closed || !safe.before(s.held.sessions[n].rests)) {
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

// holds reports whether the output of c waits for the append-only file.
func (a *appendOnly) holds(c *session) bool {
	if a.tail == nil || a.err != nil || c.class == classReplica || c.class == classMaster {
		return false
	}
	return a.always() && (a.tail.writing || a.owes() || a.publishing()) || a.slow && a.tail.written.before(c.written)
}

// safe is how much the file has, as far as answers wait for that.
func (a *appendOnly) safe() place {
	t := a.tail
	switch {
	case t == nil || a.err != nil:
		return allOfIt
	case !a.always():
		if a.slow {
			return t.written
		}
		return allOfIt
	case t.writing || a.owes() || a.publishing() || t.cursor.Lag() > 0:
		return t.settled
	}
	return allOfIt
}
