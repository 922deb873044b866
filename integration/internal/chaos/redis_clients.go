//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/internal/reference"
)

const (
	redisWriteInterval = 8 * time.Millisecond
	// redisReplyTimeout outlasts the faults, so that a reply which a proxy releases after healing is judged too.
	redisReplyTimeout = 20 * time.Second
	impatientTimeout  = 700 * time.Millisecond
	redisPopTimeout   = 200 * time.Millisecond
)

// A redisClient is a client of a local proxy. It reconnects after an error, but never repeats a request.
type redisClient struct {
	session
	w     *redisSet
	proxy *node
}

func (w *redisSet) newClient(proxy *node, timeout time.Duration) *redisClient {
	c := &redisClient{w: w, proxy: proxy, session: session{from: proxy.host, ip: proxy.ip(), port: proxy.port, timeout: timeout}}
	if w.secured() {
		c.login.Password = w.deployment.Secrets[reference.ServerDefault]
	}
	return c
}

// startClients runs each workload on each proxy. stop waits for the outstanding replies.
func (w *redisSet) startClients(ctx context.Context) (stop func()) {
	type step = func(*redisClient, context.Context) error
	var loops []func(context.Context)
	for _, n := range w.proxies {
		for _, work := range []step{(*redisClient).write, (*redisClient).writeImpatiently, (*redisClient).pipeline, (*redisClient).push, (*redisClient).pop} {
			c := w.newClient(n, redisReplyTimeout)
			loops = append(loops, func(running context.Context) {
				defer c.close()
				for last := false; !last; sleep(ctx, redisWriteInterval) {
					last = running.Err() != nil // one more step shows that the connection survived the last fault
					c.record(work(c, ctx))
				}
			})
		}
	}
	return spawn(ctx, loops, func(running context.Context, loop func(context.Context)) { loop(running) })
}

func (c *redisClient) record(err error) {
	if err == nil {
		return
	}
	c.close()
	text := fmt.Sprintf("%v at %s: %v", c.proxy, time.Now().Format(judge.TimeFormat), err)
	c.w.logf("  client of %s", text)
	c.w.locked(func() { c.w.observed.Errors = append(c.w.observed.Errors, text) })
}

func (c *redisClient) newWrite() judge.Write {
	return judge.Write{Key: int(c.w.lastKey.Add(1)), Sent: time.Now(), Server: c.proxy.name}
}

// write writes a new key, with SET or a transaction.
func (c *redisClient) write(ctx context.Context) error {
	write := c.newWrite()
	_, err := c.session.write(ctx, write.Key)
	if err == nil {
		c.w.acknowledged(write)
	}
	return err
}

// writeImpatiently closes the connection when a reply is late. That is its own choice, and so no error.
func (c *redisClient) writeImpatiently(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, impatientTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	err := c.write(ctx)
	if time.Now().Before(deadline) {
		return err
	}
	return nil
}

// pipeline sends a SET, a script that writes, and another SET together. Each reply counts as soon as it arrives.
func (c *redisClient) pipeline(ctx context.Context) error {
	if c.conn == nil {
		return c.write(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var writes []judge.Write
	for _, command := range [][]any{{"SET"}, {"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1}, {"SET"}} {
		write := c.newWrite()
		writes = append(writes, write)
		if err := c.conn.Send(append(command, write.Key, judge.Value(write.Key))...); err != nil {
			return err
		}
	}
	if err := c.conn.Flush(ctx); err != nil {
		return err
	}
	for _, write := range writes {
		if _, err := c.conn.Receive(ctx); err != nil {
			return err
		}
		c.w.acknowledged(write)
	}
	return nil
}

// selectQueue selects the database of the job queue on a new connection.
func (c *redisClient) selectQueue(ctx context.Context) (err error) {
	if c.conn == nil {
		_, err = c.do(ctx, "SELECT", proxyDB)
	}
	return err
}

// push adds a job. It is slower than pop, which therefore finds the queue empty and blocks.
func (c *redisClient) push(ctx context.Context) error {
	if err := c.selectQueue(ctx); err != nil {
		return err
	}
	_, err := c.do(ctx, "RPUSH", "queue", c.w.lastKey.Add(1))
	sleep(ctx, redisWriteInterval)
	return err
}

func (c *redisClient) pop(ctx context.Context) error {
	if err := c.selectQueue(ctx); err != nil {
		return err
	}
	sent := time.Now()
	v, err := c.do(ctx, "BLPOP", "queue", fmt.Sprint(redisPopTimeout.Seconds()))
	if err != nil {
		return err
	}
	job, popped, err := parsePop(v, time.Since(sent), redisPopTimeout)
	if popped {
		c.w.locked(func() { c.w.observed.Popped = append(c.w.observed.Popped, int(job)) })
	}
	return err
}
