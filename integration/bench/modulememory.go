package main

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// moduleValue is a case that sends a command n times and measures the memory used per command.
type moduleValue struct {
	name, title string
	command     string // format verbs such as %d expand to a counter starting at 0
	n           int
	divisor     float64 // divisor applied to the bytes per command
}

func moduleValues() []moduleValue {
	return []moduleValue{
		{"json-memory", "memory of a 1 KB document relative to its text", "JSON.SET doc:%d $ " + kilobyteOfJSON(), 20_000, float64(len(kilobyteOfJSON()))},
		{"ts-empty", "bytes per empty time series", "TS.CREATE series:%d", 20_000, 1},
		{"ts-steady", "bytes per sample, constant value", "TS.ADD steady 1%07d000 21.5", 200_000, 1},
		{"ts-counter", "bytes per sample, counter", "TS.ADD counter 1%07d000 %d", 200_000, 1},
	}
}

// measure flushes the server, sends the commands and records the memory growth. It uses one connection
// so that samples arrive in timestamp order.
func (v moduleValue) measure(ctx context.Context, b *bench, p *process, c *redis.Client, pair int) error {
	if b.quick {
		v.n /= 50
	}
	if err := c.FlushAll(ctx).Err(); err != nil {
		return err
	}
	before, err := infoField(ctx, c, "memory", "used_memory_dataset")
	if err != nil {
		return err
	}
	if err := pipelineRange(ctx, p.Addr(), 0, v.n, withNumber(v.command)); err != nil {
		return err
	}
	after, err := infoField(ctx, c, "memory", "used_memory_dataset")
	if err != nil {
		return err
	}
	return b.journal.add(v.name, vedetteSide, pair, metrics{"bytes": (after - before) / float64(v.n) / v.divisor})
}
