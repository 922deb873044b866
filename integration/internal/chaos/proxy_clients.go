//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference"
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
	proxy  *node
	conn   *client.Conn
	work   workload
	sha    string
	sent   time.Time // when the last pipeline was sent
	failed bool
}

// A workload is what a proxyClient repeats.
type workload struct {
	step             func(*proxyClient, context.Context)
	increments, pops int // in one step
}

// startClients runs each workload on each proxy. stop waits for the outstanding replies.
func (w *proxiedSet) startClients(ctx context.Context) (stop func()) {
	w.beginBurst(0)
	var loops []func(context.Context)
	for i, n := range w.proxies {
		for name, work := range map[string]workload{
			"pipeline": {(*proxyClient).pipeline, 3, 0}, "multi": {(*proxyClient).transaction, 2, 0}, "script": {(*proxyClient).script, 2, 0},
			"read": {(*proxyClient).read, 0, 0}, "push": {(*proxyClient).push, 0, 0}, "pop": {(*proxyClient).pop, 0, 1},
		} {
			if c := w.newClient(ctx, n, name); c != nil {
				c.do(ctx, []any{"HELLO", 2 + i%2})
				c.work, loops = work, append(loops, c.loop(func() { work.step(c, ctx) }))
			}
		}
		loops = slices.Concat(loops, w.retryingClients(ctx, n), w.groupClients(ctx, i), w.nonReadingClient(ctx, n), w.messageClients(ctx, i))
	}
	return spawn(ctx, loops, func(running context.Context, loop func(context.Context)) { loop(running) })
}

// loop repeats step until the client fails or running ends.
func (c *proxyClient) loop(step func()) func(running context.Context) {
	return func(running context.Context) {
		defer c.conn.Close()
		for last := false; !last && !c.failed; c.w.pace() {
			last = running.Err() != nil // one more step shows that the connection survived the last fault
			step()
		}
	}
}

// applicationHandshake returns the first commands on an application's connection.
func (w *proxiedSet) applicationHandshake() [][]any {
	return [][]any{{"AUTH", w.deployment.Secrets[reference.ServerDefault]}, {"SELECT", proxyDB}}
}

// newClient connects to a proxy or server from its own host. It returns nil after recording an error if
// that fails.
func (w *proxiedSet) newClient(ctx context.Context, n *node, name string) *proxyClient {
	o := client.Options{Dial: n.host.Dial}
	if n.login != nil {
		o.TLS = n.login.TLS
	}
	conn, err := client.Dial(ctx, "tcp", n.addr(), o)
	c := &proxyClient{w: w, proxy: n, name: n.name + "/" + name, conn: conn}
	if !c.check(err) {
		return nil
	}
	c.do(ctx, append(w.applicationHandshake(), []any{"INCRBY", "counter", 0})...)
	return c
}

// check records the client's first error, and reports whether it has had none.
func (c *proxyClient) check(err error) bool {
	if err != nil && !c.failed {
		c.failed = true
		c.w.recordError(judge.Refusal{Client: c.name, Sent: c.sent, Increments: c.work.increments, Pops: c.work.pops}, err)
	}
	return !c.failed
}

// recordError records the failure of a request. Only a proxy's refusal to resend it may be justified.
func (w *proxiedSet) recordError(request judge.Refusal, err error) {
	text := fmt.Sprintf("%s, request sent at %s: %v", request.Client, request.Sent.Format(judge.TimeFormat), err)
	w.logf("%s", text)
	w.locked(func() {
		if request.At = time.Now(); strings.HasPrefix(err.Error(), judge.RefusalPrefix) {
			w.observed.Refusals = append(w.observed.Refusals, request)
		} else {
			w.observed.Errors = append(w.observed.Errors, text)
		}
	})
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
	if c.work.pops == 0 { // a pop may wait for an element
		c.w.recordWait(c.proxy, interval{c.sent, time.Now()})
	}
	return replies
}

func (c *proxyClient) number(v resp.Value) int64 {
	n, err := strconv.ParseInt(v.Text(), 10, 64)
	c.check(err)
	return n
}

// record adds operations on the counter to the history.
func (c *proxyClient) record(replies []resp.Value, deltas ...int64) {
	if c.failed {
		return
	}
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

func (c *proxyClient) recordPop(element int64) {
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
	list := &c.w.observed.Pushed
	if c.failed {
		list = &c.w.observed.RefusedPushes
	}
	c.w.locked(func() { *list = append(*list, element) })
	c.read(ctx)
}

func (c *proxyClient) pop(ctx context.Context) {
	v := c.do(ctx, []any{"BLPOP", "queue", 1})[0]
	if element, popped, err := parsePop(v, time.Since(c.sent), time.Second); c.check(err) && popped {
		c.recordPop(element)
	}
}

// parsePop reads the reply to a blocking pop. Whether it comes from a server or from a proxy that held the
// request, nil is valid only once the pop's timeout has passed.
func parsePop(v resp.Value, took, timeout time.Duration) (element int64, popped bool, err error) {
	const rounding = 20 * time.Millisecond // servers and proxies compute timeouts from a cached clock
	switch {
	case len(v.Array) == 2:
		element, err = strconv.ParseInt(v.Array[1].Text(), 10, 64)
		return element, err == nil, err
	case v.IsNull() && took >= timeout-rounding:
		return 0, false, nil
	}
	return 0, false, fmt.Errorf("a pop with the timeout %v got the reply %s after %v", timeout, render(v, nil), took)
}

// readFinalState completes the history with the master's data, which it reads without a proxy.
func (w *proxiedSet) readFinalState(ctx context.Context) {
	if c := w.newClient(ctx, w.master, "final"); c != nil {
		defer c.conn.Close()
		c.read(ctx)
		for _, v := range c.do(ctx, []any{"LRANGE", "queue", 0, -1})[0].Array {
			c.recordPop(c.number(v))
		}
		c.readRetried(ctx)
		c.readGroups(ctx)
	}
}
