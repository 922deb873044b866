package server

import (
	"errors"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// demotion sends clients to the new master after a planned failover, outside cluster mode.
//
// Invariant: a writer of the former master never gets -READONLY. Its write is held while the pause
// of the failover lasts. Then it gets -REDIRECT if it has sent CLIENT CAPA redirect, and is
// disconnected otherwise, so that it looks up the master again.
type demotion struct {
	holding bool // we became a replica during a pause that has not ended yet

	requester  uint64 // the session that sent FAILOVER
	bySentinel bool
	grace      bool // FAILOVER has ended, and its pause continues until the sentinels publish the new master
}

// sentinelGraceMs bounds that grace period. Without it, disconnected writers would get our address
// from the sentinels again.
const sentinelGraceMs = 2000

// Results of refusalOfFormerMaster that are not replies.
var (
	errHoldWrite   = errors.New("held until the failover ends")
	errStaleWriter = errors.New("writer of a former master")
)

// refusalOfFormerMaster is why a command must wait, or go to our master.
func (s *Server) refusalOfFormerMaster(c *session, cmd *command.Command) error {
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
	redirects := c.said.Redirect && (writes || stale || flags&command.ReadOnly != 0 && !c.cluster.ReadsReplica)
	switch {
	case redirects && s.repl.FailoverState() != replication.NoFailover:
		return errHoldWrite // the target could still redirect to us
	case redirects:
		return s.errRedirect()
	case stale && s.demotion.holding:
		return errHoldWrite
	case stale:
		return errStaleWriter
	}
	return nil
}

const redirectPrefix = "REDIRECT "

// errRedirect names our master. As in Valkey, an IPv6 address has no brackets.
func (s *Server) errRedirect() error {
	host, port := s.repl.Master()
	return resp.NewError(redirectPrefix + host + ":" + strconv.Itoa(port))
}

func isRedirect(err error) bool { return strings.HasPrefix(err.Error(), redirectPrefix) }

// dropStaleWriter disconnects the session after the replies to its earlier commands.
func (c *session) dropStaleWriter() {
	c.closeAfter(byDemotion)
	c.queueOutput()
}

// noteRole updates the demotion when this server becomes a master or a replica.
func (s *Server) noteRole(master bool) {
	d := &s.demotion
	d.holding = !master && s.paused.kind(s.loop.TurnWall) != frontend.PauseNone && s.paused.gate.Kind == frontend.PauseNone
	failover := !master && s.repl.FailoverState() != replication.NoFailover
	s.eachSession(func(c *session) {
		paused := c.isBlocked() && c.blocked.kind == blockedPaused
		c.staleWriter = d.holding && paused || failover && c.written.At != 0 && c.id != d.requester && !c.sentinel
	})
	if master {
		s.endGrace()
	}
}

// failoverEnded releases the clients that FAILOVER has held, whether it succeeded or not.
func (s *Server) failoverEnded() {
	d := &s.demotion
	s.paused.failover = frontend.Pause{}
	if s.isReplica() {
		s.failWaits()
		if d.grace = d.bySentinel; d.grace {
			s.setPause(&s.paused.failover, frontend.Pause{Kind: frontend.PauseWrite, Until: s.loop.TurnWall + sentinelGraceMs})
		}
	}
	d.requester, d.bySentinel = 0, false
	s.endPauses()
}

// endGrace ends the wait for the sentinels, if there is one.
func (s *Server) endGrace() {
	if s.demotion.grace {
		s.demotion.grace = false
		s.paused.failover = frontend.Pause{}
		s.loop.After(0, s.endPauses) // not in the middle of the sentinel's transaction
	}
}
