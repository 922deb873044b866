//go:build linux

package main

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// A channel carries consecutive numbers from a publisher behind one proxy to a subscriber behind the next.
type channel struct {
	name        string
	sent, acked atomic.Int64
	finished    context.Context // ends when the publisher has stopped
}

// messageClients returns the publisher of proxy i, and its subscriber. Older versions can lose messages.
func (w *proxiedSet) messageClients(ctx context.Context, i int) []func(context.Context) {
	if slices.ContainsFunc(slices.Concat(w.servers(), w.proxies), func(n *node) bool { return w.olderNodes[n.name] }) {
		return nil
	}
	publisher := w.newClient(ctx, w.proxies[i], "publish")
	if publisher == nil {
		return nil
	}
	finished, finish := context.WithCancel(ctx)
	ch := &channel{name: publisher.name, finished: finished}
	return []func(context.Context){
		func(running context.Context) {
			defer finish()
			publisher.loop(func() { ch.publish(ctx, publisher) })(running)
		},
		func(context.Context) {
			for again := true; again && finished.Err() == nil; {
				c := w.newClient(ctx, w.proxies[(i+1)%len(w.proxies)], "subscribe")
				again = c != nil && ch.subscribe(ctx, c, []string{"SUBSCRIBE", "PSUBSCRIBE"}[i%2])
			}
		},
	}
}

func (ch *channel) publish(ctx context.Context, c *proxyClient) {
	n := ch.sent.Add(1)
	c.do(ctx, [][][]any{
		{{"PUBLISH", ch.name, n}},
		{{"MULTI"}, {"PUBLISH", ch.name, n}, {"EXEC"}},
		{{"EVAL", "return redis.call('PUBLISH', ARGV[1], ARGV[2])", 0, ch.name, n}},
	}[n%3]...)
	if !c.failed {
		ch.acked.Store(n)
	}
}

// subscribe receives messages until the publisher has stopped, and reports whether the proxy closed c first.
func (ch *channel) subscribe(ctx context.Context, c *proxyClient, command string) (closed bool) {
	defer c.conn.Close()
	if c.do(ctx, []any{command, ch.name}); c.failed {
		return false
	}
	s := &judge.Subscription{Client: c.name, Highest: ch.sent.Load()}
	defer c.w.locked(func() { c.w.messages.Subscriptions = append(c.w.messages.Subscriptions, s) })
	// The reply to this PING follows all acknowledged messages.
	defer context.AfterFunc(ch.finished, func() { _, _ = c.conn.NetConn().Write([]byte("PING\r\n")) })()
	for {
		waiting, cancel := context.WithTimeout(ctx, 2*proxyReplyTimeout)
		v, err := c.conn.Receive(waiting)
		switch cancel(); {
		case err != nil:
			c.w.logf("%s was disconnected: %v", c.name, err)
			s.ClosedAt = time.Now()
			return true
		case len(v.Array) < 3:
			s.Acked = ch.acked.Load()
			return false
		}
		s.Receive(c.number(v.Array[len(v.Array)-1]), time.Now())
	}
}

// expectMessages records what subscribers may notice of a single fault. A master that restarts without being
// replaced has lost its recent messages, so it may close them.
func (w *proxiedSet) expectMessages(f singleFault, replaced bool) {
	m, period := &w.messages, judge.Outage{From: f.from.Add(f.At), To: f.to}
	lossless := f.Kind == schedule.Planned || f.Kind == schedule.BreakTunnels
	if lossless {
		m.Lossless = append(m.Lossless, period)
	}
	if lossless || replaced || f.Kind.IsAccident() || !slices.Contains(f.Targets, schedule.Master) {
		m.Ordinary = append(m.Ordinary, period)
	}
}

// checkMessages judges the subscribers. The clients must have stopped.
func (w *proxiedSet) checkMessages() {
	for _, s := range w.messages.Subscriptions {
		w.result.messages += int(s.Acked)
		w.result.repeatedMessages += len(s.Repeats)
	}
	w.result.messageGaps = w.messages.CountedGaps
	for _, v := range w.messages.Check() {
		w.fail(v.Name, v.Detail)
	}
	w.messages = judge.Messages{}
}
