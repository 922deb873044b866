package server

import (
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// connectionCommands: https://redis.io/docs/latest/commands/?group=connection
func (s *Server) connectionCommands() []command.Row {
	return []command.Row{
		{Name: "PING", Run: cmdPing},
		{Name: "ECHO", Run: cmdEcho},
		{Name: "AUTH", Run: cmdAuth},
		{Name: "HELLO", Run: cmdHello},
		{Name: "SELECT", Run: cmdSelect},
		{Name: "QUIT", Run: cmdQuit},
		{Name: "RESET", Run: cmdReset},
		{Name: "PROXY.ATTACH", Run: s.cmdProxyAttach},
		{Name: "PROXY.TUNNEL", Run: s.cmdProxyTunnel},
	}
}

// PING [message]
func cmdPing(ctx *command.Ctx) error {
	if len(ctx.Args) > 2 {
		return resp.BadArity("ping")
	}
	if sessionOf(ctx).subscribedOnly() {
		ctx.Out.Array(2)
		ctx.Out.BulkString("pong")
		if len(ctx.Args) == 2 {
			ctx.Out.Bulk(ctx.Args[1])
		} else {
			ctx.Out.BulkString("")
		}
		return nil
	}
	if len(ctx.Args) == 2 {
		if c := sessionOf(ctx); c.class == classMaster || c.srv.replaying {
			c.srv.handleStreamMessage(ctx.Args[1])
		} else if c.isProbe(ctx.Args[1]) {
			ctx.Out.BulkString(c.srv.runProbe(c))
			return nil
		} else if members := resolver.ParseAnnouncement(ctx.Args[1]); members != nil && c.user != nil && (c.user.MayRun("slaveof") || c.user.MayRun("replicaof")) {
			c.srv.transport.Prefetch(members)
		}
		ctx.Out.Bulk(ctx.Args[1])
		return nil
	}
	ctx.Out.Status("PONG")
	return nil
}

// ECHO message
func cmdEcho(ctx *command.Ctx) error {
	ctx.Out.Bulk(ctx.Args[1])
	return nil
}

// AUTH [username] password
func cmdAuth(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	user, pass, err := frontend.ParseAuth(ctx.Args, c.srv.users.Default().NeedsPassword())
	if err != nil {
		return err
	}
	if err := c.authenticate(ctx.Args[0], user, pass); err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// HELLO [protover [AUTH username password] [SETNAME clientname]]
func cmdHello(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	h, err := frontend.ParseHello(ctx.Args)
	if err != nil {
		return err
	}
	if h.User != nil {
		if err := c.authenticate(ctx.Args[0], h.User, h.Pass); err != nil {
			return err
		}
	}
	if !c.authSatisfied() {
		return resp.ErrHelloNoAuth
	}
	if h.Name != nil {
		c.attrs.Name = string(h.Name)
	}
	if h.Proto != 0 {
		ctx.Out.RESP3 = h.Proto == 3
	}
	c.writeHello()
	return nil
}

func (c *session) writeHello() {
	o, s := &c.out, c.srv
	zone := ""
	if s.cfg.ReplyVersion.Has(replyversion.Valkey) {
		zone = s.cfg.AvailabilityZone
	}
	o.Map(7 + min(len(zone), 1))
	o.BulkString("server")
	o.BulkString("redis")
	o.BulkString("version")
	o.BulkString(Version)
	o.BulkString("proto")
	if o.RESP3 {
		o.Int(3)
	} else {
		o.Int(2)
	}
	o.BulkString("id")
	o.Int(int64(c.id))
	o.BulkString("mode")
	o.BulkString(s.process.Mode())
	o.BulkString("role")
	if !s.isReplica() {
		o.BulkString("master")
	} else {
		o.BulkString("replica")
	}
	o.BulkString("modules")
	s.code.WriteModules(o)
	if zone != "" {
		o.BulkString("availability_zone")
		o.BulkString(zone)
	}
}

// SELECT index
func cmdSelect(ctx *command.Ctx) error {
	if err := sessionOf(ctx).srv.checkClusterDB(ctx.Args[1]); err != nil {
		return err
	}
	db, err := ctx.Database(ctx.Args[1])
	if err != nil {
		return err
	}
	sessionOf(ctx).selectDB(db)
	ctx.Out.Status("OK")
	return nil
}

func (c *session) selectDB(i int) {
	c.ctx.DBIndex = i
	c.ctx.DB = c.srv.space.DB(i)
}

// QUIT
func cmdQuit(ctx *command.Ctx) error {
	sessionOf(ctx).closeAfter(disconnect.Quit)
	ctx.Out.Status("OK")
	return nil
}

// RESET
func cmdReset(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	s := c.srv
	if c.class == classMaster || c.class == classReplica {
		return resp.Errorf("ERR can only reset normal connections")
	}
	s.discard(c)
	s.pubsub.UnsubscribeAll(c)
	s.tracker.SetMode(c, tracking.Mode{})
	s.removeMonitor(c)
	s.restores.DiscardUpload(uploader{c}, "the client sent RESET")
	c.selectDB(0)
	c.attrs.Reset()
	c.ctx.NoTouch = false
	c.cluster.Asking, c.cluster.ReadsReplica = false, false
	c.fanout = fanoutState{}
	ctx.Out.RESP3 = false
	c.resetAuth()
	s.trackUnauthenticated(c)
	ctx.Out.Status("RESET")
	return nil
}

// dropHTTP closes a session that sent an HTTP request. See [resp.IsHTTP].
func (s *Server) dropHTTP(c *session) {
	if now := s.loop.Mono(); s.httpWarnedAt == 0 || now-s.httpWarnedAt >= resp.HTTPWarningPeriod {
		s.httpWarnedAt = now
		s.log.Warn().Msgf(resp.HTTPWarning, c.Addr())
	}
	c.close(disconnect.HTTP)
}
