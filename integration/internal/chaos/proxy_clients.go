//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// proxyReplyTimeout is how long a client waits for a reply. It is longer than the proxy holds
	// requests while it has no master.
	proxyReplyTimeout = 70 * time.Second
	// burstTail is how long clients keep sending without pauses after a fault is due.
	burstTail = 80 * time.Millisecond
	// proxyDB is the database that clients select. It is not 0, so that a proxy has to restore the
	// selection when it reconnects.
	proxyDB = 1
)

// A burst is a period in which clients do not pause, so that a fault finds requests in flight. At other
// times they pause, to leave CPU for the deployments that run in parallel.
type burst struct {
	end  time.Time
	next chan struct{} // closed when the next burst begins
}

func (w *proxiedSet) beginBurst(d time.Duration) {
	if previous := w.burst.Swap(&burst{time.Now().Add(d), make(chan struct{})}); previous != nil {
		close(previous.next)
	}
}

func (w *proxiedSet) pace() {
	if b := w.burst.Load(); time.Now().After(b.end) {
		select {
		case <-b.next:
		case <-time.After(writeInterval):
		}
	}
}

// A proxyClient is a standalone client that never retries or reconnects. It stops at its first error.
type proxyClient struct {
	w      *proxiedSet
	name   string
	conn   *client.Conn
	step   func(*proxyClient, context.Context)
	sha    string
	sent   time.Time // when the last pipeline was sent
	failed bool
}

// startClients runs each workload on each proxy. stop waits for the outstanding replies.
func (w *proxiedSet) startClients(ctx context.Context) (stop func()) {
	w.beginBurst(0)
	var clients []*proxyClient
	for i, n := range w.proxies {
		for name, step := range map[string]func(*proxyClient, context.Context){
			"pipeline": (*proxyClient).pipeline, "multi": (*proxyClient).transaction, "script": (*proxyClient).script,
			"read": (*proxyClient).read, "push": (*proxyClient).push, "pop": (*proxyClient).pop,
		} {
			if c := w.newClient(ctx, n, name); c != nil {
				c.do(ctx, []any{"HELLO", 2 + i%2})
				c.step, clients = step, append(clients, c)
			}
		}
	}
	return spawn(ctx, clients, func(running context.Context, c *proxyClient) {
		defer c.conn.Close()
		for last := false; !last && !c.failed; w.pace() {
			last = running.Err() != nil // one more step shows that the connection survived the last fault
			c.step(c, ctx)
		}
	})
}

// newClient returns nil after recording an error if it cannot connect.
func (w *proxiedSet) newClient(ctx context.Context, n *node, name string) *proxyClient {
	conn, err := client.Dial(ctx, "tcp", net.JoinHostPort(n.ip(), n.port), client.Options{Dial: w.network.Hub.Dial})
	c := &proxyClient{w: w, name: n.name + "/" + name, conn: conn}
	if !c.check(err) {
		return nil
	}
	c.do(ctx, []any{"SELECT", proxyDB}, []any{"INCRBY", "counter", 0})
	return c
}

// check records the client's first error, and reports whether it has had none.
func (c *proxyClient) check(err error) bool {
	if err != nil && !c.failed {
		c.failed = true
		text := fmt.Sprintf("%s, request sent at %s: %v", c.name, c.sent.Format(judge.TimeFormat), err)
		c.w.logf("%s", text)
		c.w.locked(func() { c.w.observed.Errors = append(c.w.observed.Errors, text) })
	}
	return !c.failed
}

// do sends a pipeline and returns one value for each command, even after an error.
func (c *proxyClient) do(ctx context.Context, commands ...[]any) []resp.Value {
	ctx, cancel := context.WithTimeout(ctx, proxyReplyTimeout)
	defer cancel()
	c.sent = time.Now()
	for _, args := range commands {
		c.check(c.conn.Send(args...))
	}
	replies := make([]resp.Value, len(commands))
	for i, err := 0, c.conn.Flush(ctx); c.check(err) && i < len(replies); i++ {
		replies[i], err = c.conn.Receive(ctx)
	}
	c.w.locked(func() { c.w.result.longestWait = max(c.w.result.longestWait, time.Since(c.sent)) })
	return replies
}

func (c *proxyClient) number(v resp.Value) int64 {
	n, err := strconv.ParseInt(v.Text(), 10, 64)
	c.check(err)
	return n
}

// record adds operations on the counter to the history.
func (c *proxyClient) record(replies []resp.Value, deltas ...int64) {
	if len(replies) != len(deltas) {
		c.check(fmt.Errorf("got %d results, want %d", len(replies), len(deltas)))
		return
	}
	for i, v := range replies {
		o := judge.Operation{Client: c.name, Call: c.sent, Return: time.Now(), Delta: deltas[i], Value: c.number(v)}
		c.w.locked(func() { c.w.observed.Operations = append(c.w.observed.Operations, o) })
	}
}

// recordAtomic records the results of two increments that must be adjacent.
func (c *proxyClient) recordAtomic(v resp.Value) {
	if c.record(v.Array, 1, 1); !c.failed && v.Array[1].Int != v.Array[0].Int+1 {
		c.check(fmt.Errorf("increments to %d and %d were not atomic", v.Array[0].Int, v.Array[1].Int))
	}
}

func (c *proxyClient) recordPop(v resp.Value) {
	element := c.number(v)
	c.w.locked(func() { c.w.observed.Popped = append(c.w.observed.Popped, element) })
}

func (c *proxyClient) read(ctx context.Context) { c.record(c.do(ctx, []any{"GET", "counter"}), 0) }

func (c *proxyClient) pipeline(ctx context.Context) {
	get, incr := []any{"GET", "counter"}, []any{"INCR", "counter"}
	c.record(c.do(ctx, get, incr, incr, get, incr, get), 0, 1, 1, 0, 1, 0)
}

// transaction takes two round trips, so that some faults find it open.
func (c *proxyClient) transaction(ctx context.Context) {
	c.do(ctx, []any{"MULTI"}, []any{"INCR", "counter"})
	c.recordAtomic(c.do(ctx, []any{"INCR", "counter"}, []any{"EXEC"})[1])
}

func (c *proxyClient) script(ctx context.Context) {
	if c.sha == "" {
		c.sha = c.do(ctx, []any{"SCRIPT", "LOAD", "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[1])}"})[0].Text()
	}
	c.recordAtomic(c.do(ctx, []any{"EVALSHA", c.sha, 1, "counter"})[0])
}

// push adds an element to the list and also reads the counter. The read makes it slower than pop, which
// therefore finds the list empty and blocks.
func (c *proxyClient) push(ctx context.Context) {
	element := c.w.lastElement.Add(1)
	c.do(ctx, []any{"RPUSH", "queue", element})
	c.w.locked(func() { c.w.observed.Pushed = append(c.w.observed.Pushed, element) })
	c.read(ctx)
}

func (c *proxyClient) pop(ctx context.Context) {
	if v := c.do(ctx, []any{"BLPOP", "queue", 1})[0]; len(v.Array) == 2 {
		c.recordPop(v.Array[1])
	} else if !v.IsNull() {
		c.check(fmt.Errorf("BLPOP replied %s", render(v, nil)))
	}
}

// readFinalState completes the history with the master's data, which it reads without a proxy.
func (w *proxiedSet) readFinalState(ctx context.Context) {
	if c := w.newClient(ctx, w.master, "final"); c != nil {
		defer c.conn.Close()
		c.read(ctx)
		for _, v := range c.do(ctx, []any{"LRANGE", "queue", 0, -1})[0].Array {
			c.recordPop(v)
		}
	}
}
