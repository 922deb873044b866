package shutdown

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
)

// handover is the first phase of a SIGTERM shutdown, and of any planned stop in no-loss mode: a monitored
// master requests a planned failover
// from the sentinels and keeps serving until a replica is promoted. The sentinels may decline or be
// shutting down too, so the wait is short unless a failover starts.
type handover struct {
	giveUpAt time.Duration // deadline as server uptime; extended while the failover progresses
	done     bool          // the sentinels published the new master and sent REPLICAOF
	direct   bool          // there are no sentinels, so this server runs FAILOVER itself
}

// handoverTimeout is the time the sentinels get to start the failover, and again to finish it.
const handoverTimeout = time.Second

// beginHandover requests a planned failover. It returns false if none can be expected.
func (s *Sequence) beginHandover(opt config.ShutdownOn) bool {
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	supervised := s.repl.Monitored() || s.cluster != nil && s.cluster.LogDecides()
	if !supervised || !s.repl.IsMaster() || s.repl.Gated() || s.repl.AckedBy(0) == 0 ||
		opt&config.ShutdownNow != 0 || timeout == 0 ||
		s.host.NotifySentinels(lineage.NoteHandover) == 0 {
		return false
	}
	s.log.Info().Msg("Asking the sentinels to promote a replica before shutting down.")
	now := s.loop.Mono()
	s.pending = &pending{opt: opt, deadline: now + timeout, handover: &handover{giveUpAt: now + handoverTimeout}}
	s.pending.timer = s.loop.After(pollInterval, s.awaitSuccessor)
	return true
}

// beginFailover implements SHUTDOWN FAILOVER on a standalone master without sentinels. The first
// replica to catch up is promoted.
func (s *Sequence) beginFailover(opt config.ShutdownOn) bool {
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	if s.cluster != nil || s.repl.Gated() || opt&config.ShutdownNow != 0 || timeout == 0 {
		return false
	}
	if s.host.HasSentinels() { // the sentinels could promote a different replica and lose the target's writes
		s.log.Warn().Msg("The sentinels of this master do not support handover requests: use SENTINEL FAILOVER.")
		return false
	}
	limit := strconv.AppendInt(nil, timeout.Milliseconds(), 10)
	if s.repl.Failover([][]byte{[]byte("TIMEOUT"), limit}, s.loop.Now()) != nil {
		return false // Finish logs the failure
	}
	s.pending = &pending{opt: opt, deadline: s.loop.Mono() + timeout, handover: &handover{direct: true}}
	s.pending.timer = s.loop.After(pollInterval, s.awaitSuccessor)
	s.host.ApplyActions()
	return true
}

// expectsSuccessor reports whether a shutdown should keep waiting for another server to become master.
func (s *Sequence) expectsSuccessor() bool {
	h, now := s.pending.handover, s.loop.Mono()
	switch {
	case h == nil:
		return s.cluster.Retiring()
	case h.direct:
		return s.repl.FailoverState() != replication.NoFailover
	case s.cluster != nil && !s.cluster.Myself().IsMaster() && !h.done:
		s.MasterChanged() // a cluster node gets no REPLICAOF
		return h.done && s.repl.Keeping()
	case h.done:
		// In no-loss mode, the new master's writes wait for a member that has yet to connect. Once connected,
		// this server can leave the in-sync set.
		return s.repl.Keeping() && s.repl.LinkState() < replication.LinkTransfer && now < h.giveUpAt
	case s.repl.IsMaster() && len(s.repl.Replicas()) == 0 && !s.paused.Any():
		return false
	case s.repl.IsMaster() && len(s.repl.Replicas()) > 0 && s.paused.Any():
		// Extend the deadline while the target replica catches up.
		h.giveUpAt = now + handoverTimeout
	}
	return now < h.giveUpAt
}

// MasterChanged marks the handover as done when REPLICAOF arrives and this server is a replica.
func (s *Sequence) MasterChanged() {
	if s.pending != nil && s.pending.handover != nil && !s.repl.IsMaster() {
		s.pending.handover.done, s.pending.handover.giveUpAt = true, s.loop.Mono()+handoverTimeout
	}
}
