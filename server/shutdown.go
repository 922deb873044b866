package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/shutdown"
)

var errShutdown = resp.Errorf("ERR Errors trying to SHUTDOWN. Check logs.")

const blockedShutdown = "shutdown"

// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] [ABORT]
func (s *Server) cmdShutdown(ctx *command.Ctx) error {
	opt, abort, err := shutdown.ParseArgs(ctx.Args[1:])
	switch {
	case err != nil:
		return err
	case abort:
		return s.shutdown.Abort(ctx.Out)
	case s.scripts.busy.on && opt&config.ShutdownNoSave == 0:
		return s.errBusy() // a partially applied script must not be saved
	case s.scripts.busy.on:
		opt |= config.ShutdownNow
	}
	if !s.shutdown.Pending() && !s.shutdown.Begin(opt) {
		return errShutdown
	}
	if s.shutdown.Pending() {
		sessionOf(ctx).blockFor(&blocked{kind: blockedShutdown}, 0)
	}
	return nil
}

// shutdownHost adapts the server to shutdown.Host.
type shutdownHost struct{ s *Server }

func (h shutdownHost) NotifySentinels(note string) int { return h.s.notifySentinels(note) }
func (h shutdownHost) ApplyActions()                   { h.s.replicator.Apply() }
func (h shutdownHost) WakeReplicas()                   { h.s.wakeReplicas() }
func (h shutdownHost) ResumeLink()                     { h.s.link.ConnectDeferred() }

func (h shutdownHost) DisconnectMaster() {
	if s := h.s; s.master != nil && !s.scripts.busy.on { // a busy script may be the master's
		s.master.close(disconnect.Replication)
		s.replicator.Apply()
	}
}

func (h shutdownHost) HasSentinels() (found bool) {
	h.s.sessions.Each(func(c *session) { found = found || c.sentinel })
	return found
}

func (h shutdownHost) Persist(opt config.ShutdownOn) bool {
	s := h.s
	saved, ok := s.snap.SaveAtExit(opt)
	if !ok {
		return false
	}
	s.updateAOFMarker(true)
	if !s.aof.Finish(opt&config.ShutdownForce != 0) {
		return false
	}
	if saved || s.aof.On() {
		s.noLoss.RecordCleanShutdown()
	}
	return true
}

func (h shutdownHost) Exiting() {
	s := h.s
	if !s.hasPartialData() && s.gate.RecordStop(s.process.RunID) {
		s.notifySentinels(lineage.NoteStopped + s.process.RunID) // restoring a backup may overwrite the marker file
	}
	for _, r := range slices.Clone(s.repl.Consumers()) {
		c := r.Owner.(*session)
		for progress := r.State() == replication.Online; progress && c.replica != nil; {
			pending := r.Pending()
			progress = !c.flushStream() && r.Pending() < pending
		}
	}
	s.wakeReplicas() // for commands that are still being propagated
}

func (h shutdownHost) Canceled() {
	h.s.sessions.Each(func(c *session) {
		if c.isBlocked() && c.blocked.kind == blockedShutdown {
			c.borrowOutput()
			h.s.replyError(c, errShutdown)
			c.unblock()
		}
	})
}
