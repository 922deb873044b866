package sentinel

import (
	"context"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// connectionCommands: https://redis.io/docs/latest/commands/?group=connection
func connectionCommands() []commandEntry {
	return []commandEntry{
		{Name: "AUTH", Run: cmdAuth},
		{Name: "HELLO", Run: cmdHello},
		{Name: "PING", Run: cmdPing},
		{Name: "QUIT", Run: cmdQuit},
		{Name: "RESET", Run: cmdReset},
	}
}

// PING [message]
func cmdPing(_ context.Context, c *session, args [][]byte) error {
	if len(args) > 2 {
		return resp.BadArity("ping")
	}
	if !c.w.RESP3 && c.subs.Count() > 0 {
		c.w.Array(2)
		c.w.BulkString("pong")
		if len(args) == 2 {
			c.w.Bulk(args[1])
		} else {
			c.w.BulkString("")
		}
		return nil
	}
	if len(args) == 2 {
		c.w.Bulk(args[1])
		return nil
	}
	c.w.Status("PONG")
	return nil
}

func cmdQuit(_ context.Context, c *session, _ [][]byte) error {
	c.w.Status("OK")
	return errSessionDone
}

func cmdReset(_ context.Context, c *session, _ [][]byte) error {
	c.unsubscribeAll()
	c.setProtocol(2)
	c.setTracking(tracking.Mode{})
	c.attrs.Reset()
	c.publishAttrs()
	c.resetUser()
	c.w.Status("RESET")
	return nil
}

// AUTH [username] password
func cmdAuth(ctx context.Context, c *session, args [][]byte) error {
	user, pass, err := frontend.ParseAuth(args, c.s.users.Default().NeedsPassword())
	if err != nil {
		return err
	}
	if err := c.authenticate(ctx, args[0], user, pass); err != nil {
		return err
	}
	c.w.Status("OK")
	return nil
}

func (c *session) setProtocol(version int) {
	c.w.RESP3 = version == 3
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.resp = version
}

// protocol returns the client's RESP version. It is safe to call from any goroutine.
func (c *session) protocol() int {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	return c.stats.resp
}

// HELLO [protover [AUTH username password] [SETNAME name]]
func cmdHello(ctx context.Context, c *session, args [][]byte) error {
	h, err := frontend.ParseHello(args)
	if err != nil {
		return err
	}
	if h.User != nil {
		if err := c.authenticate(ctx, args[0], h.User, h.Pass); err != nil {
			return err
		}
	}
	if c.needsAuth() {
		return resp.ErrHelloNoAuth
	}
	if h.Name != nil {
		c.attrs.Name = string(h.Name)
		c.publishAttrs()
	}
	if h.Proto != 0 {
		c.setProtocol(h.Proto)
	}
	c.writeHello()
	return nil
}

func (c *session) writeHello() {
	w := &c.w
	w.Map(6)
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(resp.RedisVersion)
	w.BulkString("proto")
	w.Int(int64(2 + bit.Of(w.RESP3)))
	w.BulkString("id")
	w.Int(c.id)
	w.BulkString("mode")
	w.BulkString("sentinel")
	w.BulkString("modules")
	w.Array(0)
}
