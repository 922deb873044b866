package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/internal/diskroom"
)

// throttle holds the writers that wait while Server.throttled holds. They continue in the order in which
// they arrived.
type throttle struct {
	waiting  []*session
	admitted *session      // the writer whose turn it is
	since    time.Duration // when waiting was last counted in stats.ThrottledTime, as server uptime
	// forIndexes is set if the latest wait was for a search index, and not for a replica or a disk.
	forIndexes bool
}

// awaitTurn postpones the current command until resumeWriters reaches it.
func (c *session) awaitTurn() {
	s, t := c.srv, &c.srv.throttle
	if len(t.waiting) == 0 {
		t.since = s.loop.TurnMono
	}
	if s.throttled() { // otherwise it only queues behind other writers
		t.forIndexes = s.indexes.Throttled()
	}
	s.stats.ThrottledWrites++
	t.waiting = append(t.waiting, c)
	c.holdInput()
}

// throttled reports whether writers must wait for a lagging replica, for a rewrite that frees disk space, or
// for the garbage collection of a search index.
func (s *Server) throttled() bool {
	return s.repl.Throttled() || s.disk.Room.Verdict() == diskroom.Wait || s.indexes.Throttled()
}

// mayResumeWriters reports whether resumeWriters has work to do.
func (s *Server) mayResumeWriters() bool { return len(s.throttle.waiting) > 0 && !s.throttled() }

// resumeWriters executes the postponed writes until writers must wait again.
func (s *Server) resumeWriters() {
	t := &s.throttle
	if len(t.waiting) == 0 {
		return
	}
	s.stats.ThrottledTime += s.loop.TurnMono - t.since
	t.since = s.loop.TurnMono
	for s.mayResumeWriters() {
		c := t.waiting[0]
		t.waiting[0], t.waiting = nil, t.waiting[1:]
		if !c.releaseInput() {
			continue
		}
		t.admitted = c
		c.consume(nil)
		t.admitted = nil
	}
}

// appendThrottleInfo appends the flow control fields to INFO replication.
func (s *Server) appendThrottleInfo(b []byte) []byte {
	waiting := 0
	for _, c := range s.throttle.waiting {
		if !c.closed {
			waiting++
		}
	}
	return info.Append(b, "repl_throttled_clients", waiting, "repl_throttled_writes", s.stats.ThrottledWrites,
		"repl_throttled_msec", s.stats.ThrottledTime.Milliseconds())
}
