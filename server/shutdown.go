package server

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/loop"
)

// shutdown is the state of a graceful shutdown, which pauses writes and waits for replicas to catch up.
type shutdown struct {
	opt      config.ShutdownOn
	deadline time.Duration      // as server uptime
	target   replication.Offset // offset that replicas must acknowledge
	timer    *loop.Timer
	handover *handover // non-nil while waiting for a planned failover
}

var errShutdown = resp.Errorf("ERR Errors trying to SHUTDOWN. Check logs.")

const blockedShutdown = "shutdown"

// stopping reports whether the server is about to exit and should start no new work.
func (s *Server) stopping() bool {
	return s.loop.Stopped || s.shutdown != nil && s.shutdown.handover == nil
}

// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] [ABORT]
func (s *Server) cmdShutdown(ctx *command.Ctx) error {
	opt, abort, err := shutdownArgs(ctx.Args[1:])
	if err != nil {
		return err
	}
	if abort {
		if s.shutdown == nil {
			return resp.Errorf("ERR No shutdown in progress.")
		}
		s.cancelShutdown()
		s.log.Info().Msg("Shutdown manually aborted.")
		ctx.Out.Status("OK")
		return nil
	}
	if s.scripts.busy.on {
		if opt&config.ShutdownNoSave == 0 {
			return s.errBusy() // a partially applied script must not be saved
		}
		opt |= config.ShutdownNow
	}
	if s.shutdown == nil && !s.beginShutdown(opt) {
		return errShutdown
	}
	if s.shutdown != nil {
		sessionOf(ctx).blockFor(&blocked{kind: blockedShutdown}, 0)
	}
	return nil
}

func shutdownArgs(args [][]byte) (opt config.ShutdownOn, abort bool, err error) {
	for _, a := range args {
		switch {
		case resp.Is(a, "NOSAVE"):
			opt |= config.ShutdownNoSave
		case resp.Is(a, "SAVE"):
			opt |= config.ShutdownSave
		case resp.Is(a, "NOW"):
			opt |= config.ShutdownNow
		case resp.Is(a, "FORCE"):
			opt |= config.ShutdownForce
		case resp.Is(a, "SAFE"):
			opt |= config.ShutdownSafe
		case resp.Is(a, "FAILOVER"):
			opt |= config.ShutdownFailover
		case resp.Is(a, "ABORT"):
			abort = true
		default:
			return 0, false, resp.ErrSyntax
		}
	}
	const both = config.ShutdownSave | config.ShutdownNoSave
	if abort && opt != 0 || opt&both == both {
		return 0, false, resp.ErrSyntax
	}
	return opt, abort, nil
}

// shutdownBySignal starts a shutdown after the server's context is canceled. The signal that caused it,
// if any, selects the options. If the save fails or SHUTDOWN ABORT is called, the server keeps running
// until the next signal.
func (s *Server) shutdownBySignal(cause error) {
	s.scripts.shutdownSignaled.Store(false)
	if s.stopCause == nil {
		s.stopCause = cause
		var sig interface{ Received() syscall.Signal }
		if errors.As(cause, &sig) {
			s.shutdownFor(sig.Received())
		} else if s.shutdown == nil {
			s.beginShutdown(config.ShutdownForce) // forced, because no later signal can retry it
		}
		return
	}
	var sig interface{ Again() <-chan syscall.Signal }
	if errors.As(cause, &sig) {
		select {
		case again := <-sig.Again():
			s.shutdownFor(again)
		default:
		}
	}
}

// shutdownFor starts a shutdown with the options configured for sig.
func (s *Server) shutdownFor(sig syscall.Signal) {
	var opt config.ShutdownOn
	switch sig {
	case syscall.SIGTERM:
		s.log.Warn().Msg("Received SIGTERM scheduling shutdown...")
		opt = s.cfg.ShutdownOnSIGTERM
		if s.shutdown == nil && opt&config.ShutdownFailover == 0 && (opt&config.ShutdownSafe == 0 || s.cluster == nil) && s.beginHandover(opt) {
			return
		}
	case syscall.SIGINT:
		s.log.Warn().Msg("Received SIGINT scheduling shutdown...")
		opt = s.cfg.ShutdownOnSIGINT
	}
	if s.shutdown == nil && !s.beginShutdown(opt) {
		s.notifyShutdownCanceled()
	}
}

// notifyShutdownCanceled tells the signal handler that no shutdown is in progress, so that the next
// SIGINT requests a graceful shutdown instead of an immediate exit.
func (s *Server) notifyShutdownCanceled() {
	var sig interface{ WentOn() }
	if errors.As(s.stopCause, &sig) {
		sig.WentOn()
	}
}

// beginShutdown stops the server, after any failover or replica catch-up. It returns false if the
// shutdown fails.
func (s *Server) beginShutdown(opt config.ShutdownOn) bool {
	s.log.Warn().Msg("User requested shutdown...")
	if opt&config.ShutdownFailover == 0 && s.unsafeToStop(opt) {
		return false
	}
	if opt&config.ShutdownFailover != 0 && (s.beginHandover(opt) || s.beginFailover(opt)) {
		return true
	}
	timeout := time.Duration(s.cfg.ShutdownTimeout) * time.Second
	if s.cluster != nil && opt&config.ShutdownNow == 0 && timeout > 0 && s.cluster.Retire() {
		s.shutdown = &shutdown{opt: opt, deadline: s.loop.Mono() + timeout}
		s.shutdown.timer = s.loop.After(shutdownPollInterval, s.awaitSuccessor)
		return true
	}
	return s.drainAndStop(opt, timeout)
}

// awaitSuccessor polls until another server is promoted or the handover is abandoned, then continues
// the shutdown.
func (s *Server) awaitSuccessor() {
	pending := s.shutdown
	if s.loop.Mono() < pending.deadline && s.expectsSuccessor() {
		pending.timer = s.loop.After(shutdownPollInterval, s.awaitSuccessor)
		return
	}
	s.shutdown = nil
	if !s.drainAndStop(pending.opt, max(pending.deadline-s.loop.Mono(), 0)) {
		s.shutdown = pending
		s.cancelShutdown()
	}
}

// drainAndStop stops the server once the replicas have caught up or timeout expires. It returns false
// if the shutdown fails.
func (s *Server) drainAndStop(opt config.ShutdownOn, timeout time.Duration) bool {
	pending := &shutdown{opt: opt, target: s.repl.Stream().Offset()}
	if opt&config.ShutdownNow != 0 || timeout == 0 || s.repl.Gated() || s.replicasHave(pending.target) {
		return s.finishShutdown(opt) || s.cancelRetirement()
	}
	s.shutdown = pending
	s.paused.Writes(pauses.Shutdown)
	s.repl.RequestAcks()
	s.wakeReplicas()
	pending.deadline = s.loop.Mono() + timeout
	pending.timer = s.loop.After(shutdownPollInterval, s.awaitReplicas)
	s.log.Info().Msg("Waiting for replicas before shutting down.")
	return true
}

const (
	// shutdownPollInterval is how often a pending shutdown checks its progress.
	shutdownPollInterval = 10 * time.Millisecond
)

// replicasHave reports whether every replica has acknowledged the given offset.
func (s *Server) replicasHave(at replication.Offset) bool {
	n := len(s.repl.Replicas())
	return n == 0 || s.repl.AckedBy(at) == n
}

// awaitReplicas polls until the replicas catch up or the deadline passes, then finishes the shutdown.
func (s *Server) awaitReplicas() {
	pending := s.shutdown
	if s.loop.Mono() < pending.deadline && !s.replicasHave(pending.target) {
		pending.timer = s.loop.After(shutdownPollInterval, s.awaitReplicas)
		return
	}
	if !s.finishShutdown(pending.opt) {
		s.cancelShutdown()
	}
}

// cancelRetirement makes this cluster node eligible for election again. It always returns false.
func (s *Server) cancelRetirement() bool {
	if s.cluster != nil {
		s.cluster.Stay()
	}
	return false
}

// cancelShutdown resumes normal operation and sends an error to clients blocked in SHUTDOWN.
func (s *Server) cancelShutdown() {
	s.loop.Cancel(s.shutdown.timer)
	s.shutdown = nil
	s.paused.End(pauses.Shutdown)
	s.notifyShutdownCanceled()
	s.cancelRetirement()
	s.eachSession(func(c *session) {
		if c.isBlocked() && c.blocked.kind == blockedShutdown {
			c.borrowOutput()
			s.replyError(c, errShutdown)
			c.unblock()
		}
	})
}

// finishShutdown persists the data and stops the event loop. If that fails, it returns false and the
// server keeps running.
func (s *Server) finishShutdown(opt config.ShutdownOn) bool {
	if s.unsafeToStop(opt) {
		return false
	}
	if opt&config.ShutdownFailover != 0 && !s.isReplica() {
		s.log.Warn().Msg("Shutting down without a failover: no replica has taken over.")
	}
	if s.hasPartialData() {
		opt = opt&^config.ShutdownSave | config.ShutdownNoSave // never overwrite the file with a partial dataset
	}
	s.logLagging()
	if s.snap.saving() {
		if s.snap.job.aof != nil {
			s.log.Warn().Msg("There is a child rewriting the AOF. Killing it!")
		} else {
			s.log.Warn().Msg("There is a child saving an .rdb. Killing it!")
		}
		s.snap.job.abort()
	}
	saved := false
	if (len(s.cfg.SavePoints) > 0 && opt&config.ShutdownNoSave == 0) || opt&config.ShutdownSave != 0 {
		s.log.Info().Msg("Saving the final RDB snapshot before exiting.")
		err := s.saveNow()
		saved = err == nil
		switch {
		case err != nil && opt&config.ShutdownForce == 0:
			s.log.Warn().Msg("Error trying to save the DB, can't exit.")
			s.log.Warn().Msg("Errors trying to shut down the server. Check the logs for more information.")
			return false
		case err != nil:
			s.log.Warn().Msg("Error trying to save the DB. Exit anyway.")
		}
	}
	s.updateAOFMarker(true)
	if !s.aof.Finish(opt&config.ShutdownForce != 0) {
		s.log.Warn().Msg("Errors trying to shut down the server. Check the logs for more information.")
		return false
	}
	if saved || s.aof.On() {
		s.noLoss.recordCleanShutdown()
	}
	if s.cluster != nil && opt&config.ShutdownNow == 0 && s.replicasHave(s.shutdownTarget(s.repl.Stream().Offset())) {
		s.cluster.Farewell()
		s.stepCluster()
	}
	s.recordGracefulStop()
	s.flushConsumers()
	s.log.Warn().Msg("Redis is now ready to exit, bye bye...")
	s.loop.Stopped = true
	return true
}

// flushConsumers sends replicas and observers as much of the remaining stream as their sockets accept
// without blocking.
func (s *Server) flushConsumers() {
	for _, r := range slices.Clone(s.repl.Consumers()) {
		c := r.Owner.(*session)
		for progress := r.State() == replication.Online; progress && c.replica != nil; {
			pending := r.Pending()
			progress = !c.flushStream() && r.Pending() < pending
		}
	}
	s.wakeReplicas() // for commands that are still being propagated
}

// unsafeToStop reports whether SAFE forbids the shutdown, and logs why.
func (s *Server) unsafeToStop(opt config.ShutdownOn) bool {
	if opt&config.ShutdownSafe == 0 || opt&config.ShutdownForce != 0 || s.cluster == nil ||
		!s.cluster.OwnsSlots() {
		return false
	}
	s.log.Warn().Msg("Refusing a SAFE shutdown: this master has slots. Add FAILOVER or FORCE.")
	return true
}

// logLagging logs the replicas that have not caught up.
func (s *Server) logLagging() {
	replicas, synced := s.repl.Replicas(), 0
	at, now := s.repl.Stream().Offset(), s.loop.Now()
	for _, r := range replicas {
		if r.AckOffset() >= s.shutdownTarget(at) {
			synced++
			continue
		}
		s.log.Warn().Msgf("Lagging replica %s reported offset %d behind master, lag=%d, state=%s.",
			r.Name(), at-r.AckOffset(), int64(r.Lag(now)/time.Second), r.State())
	}
	if len(replicas) > 0 {
		s.log.Info().Msgf("%d of %d replicas are in sync when shutting down.", synced, len(replicas))
	}
}

// shutdownTarget returns the offset at which a replica counts as in sync. That is the offset at which
// the shutdown paused writes or, without such a pause, the argument all.
func (s *Server) shutdownTarget(all replication.Offset) replication.Offset {
	if s.shutdown != nil {
		return s.shutdown.target
	}
	return all
}
