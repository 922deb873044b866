package server

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/proxy/resume"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
)

// proxySessions is the server's state for connections from `vedette proxy`. See package resume.
type proxySessions struct {
	table    resume.Table
	attached map[resume.ID]*session
	// terminated holds the sessions that this server closed on purpose, and when. It is not replicated.
	terminated map[resume.ID]time.Duration
	// unrecordedBytes is the part of the sessions' memory that holds replies for future receipts.
	unrecordedBytes int64
	message         []byte        // scratch buffer for replicated replies (receipts)
	sweptAt         time.Duration // when sweepProxySessions last expired receipts
	promotedAt      time.Duration // time of the last promotion; 0 if none
}

const (
	proxySweepInterval = 30 * time.Second
	// maxTerminated limits proxySessions.terminated.
	maxTerminated = 100_000
	// replicaGrace is how long a new master makes proxies wait for min-replicas-to-write to be met.
	replicaGrace = 5 * time.Second
	// resubscribeTime is how long after a promotion proxies may still be restoring subscriptions.
	resubscribeTime = 2 * time.Second
)

var (
	errSessionTerminated = resp.NewError(resume.TerminatedPrefix + " The server has closed this session")
	errStaleGeneration   = resp.NewError(resume.RetryPrefix + " A newer connection has resumed this session")
	errProxyCluster      = resp.NewError("ERR The proxy does not support Redis Cluster. Connect with a cluster client")
)

// PROXY.ATTACH client-address [secret generation first-request table-id]
//
// The command needs authentication, but no ACL permission. With only an address it replies OK.
// Otherwise it opens or resumes a session and replies with the table ID, the run ID, whether every
// acknowledged write survives a failover, the number after the session's last recorded request, and
// the stored replies, which are null if the outcome of the requests in flight is unknown.
func (s *Server) cmdProxyAttach(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	client, err := netip.ParseAddrPort(string(ctx.Args[1]))
	// The client address from the proxy is not verified, so it may mark a session as remote but never
	// as local.
	c.proxiedRemote = c.proxiedRemote || err == nil && !client.Addr().IsLoopback()
	switch {
	case s.cluster != nil:
		return errProxyCluster
	case s.protected() && c.proxiedRemote:
		c.closeAfter(closeNoAuth)
		return frontend.ErrProtected
	case !c.authSatisfied():
		return resp.ErrNoAuth
	case err != nil, len(ctx.Args) != 2 && len(ctx.Args) != 6, c.resumable != nil, c.class != classNormal:
		return resp.ErrSyntax
	case len(ctx.Args) == 2:
		ctx.Out.Status("OK")
		return nil
	}
	generation, ok1 := resp.ParseInt(ctx.Args[3])
	first, ok2 := resp.ParseInt(ctx.Args[4])
	if !ok1 || !ok2 || first < 0 || len(ctx.Args[5]) != len(resume.ID{}) {
		return resp.ErrSyntax
	}
	if err := s.attach(c, resume.SessionID(ctx.Args[2]), generation); err != nil {
		return err
	}
	s.writeResumption(c, resume.ID(ctx.Args[5]), uint64(first))
	return nil
}

// attach makes c the only connection of a proxy session, so that requests still in flight on the
// previous connection are not executed.
func (s *Server) attach(c *session, id resume.ID, generation int64) error {
	p := &s.proxies
	if _, ok := p.terminated[id]; ok {
		return errSessionTerminated
	}
	if reason := s.attachObstacle(); reason != "" {
		return resp.NewError(resume.RetryPrefix + " " + reason)
	}
	if previous := p.attached[id]; previous != nil {
		if generation <= previous.resumable.generation && !failpoint.Enabled(failpoint.GenerationNotChecked) {
			return errStaleGeneration
		}
		if previous == s.scripts.run.client {
			return resp.NewError(resume.RetryPrefix + " the session's script is still running")
		}
		if !failpoint.Enabled(failpoint.OldConnectionNotClosed) {
			previous.close(closePeerHangup)
		}
	}
	if p.attached == nil {
		p.attached, p.terminated = map[resume.ID]*session{}, map[resume.ID]time.Duration{}
	}
	c.resumable = &resumableSession{id: id, generation: generation}
	p.attached[id] = c
	return nil
}

// attachObstacle returns the reason why proxies must hold their requests, or "" if there is none.
func (s *Server) attachObstacle() string {
	if promotedAt := s.proxies.promotedAt; promotedAt != 0 && s.loop.TurnMono-promotedAt < replicaGrace && !s.enoughReplicas() {
		return "the new master is waiting for its replicas (min-replicas-to-write)"
	}
	return s.notPrimaryReason()
}

// writeResumption writes the reply to PROXY.ATTACH. The reply reveals data, so in no-loss mode it waits
// for replica ACKs, like the reply to a read.
func (s *Server) writeResumption(c *session, tableID resume.ID, first uint64) {
	table := &s.proxies.table
	replies, next, known := table.Replies(c.resumable.id, tableID, c.user.Name(), first)
	if table.ID() == (resume.ID{}) {
		s.beginTable()
	}
	tableID = table.ID()
	c.out.Array(5)
	c.out.Bulk(tableID[:])
	c.out.BulkString(s.runID)
	c.out.Int(int64(bit.Of(s.noLoss.isMaster && !s.noLoss.alone)))
	c.out.Int(int64(next))
	if known {
		c.out.Bulk(replies)
	} else {
		c.out.Null()
	}
	if first > 0 || len(replies) > 0 {
		c.Wrote() // WAIT covers the session's writes on earlier connections
	}
	c.accessedKeys = s.noLoss.isMaster && !failpoint.Enabled(failpoint.ResumeNotHeld)
	if c.accessedKeys && c.resumable.generation > 1 {
		// Treat this as a read that replicas must confirm: a deposed master must not tell the proxy
		// that a request was not executed.
		s.noLoss.lastRead = s.repl.Stream().Offset()
	}
}

// beginTable assigns an ID to the proxy session table and announces it to the replicas. The
// announcement does not count as a write, or a stale master would appear to have diverged. The AOF gets
// the ID with the first proxied write.
func (s *Server) beginTable() {
	if message := s.proxies.table.Begin(newTableID()); s.mayTellReplicas() {
		s.tellReplicas(message)
	}
}

// mayTellReplicas is false during a pause or a busy script, when the replication stream must not grow.
func (s *Server) mayTellReplicas() bool {
	return s.paused.kind(s.loop.TurnWall) == frontend.PauseNone && !s.scripts.busy.on
}

// tellReplicas propagates an update of the session table that does not count as a write.
func (s *Server) tellReplicas(message []byte) {
	changes := s.effects.changes
	s.propagate(toReplicas, max(s.streamDB(), 0), pingName, message)
	s.effects.changes = changes
}

func newTableID() (id resume.ID) {
	rand.Read(id[:])
	return id
}

// detach is called when the connection of a resumable session closes.
func (s *Server) detach(c *session, reason closeReason) {
	p, id := &s.proxies, c.resumable.id
	if p.attached[id] != c {
		return
	}
	delete(p.attached, id)
	if reason == closeQuit { // the proxy sends QUIT only when it has all earlier replies
		p.table.End(id)
		return
	}
	// A sentinel disconnects all clients on a role change, which must not end their proxy sessions.
	bySentinel := s.running != nil && s.running.sentinel
	if reason.endsSession() && !bySentinel && len(p.terminated) < maxTerminated {
		p.terminated[id] = s.loop.TurnMono
	}
}

// endsSession reports whether the server meant to disconnect the client itself. A proxy must then pass
// on the disconnect instead of resuming the session.
func (r closeReason) endsSession() bool {
	switch r {
	case closePeerHangup, closeDemoted, closeDeposed, closeUnconfirmed, closeShutdown:
		return false
	}
	return true
}

// updateProxySessions disconnects the proxies after a demotion, so that they resume on the new master.
func (s *Server) updateProxySessions(master bool) {
	if master {
		s.proxies.promotedAt = s.loop.TurnMono
		return
	}
	s.proxies.table.Demote()
	s.eachSession(func(c *session) {
		switch {
		case c.resumable == nil:
		case c == s.running:
			c.closeAfter(closeDemoted)
		default:
			c.close(closeDemoted)
		}
	})
}

// resubscribing reports whether active expiry must wait, so that subscribers behind a proxy miss no
// keyspace notification. Expired keys are still invisible to commands.
func (p *proxySessions) resubscribing(now time.Duration) bool {
	return p.promotedAt != 0 && now-p.promotedAt < resubscribeTime && p.table.ID() != resume.ID{}
}

// receiptMemory returns the bytes that are used only for resuming proxy sessions.
func (p *proxySessions) receiptMemory() int64 { return p.table.Memory() + p.unrecordedBytes }

// sweepProxySessions frees receipts, the stored replies to proxied writes, here and on the replicas. It is
// called by cron.
func (s *Server) sweepProxySessions() {
	p, now := &s.proxies, s.loop.TurnMono
	p.table.SetMaxMemory(s.cfg.MaxMemory)
	if s.mayTellReplicas() && s.notPrimaryReason() == "" {
		if message := p.table.Releases(); message != nil {
			s.tellReplicas(message)
			s.flushEffects()
		}
	}
	if now-p.sweptAt < proxySweepInterval {
		return
	}
	p.sweptAt = now
	maps.DeleteFunc(p.terminated, func(_ resume.ID, at time.Duration) bool { return now-at >= resume.Retention })
	p.table.Expire(now)
	if !s.isReplica() {
		p.table.Purge(now, func(id resume.ID) bool { return p.attached[id] != nil }, newTableID())
	}
}

// appendInfo appends the session counters to INFO replication, once a proxy has been used.
func (p *proxySessions) appendInfo(b []byte) []byte {
	if p.attached == nil && p.table.Len() == 0 {
		return b
	}
	return fmt.Appendf(b, "proxy_connections:%d\r\nproxy_sessions:%d\r\nproxy_sessions_bytes:%d\r\n",
		len(p.attached), p.table.Len(), p.table.Memory())
}
