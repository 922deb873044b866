package server

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
)

// handover is the first phase of a shutdown by SIGTERM: a monitored master asks the sentinels for a
// planned failover, and serves until it has a successor. The sentinels may decline, or be stopping
// themselves, so the wait is short unless a failover begins.
type handover struct {
	giveUpAt time.Duration // since the server started; postponed while the failover makes progress
	done     bool          // the sentinels have published the new master, and told us to follow it
	direct   bool          // there are no sentinels: we run FAILOVER ourselves
}

// handoverPatience is how long the sentinels may take to begin the failover, and then to end it.
const handoverPatience = time.Second

// beginHandover starts that phase, and returns false if no failover can be expected.
func (s *Server) beginHandover(opt config.ShutdownOn) bool {
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	supervised := s.repl.Monitored() || s.cluster != nil && s.cluster.LogDecides()
	if !supervised || s.isReplica() || s.repl.Gated() || s.repl.AckedBy(0) == 0 ||
		opt&config.ShutdownNow != 0 || timeout == 0 ||
		s.publish([]byte(frontend.HelloChannel), []byte(lineage.NoteHandover)) == 0 {
		return false
	}
	s.log.Info().Msg("Asking the sentinels to promote a replica before shutting down.")
	now := s.loop.Mono()
	s.shutdown = &shutdown{opt: opt, deadline: now + timeout, handover: &handover{giveUpAt: now + handoverPatience}}
	s.shutdown.timer = s.loop.After(shutdownPeriod, s.awaitSuccessor)
	return true
}

// beginFailover is beginHandover for SHUTDOWN FAILOVER on a master that neither sentinels nor a
// cluster supervise: the first replica that has all writes takes over.
func (s *Server) beginFailover(opt config.ShutdownOn) bool {
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	if s.cluster != nil || s.repl.Gated() || opt&config.ShutdownNow != 0 || timeout == 0 {
		return false
	}
	watched := false
	s.eachSession(func(c *session) { watched = watched || c.sentinel })
	if watched { // they could promote another replica, and discard the writes of the one that we chose
		s.log.Warn().Msg("The sentinels of this master do not take handover requests: use SENTINEL FAILOVER.")
		return false
	}
	limit := strconv.AppendInt(nil, timeout.Milliseconds(), 10)
	if s.repl.Failover([][]byte{[]byte("TIMEOUT"), limit}, s.loop.Now()) != nil {
		return false // finishShutdown logs it
	}
	s.shutdown = &shutdown{opt: opt, deadline: s.loop.Mono() + timeout, handover: &handover{direct: true}}
	s.shutdown.timer = s.loop.After(shutdownPeriod, s.awaitSuccessor)
	s.actReplication()
	return true
}

// wantsSuccessor reports whether becoming a replica is a step of the shutdown. end may be nil.
func (end *shutdown) wantsSuccessor() bool {
	return end != nil && (end.handover != nil || end.opt&config.ShutdownFailover != 0)
}

// expectsSuccessor reports whether a shutdown should keep waiting for another server to become master.
func (s *Server) expectsSuccessor() bool {
	h, now := s.shutdown.handover, s.loop.Mono()
	switch {
	case h == nil:
		return s.cluster.Retiring()
	case h.direct:
		return s.repl.FailoverState() != replication.NoFailover
	case h.done, s.cluster != nil && !s.cluster.Myself().IsMaster():
		return false
	case !s.isReplica() && len(s.repl.Replicas()) == 0 && s.paused.kind(s.loop.TurnWall) == frontend.PauseNone:
		return false
	case !s.isReplica() && len(s.repl.Replicas()) > 0 && s.paused.kind(s.loop.TurnWall) != frontend.PauseNone:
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
