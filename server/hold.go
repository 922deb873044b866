package server

import (
	"math"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
)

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
	c.hold.Begin(c.sent)
	s.holdBatch(c)
}

// holdBatch queues all of c's output that is not released yet.
func (s *Server) holdBatch(c *session) {
	s.held.Add(&c.hold, c.outputEnd(), appendonly.Place{At: s.requiredOffset(), Inserted: s.aof.Inserted}, s.loop.TurnMono)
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

// release sends the held replies whose writes are now durable.
func (s *Server) release() {
	if s.held.Len() == 0 {
		return
	}
	safe := s.aof.Safe()
	safe.At = min(safe.At, s.noLoss.confirmedOffset())
	for _, o := range s.held.TakeDurable(safe) {
		s.releaseSession(o.Client)
	}
}

// releaseSession sends c's held output. Output added since it was held waits for the next release.
func (s *Server) releaseSession(c *session) {
	if c.closed {
		return
	}
	if c == s.scripts.run.client { // c is running a script, so its reply may be incomplete
		s.held.Postpone(&c.hold)
		return
	}
	if s.noLoss.isMaster {
		s.noLoss.waits.Record(s.loop.TurnMono-c.hold.Since(), true)
	}
	if c.hold.Release(c.outputEnd()) {
		c.outQueued, c.accessedKeys, c.awaitsFullSync = false, false, false
		c.flush()
		return
	}
	if c.flush(); !c.closed {
		s.holdBatch(c)
	}
}

// dropHeld disconnects all held clients. It is used when their writes cannot become durable and so must
// not be acknowledged.
func (s *Server) dropHeld(reason closeReason) (dropped int) {
	for _, o := range s.held.TakeAll() {
		switch c := o.Client; {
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
