package sentinel

import (
	"context"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

// pubsubCommands: https://redis.io/docs/latest/commands/?group=pubsub
func pubsubCommands() []row {
	return []row{
		{Name: "SUBSCRIBE", Run: subscribes(frontend.Channels)},
		{Name: "UNSUBSCRIBE", Run: unsubscribes(frontend.Channels)},
		{Name: "PSUBSCRIBE", Run: subscribes(frontend.Patterns)},
		{Name: "PUNSUBSCRIBE", Run: unsubscribes(frontend.Patterns)},
		{Name: "PUBLISH", Run: cmdPublish},
	}
}

// PUBLISH __sentinel__:hello message: how sentinels introduce themselves to each
// other directly.
func cmdPublish(ctx context.Context, c *session, args [][]byte) error {
	if string(args[1]) != frontend.HelloChannel {
		return resp.Errorf("ERR Only HELLO messages are accepted by Sentinel instances.")
	}
	if h, err := parse.ReadHello(args[2]); err == nil {
		c.s.reported(ctx, helloHeard{h})
	}
	c.w.Int(1)
	return nil
}
