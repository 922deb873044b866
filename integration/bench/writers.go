package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// writer is a client that writes sequential keys and records which writes were acknowledged.
type writer struct {
	prefix   string
	isolated bool // bypasses the sentinels and stays connected to the initial master
	client   *redis.Client
	done     chan struct{}
	acks     []ack // owned by the writer until done is closed
}

type ack struct {
	at  time.Time
	key int
}

// A pause after each write limits a writer to about 700 writes per second.
const (
	pause      = 1300 * time.Microsecond
	retryAfter = 5 * time.Millisecond
)

// startWriters starts two Sentinel-aware writers. In the partition scenario the second one instead
// connects directly to the master and is partitioned with it.
func (d *deployment) startWriters(ctx context.Context) []*writer {
	var writers []*writer
	for i := range 2 {
		w := &writer{prefix: fmt.Sprintf("writer%d", i), done: make(chan struct{})}
		if i == 1 && d.set.Relays != nil {
			w.isolated = true
			w.client = d.nodes[0].client()
		} else {
			w.client = d.failoverClient()
		}
		writers = append(writers, w)
		go w.run(ctx)
	}
	return writers
}

// failoverClient returns a go-redis failover client without retries or backoff, so that the measured
// outage is due to the servers alone.
func (d *deployment) failoverClient() *redis.Client {
	o := &redis.FailoverOptions{MasterName: masterName, Protocol: 2, DisableIdentity: true,
		MaxRetries: -1, DialerRetries: 1,
		PipelinePoolSize: -1,
		PoolSize:         10_000} // go-redis backs off for a second after PoolSize failed dials
	for _, p := range d.sentinels {
		o.SentinelAddrs = append(o.SentinelAddrs, p.Addr())
	}
	return redis.NewFailoverClient(o)
}

func (w *writer) run(ctx context.Context) {
	defer close(w.done)
	defer w.client.Close()
	for key := 0; ctx.Err() == nil; key++ {
		wait := pause
		if err := w.client.Set(ctx, w.name(key), key, 0).Err(); err != nil {
			wait = retryAfter
		} else {
			w.acks = append(w.acks, ack{time.Now(), key})
		}
		_ = sleep(ctx, wait)
	}
}

func (w *writer) name(key int) string { return fmt.Sprintf("%s:%d", w.prefix, key) }

// outage returns the longest gap between acknowledged writes that ends after the fault.
func (w *writer) outage(fault time.Time) time.Duration {
	longest := time.Duration(0)
	for i := 1; i < len(w.acks); i++ {
		if w.acks[i].at.After(fault) {
			longest = max(longest, w.acks[i].at.Sub(w.acks[i-1].at))
		}
	}
	return longest
}

// lost counts the acknowledged writes that a server does not have.
func (w *writer) lost(ctx context.Context, c *redis.Client) (int, error) {
	n := 0
	for at := 0; at < len(w.acks); at += 1000 {
		chunk := w.acks[at:min(at+1000, len(w.acks))]
		keys := make([]string, len(chunk))
		for i, a := range chunk {
			keys[i] = w.name(a.key)
		}
		existing, err := c.Exists(ctx, keys...).Result()
		if err != nil {
			return 0, err
		}
		n += len(chunk) - int(existing)
	}
	return n, nil
}

// nopLogger suppresses the go-redis log line for each failed dial during an outage.
type nopLogger struct{}

func (nopLogger) Printf(context.Context, string, ...any) {}

// countLost adds lost writes, acknowledged writes and the outage to f. The writers must have stopped.
func (d *deployment) countLost(ctx context.Context, f metrics, writers []*writer, w *observer) error {
	s := d.sentinels[0]
	for _, p := range d.sentinels {
		if p.Port != w.dead {
			s = p
		}
	}
	addr, err := d.masterAddr(ctx, s)
	if err != nil {
		return err
	}
	c := d.master(addr)
	defer c.Close()
	for _, writer := range writers {
		lost, err := writer.lost(ctx, c)
		if err != nil {
			return err
		}
		if writer.isolated {
			f["lost_isolated"] = float64(lost)
			continue
		}
		f["lost"] += float64(lost)
		f["acknowledged"] += float64(len(writer.acks))
		f["outage_ms"] = max(f["outage_ms"], milliseconds(writer.outage(w.start)))
	}
	return nil
}

func (d *deployment) masterAddr(ctx context.Context, s *process) (string, error) {
	c := s.client()
	defer c.Close()
	a, err := c.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName).StringSlice()
	if err != nil || len(a) != 2 {
		return "", fmt.Errorf("no master: %v: %w", a, err)
	}
	return a[0] + ":" + a[1], nil
}
