package server

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
)

// heldSessions is the queue of sessions whose replies are withheld until the writes they depend on are
// durable.
//
// A reply depends on the replication stream up to some offset: the session's own write, or another
// client's write that it read. The reply is released once that offset is fsynced (with appendfsync
// always) and acknowledged by the in-sync replicas (in no-loss mode). Replies produced in the meantime
// form the next batch; otherwise a client that keeps sending would starve.
type heldSessions struct {
	sessions []*session // ordered by awaitOffset
}

// maxOffset is larger than any real replication offset.
const maxOffset replication.Offset = math.MaxInt64

// mustHold reports whether c's output must wait for an fsync or for replica ACKs.
func (s *Server) mustHold(c *session) bool {
	if s.noLoss.isMaster && !c.accessedKeys {
		return false // keyless replies, such as those to sentinels, must not wait for a dead replica
	}
	return s.aof.Holds(c.written) && c.isClient() || s.noLoss.isMaster && s.noLoss.mustHold(c)
}

// isClient reports whether the session is not a replication link.
func (c *session) isClient() bool { return c.class != classReplica && c.class != classMaster }

// hold withholds c's output until the writes it depends on are durable.
func (s *Server) hold(c *session) {
	c.held, c.releasedEnd = true, c.sent
	s.held.add(c, s.requiredOffset())
}

// requiredOffset returns the replication offset that must be durable before the replies produced so far
// can be sent.
func (s *Server) requiredOffset() replication.Offset {
	at := s.repl.Stream().Offset()
	if s.noLoss.needsReadBarrier(at) {
		at++
	}
	return at
}

func (h *heldSessions) add(c *session, at replication.Offset) {
	c.heldEnd, c.awaitOffset, c.heldAt = c.outputEnd(), appendonly.Place{At: at, Inserted: c.srv.aof.Inserted}, c.srv.loop.TurnMono
	h.sessions = append(h.sessions, c)
}

// release sends the held replies whose writes are now durable.
func (s *Server) release() {
	if len(s.held.sessions) == 0 {
		return
	}
	safe := s.aof.Safe()
	safe.At = min(safe.At, s.noLoss.confirmedOffset())
	n := 0
	for n < len(s.held.sessions) && (s.held.sessions[n].closed || !safe.Before(s.held.sessions[n].awaitOffset)) {
		n++
	}
	if n == 0 {
		return
	}
	released := slices.Clone(s.held.sessions[:n])
	s.held.sessions = slices.Delete(s.held.sessions, 0, n)
	for _, c := range released {
		s.releaseSession(c)
	}
}

// releaseSession sends c's held output. Output added since it was held waits for the next release.
func (s *Server) releaseSession(c *session) {
	if c.closed {
		return
	}
	if c == s.scripts.run.client { // c is running a script, so its reply may be incomplete
		s.held.sessions = append(s.held.sessions, c)
		return
	}
	if s.noLoss.isMaster {
		s.noLoss.waits.Record(s.loop.TurnMono-c.heldAt, true)
	}
	if c.heldEnd == c.outputEnd() {
		c.endHold()
		return
	}
	c.releasedEnd = c.heldEnd
	if c.flush(); !c.closed {
		s.held.add(c, s.requiredOffset())
	}
}

// endHold clears the held state and flushes all output.
func (c *session) endHold() {
	c.held, c.outQueued, c.accessedKeys, c.awaitsFullSync = false, false, false, false
	c.flush()
}

// dropHeld disconnects all held clients. It is used when their writes cannot become durable and so must
// not be acknowledged.
func (s *Server) dropHeld(reason closeReason) (dropped int) {
	held := s.held.sessions
	s.held = heldSessions{}
	for _, c := range held {
		switch {
		case c.closed:
			continue
		case c == s.scripts.run.client: // c's script is still running
			c.scheduleClose(reason)
		default:
			c.close(reason)
		}
		dropped++
	}
	return dropped
}
