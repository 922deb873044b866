package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// replicationCommands are those that concern masters and replicas.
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
	s.rememberMaster()
	s.updateMarker()
	s.noteRoleOrder()
	s.actReplication()
	ctx.Out.Status(status)
	return nil
}

// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
func (s *Server) cmdFailover(ctx *command.Ctx) error {
	err := s.repl.Failover(ctx.Args[1:], s.loop.Now())
	if c := sessionOf(ctx); err == nil && s.repl.FailoverState() != replication.NoFailover {
		s.demotion.requester, s.demotion.bySentinel = c.id, c.sentinel
	}
	s.actReplication()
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
		return nil // it is being synchronized: Redis does not answer either
	}
	args, err := s.syncRequest(c, ctx.Args)
	if err != nil {
		return err
	}
	r, err := s.repl.Sync(replication.Caller{
		Owner: c, Addr: c.addr(), Info: string(c.describe(nil)), Pending: c.pendingBytes() > 0,
	}, c.peer, args, s.loop.Now())
	if err != nil {
		s.actReplication()
		return err
	}
	c.replica, c.class = r, classReplica
	if !c.peer.IsVedette() && c.peer.Port > 0 {
		s.meetForeign(c)
	}
	if s.cfg.ReplDisableTCPNoDelay {
		c.conn.SetNoDelay(false)
	}
	s.actReplication()
	return nil
}

// REPLCONF option value [option value ...]
func (s *Server) cmdReplconf(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.class == classMaster && len(ctx.Args) > 1 && resp.Is(ctx.Args[1], "GETACK") {
		if len(ctx.Args) > 2 && resp.Is(ctx.Args[2], "LEASE") {
			s.repl.Promise(s.loop.Started.Add(s.loop.Mono()))
		}
		s.ackDue = true // at the end of the turn, when this command counts too
		return nil
	}
	if len(ctx.Args) > 1 && resp.Is(ctx.Args[1], "noloss") {
		s.repl.Introduced(&c.peer, c.addr(), s.loop.Now())
		return s.cmdMeet(ctx, c)
	}
	if len(ctx.Args) == 3 && resp.Is(ctx.Args[1], "lineage") && s.loading == nil {
		s.repl.Introduced(&c.peer, c.addr(), s.loop.Now())
		ctx.Out.Status(s.repl.Stream().Dataset().String())
		return nil
	}
	if len(ctx.Args) == 3 && resp.Is(ctx.Args[1], "cluster-node") && s.cluster != nil {
		if s.loading != nil { // the gate is not closed yet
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
	s.actReplication()
	s.checkWaiters()
	return nil
}

// waiter is a session that waits for replicas to acknowledge what it has written.
type waiter struct {
	c        *session
	offset   replication.Offset
	replicas int
	aof      bool // WAITAOF: they must have it in their append-only files
	local    int  // WAITAOF: 1 if our own append-only file must have them, too
}

// locally is 1 if our own append-only file has what the waiter waits for.
func (s *Server) locally(w *waiter) int {
	at, complete := s.aof.Synced()
	return bit.Of(complete && at >= w.offset)
}

// served reports whether the waiter has what it waits for.
func (s *Server) served(w *waiter) bool {
	return s.acked(w) >= w.replicas && (w.local == 0 || s.locally(w) >= w.local)
}

// acked is how many replicas have what the waiter waits for.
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

// wait answers at once, or blocks the session until enough replicas have
// acknowledged or the time is up.
func (s *Server) wait(ctx *command.Ctx, w *waiter, timeout time.Duration) error {
	if s.served(w) || !w.c.MayWait() {
		s.answerWait(w)
		return nil
	}
	w.c.blockFor(&blocked{
		kind:     blockedAcks,
		onCancel: func() { s.waiters.Delete(w.c) },
		timedOut: func() { s.answerWait(w) },
	}, timeout)
	s.waiters.Set(w.c, w)
	s.getAcks = true
	return nil
}

// answerWait replies with the numbers reached so far.
func (s *Server) answerWait(w *waiter) {
	if w.aof {
		w.c.out.Array(2)
		w.c.out.Int(int64(s.locally(w)))
	}
	w.c.out.Int(int64(s.acked(w)))
}

// checkWaiters answers those whose writes have been acknowledged often enough.
func (s *Server) checkWaiters() {
	for _, w := range s.waiters.All() {
		if s.served(w) {
			w.c.endWait(w.c.blocked.timedOut)
		}
	}
}

// failLocalWaits ends the waits for our own append-only file, which is switched off.
func (s *Server) failLocalWaits() {
	for _, w := range s.waiters.All() {
		if w.local > 0 {
			w.c.failWait(errNoLocalFile)
		}
	}
}
