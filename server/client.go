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
			sessionOf(ctx).said.Capa(ctx.Out, ctx.Args)
			return nil
		}},
		{Name: "CLIENT LIST", Run: func(ctx *command.Ctx) error {
			return s.clients().List(ctx.Out, sessionOf(ctx), ctx.Args)
		}},
		{Name: "CLIENT KILL", Run: func(ctx *command.Ctx) error {
			if sessionOf(ctx).sentinel { // its last step of a failover
				s.endGrace()
			}
			return s.clients().Kill(ctx.Out, sessionOf(ctx), ctx.Args)
		}},
		{Name: "CLIENT NO-TOUCH", Run: func(ctx *command.Ctx) error {
			return frontend.OnOff(&sessionOf(ctx).ctx.NoTouch, ctx.Out, ctx.Args[2])
		}},
		{Name: "CLIENT PAUSE", Run: s.cmdClientPause},
		{Name: "CLIENT UNPAUSE", Run: s.cmdClientUnpause},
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
			frontend.OfServer.ClientHelp(ctx.Out)
			return nil
		}},
	}
	for _, said := range frontend.SaidCommands() {
		rows = append(rows, command.Row{Name: said.Name, Run: func(ctx *command.Ctx) error {
			return said.Run(&sessionOf(ctx).said, ctx.Out, ctx.Args)
		}})
	}
	return rows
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

// clients are the sessions for CLIENT LIST and CLIENT KILL.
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
		End: func(c *session, own bool) {
			if own {
				c.closeAfter(byKill)
			} else {
				c.close(byKill)
			}
		},
	}
}

// owner is the session's user, nil for our master, who may do everything.
func (c *session) owner() *acl.User {
	if c.class == classMaster {
		return nil
	}
	return c.user
}

// age is how many seconds ago the session began.
func (c *session) age() int64 { return (c.srv.loop.TurnWall - c.created) / 1000 }

// typeName is the session's class as CLIENT LIST TYPE and KILL TYPE name it.
func (c *session) typeName() string {
	switch c.class {
	case classReplica:
		return "replica"
	case classPubSub:
		return "pubsub"
	case classMaster:
		return "master"
	}
	return "normal"
}

// flagLetters are CLIENT LIST's flags, in Redis's order.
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
	add(c.leaves != goesOn, 'c')
	add(c.doomed != goesOn, 'A')
	add(c.conn != nil && c.conn.Unix(), 'U')
	add(c.cluster.ReadsReplica, 'r')
	add(c.said.NoEvict, 'e')
	add(c.ctx.NoTouch, 'T')
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

// describe appends the session's line of CLIENT LIST, without its newline.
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
	if c.lent > 0 {
		qbuf, qfree = c.lent, readSize-c.lent
	}
	behind := 0 // in the history that all replicas share
	if c.replica != nil {
		behind = int(c.replica.Pending())
	}
	first := min(c.pendingBytes(), replies.BufferMax)
	more := c.pendingBytes() - first + behind
	now := c.srv.loop.TurnWall
	b = fmt.Appendf(b, "id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d"+
		" multi=%d watch=%d qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=%d oll=%d omem=%d tot-mem=%d"+
		" events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.addr(), c.localAddr(), fd, c.said.Name, c.age(), (now-c.lastActive)/1000, c.flagLetters(),
		c.ctx.DBIndex, c.subs.Of(frontend.Channels), c.subs.Of(frontend.Patterns), c.subs.Of(frontend.Shards),
		multi, len(c.watches), qbuf, qfree, c.argumentMemory(), c.multi.memory(), c.fit.Size, c.fit.Peak,
		first, (more+replies.BufferMax-1)/replies.BufferMax, more, c.memory()+behind,
		events, cmd, user, c.tracks.Redir(), proto, c.said.LibName, c.said.LibVer)
	if c.said.Redirect {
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

// sessionSize is roughly the memory of a session without its buffers, in bytes.
const sessionSize = 1024

// Roughly the memory of each thing that a session can have many of, without the bytes of keys and
// names.
const (
	queuedSize       = 64
	watchSize        = 192
	subscriptionSize = 128
)

// memory is about what the session holds, in bytes.
func (c *session) memory() int {
	n := sessionSize + cap(c.in) + c.full.room + cap(c.out.Buf) + c.parser.Held() + c.multi.memory()
	if c.blocked != nil {
		n += argumentBytes(c.blocked.args)
	}
	return n + len(c.watches)*watchSize + c.watchedBytes + c.subs.Count()*subscriptionSize + c.subs.Bytes()
}

// argumentMemory is what the arguments of the command take that runs or waits, in bytes.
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
	if target == nil || !target.waits() || target.blocked.timedOut == nil {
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
