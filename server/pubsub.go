package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/command"
)

// pubsubCommands: https://redis.io/docs/latest/commands/?group=pubsub
func (s *Server) pubsubCommands() []command.Row {
	return []command.Row{
		{Name: "SUBSCRIBE", Run: s.subscribeHandler(frontend.Channels)},
		{Name: "PSUBSCRIBE", Run: s.subscribeHandler(frontend.Patterns)},
		{Name: "SSUBSCRIBE", Run: s.subscribeHandler(frontend.Shards)},
		{Name: "UNSUBSCRIBE", Run: s.unsubscribeHandler(frontend.Channels)},
		{Name: "PUNSUBSCRIBE", Run: s.unsubscribeHandler(frontend.Patterns)},
		{Name: "SUNSUBSCRIBE", Run: s.unsubscribeHandler(frontend.Shards)},
		{Name: "PUBLISH", Run: s.cmdPublish},
		{Name: "SPUBLISH", Run: s.cmdSPublish},
		{Name: "PUBSUB CHANNELS", Run: func(ctx *command.Ctx) error { return s.listChannels(ctx, frontend.Channels) }},
		{Name: "PUBSUB SHARDCHANNELS", Run: func(ctx *command.Ctx) error { return s.listChannels(ctx, frontend.Shards) }},
		{Name: "PUBSUB NUMSUB", Run: func(ctx *command.Ctx) error { return s.countSubscribers(ctx, frontend.Channels) }},
		{Name: "PUBSUB SHARDNUMSUB", Run: func(ctx *command.Ctx) error { return s.countSubscribers(ctx, frontend.Shards) }},
		{Name: "PUBSUB NUMPAT", Run: func(ctx *command.Ctx) error {
			ctx.Out.Int(int64(s.pubsub.Len(frontend.Patterns)))
			return nil
		}},
		{Name: "PUBSUB HELP", Run: cmdPubsubHelp},
	}
}

// subscribeHandler returns the handler for SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE.
func (s *Server) subscribeHandler(t frontend.Topic) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		c := sessionOf(ctx)
		if c.deniesBlocking() || c.inExec && t == frontend.Shards {
			return resp.Errorf("ERR %s isn't allowed for a DENY BLOCKING client", ctx.Cmd.Name)
		}
		s.pubsub.Subscribe(ctx.Out, c, &c.subs, t, ctx.Args[1:])
		c.updateClass()
		return nil
	}
}

// deniesBlocking reports whether the session is internal. Such sessions have no connection and cannot
// block.
func (c *session) deniesBlocking() bool { return c.conn == nil }

// unsubscribeHandler returns the handler for UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE.
func (s *Server) unsubscribeHandler(t frontend.Topic) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		c := sessionOf(ctx)
		s.pubsub.Unsubscribe(ctx.Out, c, &c.subs, t, ctx.Args[1:])
		c.updateClass()
		return nil
	}
}

// unsubscribeAll ends all of a session's subscriptions without sending it anything.
func (s *Server) unsubscribeAll(c *session) {
	s.pubsub.UnsubscribeAll(c, &c.subs)
	c.updateClass()
}

// updateClass moves a session between the normal and the Pub/Sub output limits.
func (c *session) updateClass() {
	switch {
	case c.class == classNormal && c.subs.Count() > 0:
		c.class = classPubSub
	case c.class == classPubSub && c.subs.Count() == 0:
		c.class = classNormal
	}
}

// PUBLISH channel message
func (s *Server) cmdPublish(ctx *command.Ctx) error {
	hello := string(ctx.Args[1]) == frontend.HelloChannel
	if hello {
		sessionOf(ctx).sentinel = true
		if s.cluster != nil {
			s.cluster.HearHello(ctx.Args[2])
		}
	}
	n := s.publish(ctx.Args[1], ctx.Args[2])
	// Do not replicate sentinel hello messages during a pause, when the replication offset must not
	// advance.
	if !hello || s.paused.kind(s.loop.TurnWall) == frontend.PauseNone {
		s.forwardPublish(ctx, false)
	}
	ctx.Out.Int(int64(n))
	return nil
}

// SPUBLISH shardchannel message
func (s *Server) cmdSPublish(ctx *command.Ctx) error {
	n := s.pubsub.PublishShard(ctx.Args[1], ctx.Args[2], s.deliver)
	s.forwardPublish(ctx, true)
	ctx.Out.Int(int64(n))
	return nil
}

// forwardPublish forwards a PUBLISH or SPUBLISH to the replicas or, in cluster mode, over the cluster
// bus. Sentinel hello messages stay within the shard, because sentinels monitor each shard separately.
func (s *Server) forwardPublish(ctx *command.Ctx, sharded bool) {
	if s.cluster == nil || !sharded && string(ctx.Args[1]) == frontend.HelloChannel {
		ctx.Effect(ctx.Args...)
		return
	}
	s.cluster.Publish(ctx.Args[1], ctx.Args[2], sharded)
}

// publish delivers a message to local subscribers and returns the number of deliveries.
func (s *Server) publish(channel, message []byte) int {
	return s.pubsub.Publish(channel, message, s.deliver)
}

// pushTo returns the writer for a push message to c. The caller must then call pushed. If c is
// executing a command, the push is buffered separately so that it cannot split the reply.
func (s *Server) pushTo(c *session) *resp.Writer {
	if c == s.running {
		s.pushOut = resp.Writer{Buf: c.pendingPushes, RESP3: c.out.RESP3}
		return &s.pushOut
	}
	c.borrowOutput()
	return &c.out
}

// pushed commits the push message written to o and enforces the hard output limit.
func (s *Server) pushed(c *session, o *resp.Writer) {
	if c == s.running {
		c.pendingPushes = o.Buf
		return
	}
	c.queueOutput()
	c.checkHardLimit()
}

// deliver appends a message to a subscriber's output. Publishers never block; a slow subscriber
// eventually hits its output limit.
func (s *Server) deliver(c *session, m frontend.Message) {
	if c.closeASAP != notClosing || c.closeAfterReply != notClosing {
		return
	}
	o := s.pushTo(c)
	m.Write(o)
	s.pushed(c, o)
}

// PUBSUB CHANNELS | SHARDCHANNELS [pattern]
func (s *Server) listChannels(ctx *command.Ctx, t frontend.Topic) error {
	if len(ctx.Args) > 3 {
		return resp.BadSubcommand("PUBSUB", ctx.Args[1])
	}
	names := s.pubsub.Names(t)
	if len(ctx.Args) == 3 {
		names = slices.DeleteFunc(names, func(name string) bool { return !glob.Match(ctx.Args[2], []byte(name)) })
	}
	ctx.Out.Array(len(names))
	for _, name := range names {
		ctx.Out.BulkString(name)
	}
	return nil
}

// PUBSUB NUMSUB | SHARDNUMSUB [channel ...]
func (s *Server) countSubscribers(ctx *command.Ctx, t frontend.Topic) error {
	ctx.Out.Array(2 * (len(ctx.Args) - 2))
	for _, name := range ctx.Args[2:] {
		ctx.Out.Bulk(name)
		ctx.Out.Int(int64(s.pubsub.Count(t, string(name))))
	}
	return nil
}

// PUBSUB HELP
func cmdPubsubHelp(ctx *command.Ctx) error {
	ctx.Help(
		"CHANNELS [<pattern>]",
		"    List the active channels, optionally filtered by <pattern>.",
		"NUMPAT",
		"    Count the subscribed patterns.",
		"NUMSUB [<channel> ...]",
		"    Count the subscribers of each channel, excluding pattern subscribers.",
		"SHARDCHANNELS [<pattern>]",
		"    Like CHANNELS, for shard channels.",
		"SHARDNUMSUB [<shardchannel> ...]",
		"    Like NUMSUB, for shard channels.",
	)
	return nil
}
