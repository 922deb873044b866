package server

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/replies"
)

// clientCommands: https://redis.io/docs/latest/commands/?group=connection (CLIENT …)
func (s *Server) clientCommands() []command.Row {
	rows := []command.Row{
		{Name: "CLIENT ID", Run: func(ctx *command.Ctx) error {
			ctx.Out.Int(int64(sessionOf(ctx).id))
			return nil
		}},
		{Name: "CLIENT INFO", Run: func(ctx *command.Ctx) error {
			ctx.Out.Verbatim("txt", string(sessionOf(ctx).describe(nil))+"\n")
			return nil
		}},
		{Name: "CLIENT CAPA", Run: func(ctx *command.Ctx) error {
			sessionOf(ctx).attrs.Capa(ctx.Out, ctx.Args)
			return nil
		}},
		{Name: "CLIENT LIST", Run: s.cmdClientList},
		{Name: "CLIENT KILL", Run: s.cmdClientKill},
		{Name: "CLIENT NO-TOUCH", Run: func(ctx *command.Ctx) error {
			return frontend.OnOff(&sessionOf(ctx).ctx.NoTouch, ctx.Out, ctx.Args[2])
		}},
		{Name: "CLIENT PAUSE", Run: func(ctx *command.Ctx) error { return s.paused.ClientPause(ctx, sessionOf(ctx).sentinel) }},
		{Name: "CLIENT UNPAUSE", Run: s.paused.ClientUnpause},
		{Name: "CLIENT UNBLOCK", Run: s.cmdClientUnblock},
		{Name: "CLIENT TRACKING", Run: s.cmdClientTracking},
		{Name: "CLIENT CACHING", Run: func(ctx *command.Ctx) error {
			if err := sessionOf(ctx).tracks.SetCaching(ctx.Args[2]); err != nil {
				return err
			}
			ctx.Out.Status("OK")
			return nil
		}},
		{Name: "CLIENT IMPORT-SOURCE", Run: cmdImportSource},
		{Name: "CLIENT GETREDIR", Run: func(ctx *command.Ctx) error {
			ctx.Out.Int(sessionOf(ctx).tracks.Redir())
			return nil
		}},
		{Name: "CLIENT TRACKINGINFO", Run: func(ctx *command.Ctx) error {
			sessionOf(ctx).tracks.WriteInfo(ctx.Out)
			return nil
		}},
		{Name: "CLIENT HELP", Run: func(ctx *command.Ctx) error {
			frontend.RoleServer.ClientHelp(ctx.Out)
			return nil
		}},
	}
	for _, sub := range frontend.ClientAttrCommands() {
		rows = append(rows, command.Row{Name: sub.Name, Run: func(ctx *command.Ctx) error {
			c := sessionOf(ctx)
			err := sub.Run(&c.attrs, ctx.Out, ctx.Args)
			if frontend.IsSentinelName(c.attrs.Name) {
				c.claimControl()
			}
			return err
		}})
	}
	return rows
}

// CLIENT LIST [filter ...]
//
// A user who lacks the permission gets here only with client-list-without-permission own.
func (s *Server) cmdClientList(ctx *command.Ctx) error {
	c, clients := sessionOf(ctx), s.clients()
	if c.limited() && c.aclDenial(ctx.Cmd, ctx.Args, ctx.DBIndex).Reason != acl.Allowed {
		// A session that has yet to authenticate has the default user, but may be anyone's.
		clients.Visible = func(o *session) bool { return o.owner() == c.user && o.authSatisfied() }
	}
	return clients.List(ctx.Out, c, ctx.Args)
}

// CLIENT KILL addr | filter ...
func (s *Server) cmdClientKill(ctx *command.Ctx) error {
	c, clients := sessionOf(ctx), s.clients()
	if c.sentinel {
		s.endGrace() // this is a sentinel's last failover step, so writes need not stay paused any longer
	}
	// The sentinels' TLS handshakes would delay those of the replicas and clients. They need not
	// reconnect: the Raft log tells them about the promotion, and the term fences their late commands.
	sparesSentinels, namesTunnels := c.sentinel && s.noLoss.IsMaster(), mayKillTunnels(ctx.Args)
	clients.Each = func(visit func(*session)) {
		s.eachSession(func(o *session) {
			switch {
			case sparesSentinels && frontend.IsSentinelName(o.attrs.Name):
			case o.isTunnel() && (!namesTunnels || o.carries(c)):
			default:
				visit(o)
			}
		})
	}
	end := clients.End
	clients.End = func(victim *session, self bool) {
		c.noteKill(victim)
		end(victim, self)
	}
	return clients.Kill(ctx.Out, c, ctx.Args)
}

// CLIENT IMPORT-SOURCE ON | OFF
//
// ON needs import-mode, which cannot be enabled.
func cmdImportSource(ctx *command.Ctx) error {
	switch {
	case resp.Is(ctx.Args[2], "ON"):
		return resp.Errorf("ERR Server is not in import mode")
	case !resp.Is(ctx.Args[2], "OFF"):
		return resp.ErrSyntax
	}
	ctx.Out.Status("OK")
	return nil
}

// clients exposes the sessions to CLIENT LIST and CLIENT KILL.
func (s *Server) clients() *frontend.Clients[*session] {
	return &frontend.Clients[*session]{
		Each: s.eachSession,
		Get: func(id int64) (*session, bool) {
			c := s.sessions.Get(uint64(id))
			return c, c != nil
		},
		Users: s.users,
		ID:    func(c *session) int64 { return int64(c.id) },
		Type:  (*session).typeName, Addr: (*session).addr, LocalAddr: (*session).localAddr,
		User: (*session).owner, Age: (*session).age,
		Line: func(b []byte, c *session) []byte { return c.describe(b) },
		End: func(c *session, self bool) {
			if self {
				c.closeAfter(closeKilled)
			} else {
				c.close(closeKilled)
			}
		},
	}
}

// owner returns the session's ACL user, or nil for the master link, which bypasses ACLs.
func (c *session) owner() *acl.User {
	if c.class == classMaster {
		return nil
	}
	return c.user
}

// age returns the age of the session in seconds.
func (c *session) age() int64 { return (c.srv.loop.TurnWall - c.created) / 1000 }

// typeName returns the client type as named by CLIENT LIST TYPE and CLIENT KILL TYPE.
func (c *session) typeName() string {
	switch c.class {
	case classReplica:
		return "replica"
	case classPubSub:
		return "pubsub"
	case classMaster:
		return "master"
	}
	if c.isTunnel() {
		return "tunnel"
	}
	return "normal"
}

// flagLetters returns the flags field of CLIENT LIST, in the same order as Redis.
func (c *session) flagLetters() string {
	var b []byte
	add := func(on bool, letter byte) {
		if on {
			b = append(b, letter)
		}
	}
	add(c.monitor, 'O')
	add(c.class == classReplica && !c.monitor, 'S')
	add(c.class == classMaster, 'M')
	add(c.subs.Count() > 0, 'P')
	add(c.multi != nil, 'x')
	add(c.isBlocked(), 'b')
	add(c.tracks.On, 't')
	add(c.tracks.Broken, 'R')
	add(c.tracks.BCast, 'B')
	add(c.watchDirty, 'd')
	add(c.closeAfterReply != notClosing, 'c')
	add(c.closeASAP != notClosing, 'A')
	add(c.conn != nil && c.conn.Unix(), 'U')
	add(c.cluster.ReadsReplica, 'r')
	add(c.attrs.NoEvict, 'e')
	add(c.ctx.NoTouch, 'T')
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

// describe appends the session's CLIENT LIST line, without a newline.
func (c *session) describe(b []byte) []byte {
	events := "r"
	if c.wantWrite {
		events = "rw"
	}
	multi := -1
	if c.multi != nil {
		multi = len(c.multi.cmds)
	}
	cmd, user, proto, fd := "NULL", c.user.Name(), 2, -1
	if c.class == classMaster {
		user = "(superuser)"
	}
	if c.lastCmd != nil {
		cmd = c.lastCmd.Full
	}
	if c.out.RESP3 {
		proto = 3
	}
	if c.conn != nil {
		fd = c.conn.FD()
	}
	qbuf, qfree := len(c.in), cap(c.in)-len(c.in)
	if c.sharedBytes > 0 {
		qbuf, qfree = c.sharedBytes, readSize-c.sharedBytes
	}
	replPending := 0 // unsent bytes in the shared replication backlog
	if c.replica != nil {
		replPending = int(c.replica.Memory())
	}
	first := min(c.pendingBytes(), replies.BufferMax)
	overflow := c.pendingBytes() - first + replPending
	now := c.srv.loop.TurnWall
	b = fmt.Appendf(b, "id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d"+
		" multi=%d watch=%d qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=%d oll=%d omem=%d tot-mem=%d"+
		" events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.addr(), c.localAddr(), fd, c.attrs.Name, c.age(), (now-c.lastActive)/1000, c.flagLetters(),
		c.ctx.DBIndex, c.subs.Of(frontend.Channels), c.subs.Of(frontend.Patterns), c.subs.Of(frontend.Shards),
		multi, len(c.watches), qbuf, qfree, c.argumentMemory(), c.multi.memory(), c.fit.Size, c.fit.Peak,
		first, (overflow+replies.BufferMax-1)/replies.BufferMax, overflow, c.memory()+replPending,
		events, cmd, user, c.tracks.Redir(), proto, c.attrs.LibName, c.attrs.LibVer)
	if c.attrs.Redirect {
		b = append(b, " capa=r"...)
	}
	return b
}

func (c *session) localAddr() string {
	if c.conn == nil {
		return ""
	}
	if c.conn.Unix() {
		return c.srv.cfg.UnixSocket + ":0"
	}
	return c.conn.LocalAddr()
}

// sessionSize is the approximate size of a session in bytes, excluding buffers.
const sessionSize = 1024

// Approximate overhead in bytes per queued command, watched key and subscription, excluding keys and
// names.
const (
	queuedSize       = 64
	watchSize        = 192
	subscriptionSize = 128
)

// memory estimates the session's memory usage in bytes.
func (c *session) memory() int {
	n := sessionSize + cap(c.in) + c.full.capacity + cap(c.out.Buf) + c.parser.Held() + c.multi.memory() + c.resumable.Memory()
	if c.blocked != nil {
		n += argumentBytes(c.blocked.args)
	}
	return n + len(c.watches)*watchSize + c.watchedBytes + c.subs.Count()*subscriptionSize + c.subs.Bytes()
}

// argumentMemory returns the size in bytes of the running or blocked command's arguments.
func (c *session) argumentMemory() int {
	switch {
	case c.blocked != nil:
		return argumentBytes(c.blocked.args)
	case c.srv.running == c:
		return argumentBytes(c.ctx.Args)
	}
	return 0
}

func argumentBytes(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a)
	}
	return n
}

// CLIENT UNBLOCK client-id [TIMEOUT | ERROR]
func (s *Server) cmdClientUnblock(ctx *command.Ctx) error {
	id, withError, err := frontend.ParseUnblock(ctx.Args)
	if err != nil {
		return err
	}
	target := s.sessions.Get(uint64(id))
	if target == nil || !target.awaitsReply() || target.blocked.timedOut == nil {
		ctx.Out.Int(0)
		return nil
	}
	if withError {
		target.failWait(errUnblocked)
	} else {
		target.endWait(target.blocked.timedOut)
	}
	ctx.Out.Int(1)
	return nil
}
