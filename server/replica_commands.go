package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/compat"
)

func (s *Server) replicationCommands() []command.Row {
	slots := &compat.SlotCommands{Delete: s.deleteKeys, Replicated: func(ctx *command.Ctx) bool { return sessionOf(ctx).class == classMaster }}
	return append(slots.Rows(), []command.Row{
		{Name: "REPLICAOF", Run: s.orQuarantine(s.notInCluster("ERR REPLICAOF not allowed in cluster mode.", s.cmdReplicaof))},
		{Name: "SLAVEOF", Run: s.orQuarantine(s.notInCluster("ERR REPLICAOF not allowed in cluster mode.", s.cmdReplicaof))},
		{Name: "FAILOVER", Run: s.notInCluster("ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.", s.cmdFailover)},
		{Name: "ROLE", Run: s.replicator.Role},
		{Name: "PSYNC", Run: s.cmdSync},
		{Name: "SYNC", Run: s.cmdSync},
		{Name: "REPLCONF", Run: s.cmdReplconf},
		{Name: "NOLOSS", Run: s.cmdNoLoss},
	}...)
}

// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
func (s *Server) cmdFailover(ctx *command.Ctx) error {
	err := s.repl.Failover(ctx.Args[1:], s.loop.Now())
	if c := sessionOf(ctx); err == nil && s.repl.FailoverState() != replication.NoFailover {
		s.demotion.requester, s.demotion.bySentinel = c.id, c.sentinel
	}
	s.replicator.Apply()
	if err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// PSYNC replicationid offset [FAILOVER] | SYNC
func (s *Server) cmdSync(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.class == classReplica {
		return nil // already a replica; Redis does not reply either
	}
	args, err := s.compat.SyncRequest(&c.peer, c.listeningAddr(), ctx.Args)
	if err != nil {
		return err
	}
	r, err := s.repl.Sync(replication.Caller{
		Owner: c, Addr: c.Addr(), Info: c.srv.sessions.Describe(c), Pending: c.pendingBytes() > 0,
	}, c.peer, args, s.loop.Now())
	if err != nil {
		s.replicator.Apply()
		return err
	}
	c.replica, c.class = r, classReplica
	c.becomeControl()
	if !c.peer.IsVedette() && !c.peer.Observer && !c.peer.RDBOnly {
		c.foreign = s.compat.Register(c.listeningAddr(), r.State() != replication.Online)
	}
	if s.cfg.ReplDisableTCPNoDelay {
		c.conn.SetNoDelay(false)
	}
	s.replicator.Apply()
	return nil
}

// listeningAddr returns the address at which to probe a replica.
func (c *session) listeningAddr() string {
	own := c.peer
	// Ignore REPLCONF ip-address, which would let a client make this server connect to any host.
	own.IP = ""
	return own.Addr(c.Addr())
}

// REPLCONF option value [option value ...]
func (s *Server) cmdReplconf(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	c.becomeControl() // already during a replica's handshake
	if c.class == classMaster && len(ctx.Args) > 1 && resp.Is(ctx.Args[1], "GETACK") {
		if len(ctx.Args) > 2 {
			s.repl.AckRequested(ctx.Args[2], s.loop.Started.Add(s.loop.Mono()))
		}
		if len(ctx.Args) > 2 && string(ctx.Args[2]) == "*" { // reads may wait for it
			s.aof.NoteRead()
		}
		s.link.ScheduleAck() // deferred so that the ACK offset includes this command
		return nil
	}
	if handled, err := s.replicator.Handshake(ctx, &c.peer, c.Addr, s.loads.Active()); handled {
		return err
	}
	ok, err := s.repl.Replconf(c.replica, &c.peer, ctx.Args[1:], s.loop.Now())
	if err != nil {
		return err
	}
	if ok {
		ctx.Out.Status("OK")
	}
	s.replicator.Apply()
	s.acks.Serve()
	return nil
}

// REPLICAOF host port | NO ONE | GUARD replid|HOLD|OFF
func (s *Server) cmdReplicaof(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	err := s.replicator.ReplicaOf(ctx, c.class == classReplica, c.srv.sessions.Describe(c))
	if err == nil {
		s.shutdown.MasterChanged()
	}
	return err
}
