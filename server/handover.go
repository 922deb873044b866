package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/server/config"
)

// handover is the first phase of a shutdown by SIGTERM: a monitored master asks the sentinels for a
// planned failover, and serves until it has a successor. The sentinels may decline, or be stopping
// themselves, so the wait is short unless a failover begins.
type handover struct {
	giveUpAt time.Duration // since the server started; postponed while the failover makes progress
	done     bool          // the sentinels have published the new master, and told us to follow it
}

// handoverPatience is how long the sentinels may take to begin the failover, and then to end it.
const handoverPatience = time.Second

// beginHandover starts that phase, and returns false if no failover can be expected.
func (s *Server) beginHandover(opt config.ShutdownOn) bool {
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	supervised := s.repl.Monitored() || s.cluster != nil && s.cluster.LogDecides()
	if !supervised || s.isReplica() || s.repl.Gated() || s.repl.AckedBy(0) == 0 ||
		opt&config.ShutdownNow != 0 || timeout == 0 ||
		s.publish([]byte(port.HelloChannel), []byte(lineage.NoteHandover)) == 0 {
		return false
	}
	s.log.Info().Msg("Asking the sentinels to promote a replica before shutting down.")
	now := s.loop.Mono()
	s.shutdown = &shutdown{opt: opt, deadline: now + timeout, handover: &handover{giveUpAt: now + handoverPatience}}
	s.shutdown.timer = s.loop.After(shutdownPeriod, s.awaitSuccessor)
	return true
}

// expectsSuccessor reports whether a shutdown should keep waiting for another server to become master.
func (s *Server) expectsSuccessor() bool {
	h, now := s.shutdown.handover, s.loop.Mono()
	switch {
	case h == nil:
		return s.cluster.Retiring()
	case h.done, s.cluster != nil && !s.cluster.Myself().IsMaster():
		return false
	case !s.isReplica() && len(s.repl.Replicas()) == 0 && s.paused.kind(s.loop.TurnWall) == port.PauseNone:
		return false
	case !s.isReplica() && len(s.repl.Replicas()) > 0 && s.paused.kind(s.loop.TurnWall) != port.PauseNone:
		h.giveUpAt = now + handoverPatience // the target is catching up
	}
	return now < h.giveUpAt
}

// noteRoleOrder ends the handover when an order about our role reaches us as a replica.
func (s *Server) noteRoleOrder() {
	if s.shutdown != nil && s.shutdown.handover != nil && s.isReplica() {
		s.shutdown.handover.done = true
	}
}
