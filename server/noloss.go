package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file applies no-loss mode to sessions.

// noLossHost adapts the server to noloss.Host.
type noLossHost struct{ s *Server }

func (h noLossHost) NotifySentinels(note string)      { h.s.notifySentinels(note) }
func (h noLossHost) WakeReplicas()                    { h.s.wakeReplicas() }
func (h noLossHost) Allows(a admission.Activity) bool { return h.s.allows(a) }

// sentinelContactTimeout is how long a master that is rejecting commands goes without sentinel contact before
// it assumes a partition and disconnects clients.
const sentinelContactTimeout = 2 * time.Second

func (h noLossHost) HasSentinelContact() bool {
	for _, c := range h.s.sessions.All() {
		if c.sentinel && h.s.loop.TurnMono-c.readAt < sentinelContactTimeout {
			return true
		}
	}
	return false
}

// CloseOverdue closes sessions whose replies have been held longer than the no-loss timeout. As after a
// crash, their commands may or may not have taken effect.
func (h noLossHost) CloseOverdue() {
	s := h.s
	limit := time.Duration(s.cfg.NoLossTimeout) * time.Millisecond
	if now := s.loop.Now(); now.Sub(s.repl.ProgressAt(now)) < limit {
		return // replication is slow, but has not stopped
	}
	closed := 0
	for _, o := range s.held.All() {
		if s.loop.TurnMono-o.Since() < limit {
			break
		}
		if c := o.Client; !c.closed && !c.awaitsFullSync && s.noLoss.AwaitsReplicas(o.Await()) {
			c.close(disconnect.Unconfirmed)
			closed++
		}
	}
	if closed > 0 {
		s.log.Warn().Int("clients", closed).Msg("Disconnecting clients without a reply: too few in-sync replicas acknowledged their commands")
	}
}

// Deposed disconnects clients after this server loses the master role. Their held replies can no longer
// be confirmed, and they must ask a sentinel for the new master.
func (h replicatorHost) Deposed() {
	dropped := h.s.dropHeld(disconnect.Deposed)
	h.s.sessions.Each(func(c *session) {
		if c.accessedKeys || c.class == classNormal && !c.sentinel && !c.isTunnel() && c != h.s.running {
			c.close(disconnect.Deposed)
			dropped++
		}
	})
	if dropped > 0 {
		h.s.log.Warn().Int("clients", dropped).Msg("Disconnecting clients without a reply: this server is no longer the master")
	}
}

// NOLOSS LEAD | SET | FOLLOW | OFF …: see [replication.Node.NoLoss].
func (s *Server) cmdNoLoss(ctx *command.Ctx) error {
	led := s.noLoss.IsMaster()
	err := s.replicator.NoLoss(ctx)
	s.pubsub.history.Checkpoint() // a new member of the in-sync set has only recent messages
	if s.noLoss.IsMaster() && !led {
		s.held.promoter = sessionOf(ctx)
	}
	return err
}

// stepNoLoss runs once per event-loop iteration, before output is flushed.
func (s *Server) stepNoLoss() {
	s.replicator.ReportDivergence()
	s.noLoss.Step()
	if s.held.promoter != nil {
		s.releaseSentinels(s.held.promoter)
		s.held.promoter = nil
	}
}

// noteKeyAccess records whether c's reply depends on key data and so must wait for ACKs from the in-sync
// replicas. wrote says whether the command appended to the replication stream.
func (c *session) noteKeyAccess(cmd *command.Command, wrote bool) {
	if !c.accessesKeys(cmd) && !(cmd.Name == "EXEC" && c.execAccessedKeys) && cmd.Name != "FUNCTION LIST" && cmd.Name != "FUNCTION DUMP" {
		return
	}
	c.accessedKeys = wrote || !failpoint.Enabled(failpoint.DirtyRead)
	if !wrote {
		c.srv.noLoss.NoteRead()
	}
}

// awaitsReplicas reports whether c's output must wait for ACKs from the in-sync replicas.
func (c *session) awaitsReplicas() bool {
	if !c.accessedKeys || c.class == classReplica || failpoint.Enabled(failpoint.EarlyReply) || failpoint.Enabled(failpoint.BareTarget) && c.isMigrationSource() {
		return false
	}
	if n := c.srv.noLoss; n.ConfirmedOffset() >= n.RequiredOffset() {
		c.accessedKeys, c.awaitsFullSync = false, false
		return false
	}
	return true
}
