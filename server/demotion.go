package server

import (
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/pauses"
)

// demotion sends clients to the new master after a planned failover, outside cluster mode.
//
// Invariant: a writer of the former master never gets -READONLY. Its write is held while the pause
// of the failover lasts. Then it gets -REDIRECT if it has sent CLIENT CAPA redirect, and is
// disconnected otherwise, so that it looks up the master again.
type demotion struct {
	holding bool // the server was demoted during a pause that is still active

	requester  uint64 // the session that sent FAILOVER
	bySentinel bool
	grace      bool // FAILOVER has ended, and its pause continues until the sentinels publish the new master
}

// sentinelGraceMs limits how long writes stay paused after FAILOVER while the sentinels publish the new
// master. Without this grace period, the sentinels would send disconnected writers back here.
const sentinelGraceMs = 2000

// checkFormerMaster returns an error if a command sent to this replica must be postponed or sent to the
// master.
func (s *Server) checkFormerMaster(c *session, cmd *command.Command) error {
	if s.cluster != nil || !s.isReplica() || c.class == classMaster || c.class == classReplica {
		return nil
	}
	flags := c.effectiveFlags(cmd)
	writes := flags&command.Write != 0
	mayWrite := writes || flags&command.MayReplicate != 0 && (cmd.Script || cmd.Name == "EXEC" && c.multi != nil && c.multi.code)
	if mayWrite && s.demotion.holding {
		c.staleWriter = true
	}
	stale := mayWrite && c.staleWriter
	redirects := c.attrs.Redirect && (writes || stale || flags&command.ReadOnly != 0 && !c.cluster.ReadsReplica)
	switch {
	case redirects && s.repl.FailoverState() != replication.NoFailover:
		return errPostponed // the failover target may still be a replica and redirect back here
	case redirects:
		return s.errRedirect()
	case stale && s.demotion.holding:
		return errPostponed
	case stale:
		return errStaleWriter
	}
	return nil
}

const redirectPrefix = "REDIRECT "

// errRedirect returns a -REDIRECT to the master. As in Valkey, IPv6 addresses have no brackets.
func (s *Server) errRedirect() error {
	host, port := s.repl.Master()
	return resp.NewError(redirectPrefix + host + ":" + strconv.Itoa(port))
}

func isRedirect(err error) bool { return strings.HasPrefix(err.Error(), redirectPrefix) }

// dropStaleWriter disconnects the session after the replies to its earlier commands.
func (c *session) dropStaleWriter() {
	c.closeAfter(disconnect.Demoted)
	c.queueOutput()
}

// updateDemotion updates the demotion state after a role change.
func (s *Server) updateDemotion(master bool) {
	d := &s.demotion
	d.holding = !master && s.paused.Any() && !s.paused.Has(pauses.Gate)
	failover := !master && s.repl.FailoverState() != replication.NoFailover
	s.sessions.Each(func(c *session) {
		paused := c.isBlocked() && c.blocked.kind == blockedPaused
		c.staleWriter = d.holding && paused || failover && c.written.At != 0 && c.id != d.requester && !c.sentinel
	})
	if master {
		s.endGrace()
	}
}

// FailoverEnded releases the clients that FAILOVER has held, whether it succeeded or not.
func (h replicatorHost) FailoverEnded() {
	s := h.s
	d := &s.demotion
	s.paused.Clear(pauses.Failover)
	if s.isReplica() {
		s.failWaits()
		if d.grace = d.bySentinel; d.grace {
			s.paused.WritesUntil(pauses.Failover, s.loop.TurnWall+sentinelGraceMs)
		}
	}
	d.requester, d.bySentinel = 0, false
	s.paused.Retry()
}

// endGrace ends the post-failover grace period, if it is active.
func (s *Server) endGrace() {
	if s.demotion.grace {
		s.demotion.grace = false
		s.paused.Clear(pauses.Failover)
		// Resume clients from a timer, so that the sentinel's transaction completes first.
		s.loop.After(0, s.paused.Retry)
	}
}
