package server

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/held"
)

// heldReplies is the output that waits for an fsync or for replicas.
type heldReplies struct {
	held.Queue[*session]
	waits    command.Stats // how long replies were held in no-loss mode
	promoter *session      // has made this server the master in this event-loop iteration; nil otherwise
}

// appendInfo appends the statistics of no-loss mode to INFO replication.
func (h *heldReplies) appendInfo(b []byte) []byte {
	pending := 0
	for _, o := range h.All() {
		pending += o.Client.pendingBytes()
	}
	return info.Append(b, "noloss_held_clients", h.Len(), "noloss_held_bytes", pending, "noloss_wait_usec_p99", h.waits.Percentile(99).Microseconds())
}

// flushOrHold sends c's queued output, or holds it. outQueued stays set until the hold ends.
func (s *Server) flushOrHold(c *session) {
	switch {
	case c.closed, s.defersStream(c): // wakePending queues a replica again
		c.outQueued = false
	case s.mustHold(c):
		s.hold(c)
	default:
		c.outQueued = false
		c.flush()
	}
}

// mustHold reports whether c's output must wait for an fsync or for replica ACKs.
func (s *Server) mustHold(c *session) bool {
	if s.noLoss.IsMaster() && !c.accessedKeys {
		return false // keyless replies, such as those to sentinels, must not wait for a dead replica
	}
	if await, ok := s.keyReadsAwait(c); ok {
		waits := s.noLoss.Reached().Before(await)
		c.accessedKeys = c.accessedKeys && waits
		return waits
	}
	return s.aof.Holds(c.written) && c.isClient() || s.noLoss.IsMaster() && c.awaitsReplicas()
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
	if await, ok := s.keyReadsAwait(c); ok {
		s.held.AddReads(&c.hold, c.outputEnd(), await, s.loop.TurnMono)
		return
	}
	s.held.Add(&c.hold, c.outputEnd(), appendonly.Place{At: s.noLoss.RequiredOffset(), Inserted: s.aof.Inserted}, s.loop.TurnMono)
}

// release sends the held replies whose writes are now durable.
func (s *Server) release() {
	// A client's next batch may be ready too, and no event would follow to release it. During a
	// command it must wait, because it may end in a partial reply.
	for again := s.held.Len() > 0; again; {
		again = false
		for _, o := range s.held.TakeDurable(s.noLoss.Reached()) {
			again = s.releaseSession(o.Client) && s.running == nil || again
		}
	}
}

// releaseSession sends c's held output. It reports whether output added since then was queued as the next
// batch.
func (s *Server) releaseSession(c *session) (queued bool) {
	if c.closed {
		return false
	}
	if c == s.scripts.run.client { // c is running a script, so its reply may be incomplete
		s.held.Postpone(&c.hold)
		return false
	}
	if s.noLoss.IsMaster() {
		s.held.waits.Record(s.loop.TurnMono-c.hold.Since(), true)
	}
	if c.hold.Release(c.outputEnd()) {
		c.outQueued, c.accessedKeys, c.awaitsFullSync = false, false, false
		c.flush()
		return false
	}
	if c.flush(); !c.closed {
		s.holdBatch(c)
	}
	return !c.closed
}

// releaseSentinels ends the hold on replies to sentinels that waited for an fsync when this server was promoted.
// They would now also wait for the replicas, which connect only after a sentinel has seen the promotion.
func (s *Server) releaseSentinels(promoter *session) {
	for _, o := range s.held.TakeAll() {
		c := o.Client
		if c.closed || c.accessedKeys || !c.sentinel && c != promoter {
			s.held.Postpone(o)
			continue
		}
		o.End()
		c.outQueued = false
		c.flush()
	}
}

// dropHeld disconnects all held clients. It is used when their writes cannot become durable and so must
// not be acknowledged.
func (s *Server) dropHeld(reason disconnect.Reason) (dropped int) {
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
