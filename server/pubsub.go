package server

import (
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// pubsubHost adapts the server to pubsub.Host.
type pubsubHost struct{ s *Server }

func (pubsubHost) Client(ctx *command.Ctx) *session                 { return sessionOf(ctx) }
func (pubsubHost) Subscriptions(c *session) *frontend.Subscriptions { return &c.subs }

func (pubsubHost) MaySubscribe(c *session, t frontend.Topic) bool {
	return !c.deniesBlocking() && !(c.inExec && t == frontend.Shards)
}

func (h pubsubHost) Push(c *session, write func(*resp.Writer)) {
	o := c.BeginPush()
	write(o)
	c.EndPush(o)
}

// Changed moves a session between the normal and the Pub/Sub output limits.
func (pubsubHost) Changed(c *session) {
	switch {
	case c.class == classNormal && c.subs.Count() > 0:
		c.class = classPubSub
	case c.class == classPubSub && c.subs.Count() == 0:
		c.class = classNormal
	}
}

func (s *Server) pubsubCommands() []command.Row {
	return append(s.pubsub.Commands(), command.Row{Name: "PUBLISH", Run: s.cmdPublish}, command.Row{Name: "SPUBLISH", Run: s.cmdSPublish})
}

// PUBLISH channel message
func (s *Server) cmdPublish(ctx *command.Ctx) error {
	hello := string(ctx.Args[1]) == frontend.HelloChannel
	if hello {
		sessionOf(ctx).sentinel = true
		sessionOf(ctx).claimControl()
		if s.cluster != nil {
			s.cluster.HearHello(ctx.Args[2])
		}
	}
	n := s.pubsub.Publish(ctx.Args[1], ctx.Args[2])
	if !hello || s.allows(admission.Notice) {
		s.forwardPublish(ctx, false)
	}
	ctx.Out.Int(int64(n))
	return nil
}

// SPUBLISH shardchannel message
func (s *Server) cmdSPublish(ctx *command.Ctx) error {
	n := s.pubsub.PublishShard(ctx.Args[1], ctx.Args[2])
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

// BeginPush returns the writer for a push message to c. The caller must then call EndPush. If c is
// executing a command, the push is buffered separately so that it cannot split the reply.
func (c *session) BeginPush() *resp.Writer {
	if s := c.srv; c == s.running {
		s.pushOut = resp.Writer{Buf: c.pendingPushes, RESP3: c.out.RESP3}
		return &s.pushOut
	}
	c.borrowOutput()
	return &c.out
}

// EndPush commits the push message written to o and enforces the hard output limit.
func (c *session) EndPush(o *resp.Writer) {
	if c == c.srv.running {
		c.pendingPushes = o.Buf
		return
	}
	c.queueOutput()
	c.checkHardLimit()
}

// deliver appends a message to a subscriber's output. Publishers never block; a slow subscriber
// eventually hits its output limit.
func (c *session) deliver(m frontend.Message) {
	if c.closeASAP != disconnect.None || c.closeAfterReply != disconnect.None {
		return
	}
	o := c.BeginPush()
	m.Write(o)
	c.EndPush(o)
}

// notifySentinels publishes a note on the hello channel, and returns the number of receivers.
func (s *Server) notifySentinels(note string) int {
	return s.pubsub.Publish([]byte(frontend.HelloChannel), []byte(note))
}

// The following methods complete invalidation.Client.

func (c *session) Tracking() *tracking.Mode { return &c.tracks }

func (c *session) Receives() (resp3, subscribed bool) {
	open := c.closeASAP == disconnect.None && c.closeAfterReply == disconnect.None
	return open && c.out.RESP3, open && c.subs.Count() > 0
}
