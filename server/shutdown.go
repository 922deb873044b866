package server

import (
	"errors"
	"math"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// shutdown is an orderly end under way: it waits for replicas to catch up, with
// writes held back.
type shutdown struct {
	opt      config.ShutdownOn
	deadline time.Duration      // since the server started
	target   replication.Offset // what replicas must have acknowledged
	timer    *loop.Timer
	handover *handover // nil unless the sentinels are being asked for a successor
}

var errShutdown = resp.Errorf("ERR Errors trying to SHUTDOWN. Check logs.")

const blockedShutdown = "shutdown"

// stopping reports whether the server is about to end: it begins nothing new.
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
			return s.errBusy() // half a script's work must not be saved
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

// shutdownBySignal ends the server because its context has ended. The signal that did
// it, if one did, decides how. If saving fails, or SHUTDOWN ABORT is called, the server
// goes on until the next signal.
func (s *Server) shutdownBySignal(cause error) {
	s.scripts.mustEnd.Store(false)
	if s.stopCause == nil {
		s.stopCause = cause
		var sig interface{ Received() syscall.Signal }
		if errors.As(cause, &sig) {
			s.shutdownFor(sig.Received())
		} else if s.shutdown == nil {
			s.beginShutdown(config.ShutdownForce) // no further signal would come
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

// shutdownFor does what a signal asks for.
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
		s.wentOn()
	}
}

// wentOn tells the command line, which hears signals first, that no end is under way any more: SIGINT is
// a request again, and no order to drop everything.
func (s *Server) wentOn() {
	var sig interface{ WentOn() }
	if errors.As(s.stopCause, &sig) {
		sig.WentOn()
	}
}

// beginShutdown ends the server now, or once other servers are ready for that. It returns false if
// the server cannot end.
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
		s.shutdown.timer = s.loop.After(shutdownPeriod, s.awaitSuccessor)
		return true
	}
	return s.awaitOrEnd(opt, timeout)
}

// awaitSuccessor continues the shutdown when another server has taken our place, or none will.
func (s *Server) awaitSuccessor() {
	end := s.shutdown
	if s.loop.Mono() < end.deadline && s.expectsSuccessor() {
		end.timer = s.loop.After(shutdownPeriod, s.awaitSuccessor)
		return
	}
	s.shutdown = nil
	if !s.awaitOrEnd(end.opt, max(end.deadline-s.loop.Mono(), 0)) {
		s.shutdown = end
		s.cancelShutdown()
	}
}

// awaitOrEnd ends the server now, or once the replicas have all its writes. It returns false if the
// server cannot end.
func (s *Server) awaitOrEnd(opt config.ShutdownOn, timeout time.Duration) bool {
	end := &shutdown{opt: opt, target: s.repl.Stream().Offset()}
	if opt&config.ShutdownNow != 0 || timeout == 0 || s.repl.Gated() || s.replicasHave(end.target) {
		return s.finishShutdown(opt) || s.stay()
	}
	s.shutdown = end
	s.setPause(&s.paused.shutdown, frontend.Pause{Kind: frontend.PauseWrite, Until: s.loop.TurnWall + pauseForGood})
	s.getAcks = true
	end.deadline = s.loop.Mono() + timeout
	end.timer = s.loop.After(shutdownPeriod, s.awaitReplicas)
	s.log.Info().Msg("Waiting for replicas before shutting down.")
	return true
}

const (
	// shutdownPeriod is how often a shutdown looks at its replicas.
	shutdownPeriod = 10 * time.Millisecond
	// pauseForGood is longer than any server waits, in ms.
	pauseForGood = math.MaxInt32
)

// replicasHave reports whether every replica has acknowledged at.
func (s *Server) replicasHave(at replication.Offset) bool {
	n := len(s.repl.Replicas())
	return n == 0 || s.repl.AckedBy(at) == n
}

// awaitReplicas ends the server when the replicas have everything, or the time is up.
func (s *Server) awaitReplicas() {
	end := s.shutdown
	if s.loop.Mono() < end.deadline && !s.replicasHave(end.target) {
		end.timer = s.loop.After(shutdownPeriod, s.awaitReplicas)
		return
	}
	if !s.finishShutdown(end.opt) {
		s.cancelShutdown()
	}
}

// stay lets this server stand for election again, and returns false.
func (s *Server) stay() bool {
	if s.cluster != nil {
		s.cluster.Stay()
	}
	return false
}

// cancelShutdown lets the server go on, and tells those who asked for its end.
func (s *Server) cancelShutdown() {
	s.loop.Cancel(s.shutdown.timer)
	s.shutdown = nil
	s.unpause(&s.paused.shutdown)
	s.wentOn()
	s.stay()
	s.eachSession(func(c *session) {
		if c.isBlocked() && c.blocked.kind == blockedShutdown {
			c.borrowOutput()
			s.replyError(c, errShutdown)
			c.unblock()
		}
	})
}

// finishShutdown saves what must be saved and stops the loop. It returns false if
// saving failed: then the server goes on.
func (s *Server) finishShutdown(opt config.ShutdownOn) bool {
	if s.unsafeToStop(opt) {
		return false
	}
	if opt&config.ShutdownFailover != 0 && !s.isReplica() {
		s.log.Warn().Msg("Shutting down without a failover: no replica has taken over.")
	}
	if s.loading != nil {
		opt = opt&^config.ShutdownSave | config.ShutdownNoSave // half a data set must not replace the file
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
	s.rememberAppended(true)
	if !s.aof.Finish(opt&config.ShutdownForce != 0) {
		s.log.Warn().Msg("Errors trying to shut down the server. Check the logs for more information.")
		return false
	}
	if saved || s.aof.On() {
		s.noLoss.keepCopy()
	}
	if s.cluster != nil && opt&config.ShutdownNow == 0 && s.replicasHave(s.shutdownTarget(s.repl.Stream().Offset())) {
		s.cluster.Farewell()
		s.clusterTurn()
	}
	s.noteGracefulStop()
	s.wakeReplicas() // with what is left of the stream
	s.log.Warn().Msg("Redis is now ready to exit, bye bye...")
	s.loop.Stopped = true
	return true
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

// logLagging names the replicas that have not got everything.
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

// shutdownTarget is what a replica must have to be in sync: all of it, or what there
// was when writes stopped.
func (s *Server) shutdownTarget(all replication.Offset) replication.Offset {
	if s.shutdown != nil {
		return s.shutdown.target
	}
	return all
}
