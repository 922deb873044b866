package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

func (s *Server) replicationCommands() []command.Row {
	return append(s.slotCommands(), []command.Row{
		{Name: "REPLICAOF", Run: s.notInCluster("ERR REPLICAOF not allowed in cluster mode.", s.cmdReplicaof)},
		{Name: "SLAVEOF", Run: s.notInCluster("ERR REPLICAOF not allowed in cluster mode.", s.cmdReplicaof)},
		{Name: "FAILOVER", Run: s.notInCluster("ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.", s.cmdFailover)},
		{Name: "ROLE", Run: s.cmdRole},
		{Name: "PSYNC", Run: s.cmdSync},
		{Name: "SYNC", Run: s.cmdSync},
		{Name: "REPLCONF", Run: s.cmdReplconf},
		{Name: "NOLOSS", Run: s.cmdNoLoss},
		{Name: "WAIT", Run: s.cmdWait},
		{Name: "WAITAOF", Run: s.cmdWaitAOF},
	}...)
}

// REPLICAOF host port | NO ONE | GUARD replid|HOLD|OFF
func (s *Server) cmdReplicaof(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if s.repl.Loads() {
		return resp.ErrLoading
	}
	status, err := s.repl.Replicaof(ctx.Args[1:], c.class == classReplica,
		string(c.describe(nil)), s.loop.Now())
	if err != nil {
		return err
	}
	s.updateReplicaOfConfig()
	s.updateMarker()
	s.finishHandover()
	s.applyReplActions()
	ctx.Out.Status(status)
	return nil
}

// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
func (s *Server) cmdFailover(ctx *command.Ctx) error {
	err := s.repl.Failover(ctx.Args[1:], s.loop.Now())
	if c := sessionOf(ctx); err == nil && s.repl.FailoverState() != replication.NoFailover {
		s.demotion.requester, s.demotion.bySentinel = c.id, c.sentinel
	}
	s.applyReplActions()
	if err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// ROLE
func (s *Server) cmdRole(ctx *command.Ctx) error {
	s.repl.WriteRole(ctx.Out)
	return nil
}

// PSYNC replicationid offset [FAILOVER] | SYNC
func (s *Server) cmdSync(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.class == classReplica {
		return nil // already a replica; Redis does not reply either
	}
	args, err := s.syncRequest(c, ctx.Args)
	if err != nil {
		return err
	}
	r, err := s.repl.Sync(replication.Caller{
		Owner: c, Addr: c.addr(), Info: string(c.describe(nil)), Pending: c.pendingBytes() > 0,
	}, c.peer, args, s.loop.Now())
	if err != nil {
		s.applyReplActions()
		return err
	}
	c.replica, c.class = r, classReplica
	if !c.peer.IsVedette() && !c.peer.Observer && !c.peer.RDBOnly {
		s.registerForeign(c)
	}
	if s.cfg.ReplDisableTCPNoDelay {
		c.conn.SetNoDelay(false)
	}
	s.applyReplActions()
	return nil
}

// REPLCONF option value [option value ...]
func (s *Server) cmdReplconf(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.class == classMaster && len(ctx.Args) > 1 && resp.Is(ctx.Args[1], "GETACK") {
		if len(ctx.Args) > 2 {
			s.repl.AckRequested(ctx.Args[2], s.loop.Started.Add(s.loop.Mono()))
		}
		s.ackDue = true // deferred so that the ACK offset includes this command
		return nil
	}
	if len(ctx.Args) > 1 && resp.Is(ctx.Args[1], "noloss") {
		s.repl.Introduced(&c.peer, c.addr(), s.loop.Now())
		return s.cmdNoLossHandshake(ctx, c)
	}
	if len(ctx.Args) == 3 && resp.Is(ctx.Args[1], "lineage") && s.loading == nil {
		s.repl.Introduced(&c.peer, c.addr(), s.loop.Now())
		ctx.Out.Status(s.repl.Stream().Dataset().String())
		return nil
	}
	if len(ctx.Args) == 3 && resp.Is(ctx.Args[1], "cluster-node") && s.cluster != nil {
		// The reply would be misleading: only after loading does a restarted master mark its role as
		// unconfirmed (the startup gate).
		if s.loading != nil {
			return resp.ErrLoading
		}
		ctx.Out.Status(s.repl.DescribeNode(s.cluster.Myself().ID, s.space.DB(0).Len()))
		return nil
	}
	ok, err := s.repl.Replconf(c.replica, &c.peer, ctx.Args[1:], s.loop.Now())
	if err != nil {
		return err
	}
	if ok {
		ctx.Out.Status("OK")
	}
	s.applyReplActions()
	s.checkWaiters()
	return nil
}

// waiter is a session blocked in WAIT or WAITAOF.
type waiter struct {
	c        *session
	offset   replication.Offset
	replicas int
	aof      bool // WAITAOF: replicas must have fsynced the offset
	local    int  // WAITAOF: 1 if the local AOF must be fsynced too
}

// localAcks returns 1 if the local AOF is fsynced up to w.offset, and 0 otherwise.
func (s *Server) localAcks(w *waiter) int {
	at, complete := s.aof.Synced()
	return bit.Of(complete && at >= w.offset)
}

// waitSatisfied reports whether w has enough acknowledgments.
func (s *Server) waitSatisfied(w *waiter) bool {
	return s.acked(w) >= w.replicas && (w.local == 0 || s.localAcks(w) >= w.local)
}

// acked returns the number of replicas that have acknowledged w.offset.
func (s *Server) acked(w *waiter) int {
	n := 0
	for _, r := range s.repl.Replicas() {
		n += bit.Of(r.Acked(w.offset, w.aof) && countsForWait(r))
	}
	return n
}

var errWaitOnReplica = resp.Errorf("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.")

// WAIT numreplicas timeout
func (s *Server) cmdWait(ctx *command.Ctx) error {
	if s.isReplica() {
		return errWaitOnReplica
	}
	n, ok := resp.ParseInt(ctx.Args[1])
	if !ok {
		return resp.ErrNotInteger
	}
	timeout, err := ctx.TimeoutMillis(ctx.Args[2])
	if err != nil {
		return err
	}
	w := &waiter{c: sessionOf(ctx), offset: sessionOf(ctx).written.At, replicas: int(n)}
	return s.wait(ctx, w, timeout)
}

var errNoLocalFile = resp.Errorf("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")

// WAITAOF numlocal numreplicas timeout
func (s *Server) cmdWaitAOF(ctx *command.Ctx) error {
	local, ok := resp.ParseInt(ctx.Args[1])
	if !ok {
		return resp.ErrNotInteger
	}
	if local < 0 || local > 1 {
		return resp.Errorf("ERR value is out of range, value must between 0 and 1")
	}
	n, ok := resp.ParseInt(ctx.Args[2])
	if !ok || n < 0 {
		return resp.Errorf("ERR value is out of range, must be positive")
	}
	timeout, err := ctx.TimeoutMillis(ctx.Args[3])
	if err != nil {
		return err
	}
	if s.isReplica() {
		return resp.Errorf("ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
	}
	if local > 0 && !s.cfg.AppendOnly {
		return errNoLocalFile
	}
	w := &waiter{c: sessionOf(ctx), offset: sessionOf(ctx).written.At, replicas: int(n), aof: true, local: int(local)}
	return s.wait(ctx, w, timeout)
}

// wait replies immediately if possible. Otherwise it blocks the session until w is satisfied or the
// timeout expires.
func (s *Server) wait(ctx *command.Ctx, w *waiter, timeout time.Duration) error {
	if s.waitSatisfied(w) || !w.c.MayWait() {
		s.writeWaitReply(w)
		return nil
	}
	w.c.blockFor(&blocked{
		kind:     blockedAcks,
		onCancel: func() { s.waiters.Delete(w.c) },
		timedOut: func() { s.writeWaitReply(w) },
	}, timeout)
	s.waiters.Set(w.c, w)
	s.getAcks = true
	return nil
}

// writeWaitReply replies with the current acknowledgment counts.
func (s *Server) writeWaitReply(w *waiter) {
	if w.aof {
		w.c.out.Array(2)
		w.c.out.Int(int64(s.localAcks(w)))
	}
	w.c.out.Int(int64(s.acked(w)))
}

// checkWaiters unblocks the WAIT and WAITAOF clients that have enough acknowledgments.
func (s *Server) checkWaiters() {
	for _, w := range s.waiters.All() {
		if s.waitSatisfied(w) {
			w.c.endWait(w.c.blocked.timedOut)
		}
	}
}

// failLocalWaits fails the WAITAOF calls that need the local AOF, after it is disabled.
func (s *Server) failLocalWaits() {
	for _, w := range s.waiters.All() {
		if w.local > 0 {
			w.c.failWait(errNoLocalFile)
		}
	}
}
