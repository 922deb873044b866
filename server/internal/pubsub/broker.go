// Package pubsub is the data server's message broker. It holds the subscriptions, implements the commands
// that change and list them, and formats keyspace notifications.
package pubsub

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/command"
)

// Host is what a [Broker] needs from the server, whose clients are of type C.
type Host[C comparable] interface {
	// Client returns the client that sent a command.
	Client(ctx *command.Ctx) C
	// MaySubscribe reports whether c may subscribe in its current state.
	MaySubscribe(c C, t frontend.Topic) bool
	// Subscriptions returns the storage for c's subscriptions. Only the broker modifies it.
	Subscriptions(c C) *frontend.Subscriptions
	// Changed is called after c has subscribed or unsubscribed.
	Changed(c C)
	// PushUnsubscribe sends c the notice that write produces, for a subscription that the server ends.
	PushUnsubscribe(c C, write func(*resp.Writer))
}

// Broker delivers messages to this server's subscribers. It is owned by the event loop.
type Broker[C comparable] struct {
	// Notify sends one keyspace notification. By default it only calls Publish.
	Notify func(channel, message []byte)

	host    Host[C]
	deliver func(C, frontend.Message)
	subs    frontend.Subscribers[C]
}

// New returns a broker without subscribers. deliver sends a message to one subscriber. It is not part of
// Host, which would cost an interface call per message.
func New[C comparable](host Host[C], deliver func(C, frontend.Message)) *Broker[C] {
	b := &Broker[C]{host: host, deliver: deliver}
	b.Notify = func(channel, message []byte) { b.Publish(channel, message) }
	return b
}

// Publish delivers a message and returns the number of deliveries.
func (b *Broker[C]) Publish(channel, message []byte) int {
	return b.subs.Publish(channel, message, b.deliver)
}

// PublishShard is like Publish for a shard channel.
func (b *Broker[C]) PublishShard(channel, message []byte) int {
	return b.subs.PublishShard(channel, message, b.deliver)
}

// Len returns the number of channels or patterns that have subscribers.
func (b *Broker[C]) Len(t frontend.Topic) int { return b.subs.Len(t) }

// UnsubscribeAll ends all of c's subscriptions without sending it anything.
func (b *Broker[C]) UnsubscribeAll(c C) {
	b.subs.UnsubscribeAll(c, b.host.Subscriptions(c))
	b.host.Changed(c)
}

// DropShardChannels ends the subscriptions to the shard channels that have moved to another shard, and
// tells the subscribers.
func (b *Broker[C]) DropShardChannels(moved func(name string) bool) {
	for _, name := range b.subs.Names(frontend.Shards) {
		if !moved(name) {
			continue
		}
		for _, c := range b.subs.Sessions(frontend.Shards, name) {
			b.host.PushUnsubscribe(c, func(o *resp.Writer) {
				b.subs.Unsubscribe(o, c, b.host.Subscriptions(c), frontend.Shards, [][]byte{[]byte(name)})
			})
			b.host.Changed(c)
		}
	}
}

// Commands returns the command table entries, except PUBLISH and SPUBLISH, which the server also forwards
// to other nodes. See https://redis.io/docs/latest/commands/?group=pubsub
func (b *Broker[C]) Commands() []command.Row {
	return []command.Row{
		{Name: "SUBSCRIBE", Run: b.subscribeHandler(frontend.Channels)},
		{Name: "PSUBSCRIBE", Run: b.subscribeHandler(frontend.Patterns)},
		{Name: "SSUBSCRIBE", Run: b.subscribeHandler(frontend.Shards)},
		{Name: "UNSUBSCRIBE", Run: b.unsubscribeHandler(frontend.Channels)},
		{Name: "PUNSUBSCRIBE", Run: b.unsubscribeHandler(frontend.Patterns)},
		{Name: "SUNSUBSCRIBE", Run: b.unsubscribeHandler(frontend.Shards)},
		{Name: "PUBSUB CHANNELS", Run: func(ctx *command.Ctx) error { return b.listChannels(ctx, frontend.Channels) }},
		{Name: "PUBSUB SHARDCHANNELS", Run: func(ctx *command.Ctx) error { return b.listChannels(ctx, frontend.Shards) }},
		{Name: "PUBSUB NUMSUB", Run: func(ctx *command.Ctx) error { return b.countSubscribers(ctx, frontend.Channels) }},
		{Name: "PUBSUB SHARDNUMSUB", Run: func(ctx *command.Ctx) error { return b.countSubscribers(ctx, frontend.Shards) }},
		{Name: "PUBSUB NUMPAT", Run: func(ctx *command.Ctx) error {
			ctx.Out.Int(int64(b.subs.Len(frontend.Patterns)))
			return nil
		}},
		{Name: "PUBSUB HELP", Run: cmdPubsubHelp},
	}
}

// subscribeHandler returns the handler for SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE.
func (b *Broker[C]) subscribeHandler(t frontend.Topic) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		c := b.host.Client(ctx)
		if !b.host.MaySubscribe(c, t) {
			return resp.Errorf("ERR %s isn't allowed for a DENY BLOCKING client", ctx.Cmd.Name)
		}
		b.subs.Subscribe(ctx.Out, c, b.host.Subscriptions(c), t, ctx.Args[1:])
		b.host.Changed(c)
		return nil
	}
}

// unsubscribeHandler returns the handler for UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE.
func (b *Broker[C]) unsubscribeHandler(t frontend.Topic) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		c := b.host.Client(ctx)
		b.subs.Unsubscribe(ctx.Out, c, b.host.Subscriptions(c), t, ctx.Args[1:])
		b.host.Changed(c)
		return nil
	}
}

// PUBSUB CHANNELS | SHARDCHANNELS [pattern]
func (b *Broker[C]) listChannels(ctx *command.Ctx, t frontend.Topic) error {
	if len(ctx.Args) > 3 {
		return resp.BadSubcommand("PUBSUB", ctx.Args[1])
	}
	names := b.subs.Names(t)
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
func (b *Broker[C]) countSubscribers(ctx *command.Ctx, t frontend.Topic) error {
	ctx.Out.Array(2 * (len(ctx.Args) - 2))
	for _, name := range ctx.Args[2:] {
		ctx.Out.Bulk(name)
		ctx.Out.Int(int64(b.subs.Count(t, string(name))))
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
