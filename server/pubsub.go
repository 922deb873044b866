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
		{Name: "SUBSCRIBE", Run: s.subscribes(frontend.Channels)},
		{Name: "PSUBSCRIBE", Run: s.subscribes(frontend.Patterns)},
		{Name: "SSUBSCRIBE", Run: s.subscribes(frontend.Shards)},
		{Name: "UNSUBSCRIBE", Run: s.unsubscribes(frontend.Channels)},
		{Name: "PUNSUBSCRIBE", Run: s.unsubscribes(frontend.Patterns)},
		{Name: "SUNSUBSCRIBE", Run: s.unsubscribes(frontend.Shards)},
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

// subscribes is what SUBSCRIBE channel [channel ...] does, and PSUBSCRIBE and SSUBSCRIBE alike.
func (s *Server) subscribes(t frontend.Topic) func(*command.Ctx) error {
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

// deniesBlocking is for sessions without a connection, which must be answered at once.
func (c *session) deniesBlocking() bool { return c.conn == nil }

// unsubscribes is what UNSUBSCRIBE [channel [channel ...]] does, and PUNSUBSCRIBE and SUNSUBSCRIBE
// alike.
func (s *Server) unsubscribes(t frontend.Topic) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		c := sessionOf(ctx)
		s.pubsub.Unsubscribe(ctx.Out, c, &c.subs, t, ctx.Args[1:])
		c.updateClass()
		return nil
	}
}

// unsubscribeAll ends all of a session's subscriptions without sending it anything.
func (s *Server) unsubscribeAll(c *session) {
	s.pubsub.Leave(c, &c.subs)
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
	if !hello || s.paused.kind(s.loop.TurnWall) == frontend.PauseNone { // a pause keeps our offset where it is
		s.publishAbroad(ctx, false)
	}
	ctx.Out.Int(int64(n))
	return nil
}

// SPUBLISH shardchannel message
func (s *Server) cmdSPublish(ctx *command.Ctx) error {
	n := s.pubsub.PublishShard(ctx.Args[1], ctx.Args[2], s.deliver)
	s.publishAbroad(ctx, true)
	ctx.Out.Int(int64(n))
	return nil
}

// publishAbroad sends the message of PUBLISH or SPUBLISH to other servers: to our replicas, or over the
// bus to the nodes of the cluster. Sentinels look at each shard by itself, so what they say stays there.
func (s *Server) publishAbroad(ctx *command.Ctx, sharded bool) {
	if s.cluster == nil || !sharded && string(ctx.Args[1]) == frontend.HelloChannel {
		ctx.Effect(ctx.Args...)
		return
	}
	s.cluster.Publish(ctx.Args[1], ctx.Args[2], sharded)
}

// publish delivers a message to those who listen to a channel, and counts the deliveries.
func (s *Server) publish(channel, message []byte) int {
	return s.pubsub.Publish(channel, message, s.deliver)
}

// pushTo is where a push to a session is written; pushed follows. While a command of
// that same session runs, the push waits behind its reply, which it must not split.
func (s *Server) pushTo(c *session) *resp.Writer {
	if c == s.running {
		s.asideOut = resp.Writer{Buf: c.aside, RESP3: c.out.RESP3}
		return &s.asideOut
	}
	c.borrowOutput()
	return &c.out
}

// pushed keeps what was written to o, and dooms a session that does not read.
func (s *Server) pushed(c *session, o *resp.Writer) {
	if c == s.running {
		c.aside = o.Buf
		return
	}
	c.queueOutput()
	c.checkHardLimit()
}

// deliver appends a message to a session's output. So a publisher never waits, and a slow subscriber
// meets its output limit.
func (s *Server) deliver(c *session, m frontend.Message) {
	if c.doomed != goesOn || c.leaves != goesOn {
		return
	}
	o := s.pushTo(c)
	m.Write(o)
	s.pushed(c, o)
}

// PUBSUB CHANNELS [pattern], and SHARDCHANNELS alike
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

// PUBSUB NUMSUB [channel [channel ...]], and SHARDNUMSUB alike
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
		"    Name the channels with a subscriber, or those that match <pattern>.",
		"NUMPAT",
		"    Count the patterns that clients listen to.",
		"NUMSUB [<channel> ...]",
		"    Count the subscribers of each channel; those with patterns do not count.",
		"SHARDCHANNELS [<pattern>]",
		"    CHANNELS for the channels of SSUBSCRIBE.",
		"SHARDNUMSUB [<shardchannel> ...]",
		"    NUMSUB for the channels of SSUBSCRIBE.",
	)
	return nil
}
