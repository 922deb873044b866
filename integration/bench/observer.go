package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// event is a Pub/Sub event published by a sentinel.
type event struct {
	at       time.Time
	sentinel int // port of the publishing sentinel
	name     string
	payload  string
}

// observer records the events of all sentinels. After begin, it also polls each of them for the master
// address.
type observer struct {
	ctx       context.Context // canceled by close
	stop      context.CancelFunc
	wg        sync.WaitGroup
	sentinels []*process
	oldAddr   string
	start     time.Time // when the fault was injected
	// onElected is called with a sentinel's port at the first +elected-leader.
	onElected func(port int)

	mu      sync.Mutex // guards the fields below
	events  []event
	replies map[int]masterReply // by sentinel port: its first reply with a new master address
	elected bool
	dead    int // port of the killed sentinel, if any
}

type masterReply struct {
	at   time.Time
	addr string
}

// observe subscribes to the events of every sentinel.
func (d *deployment) observe(ctx context.Context) *observer {
	w := &observer{sentinels: d.sentinels, oldAddr: d.set.Addr(0), replies: map[int]masterReply{}}
	w.ctx, w.stop = context.WithCancel(ctx)
	for _, p := range d.sentinels {
		c := p.client()
		sub := c.PSubscribe(w.ctx, "*")
		_, _ = sub.Receive(w.ctx) // wait for the subscription confirmation
		w.wg.Go(func() {
			defer c.Close()
			// ReceiveMessage ignores context cancellation.
			defer context.AfterFunc(w.ctx, func() { sub.Close() })()
			w.listen(p.Port, sub)
		})
	}
	return w
}

func (w *observer) close() {
	w.stop()
	w.wg.Wait()
}

func (w *observer) listen(port int, sub *redis.PubSub) {
	for {
		m, err := sub.ReceiveMessage(w.ctx)
		if w.ctx.Err() != nil {
			return
		}
		if err != nil { // the sentinel was killed
			_ = sleep(w.ctx, 50*time.Millisecond)
			continue
		}
		w.record(event{time.Now(), port, m.Channel, m.Payload})
	}
}

func (w *observer) record(e event) {
	if e.name == "__sentinel__:hello" {
		return
	}
	w.mu.Lock()
	w.events = append(w.events, e)
	first := e.name == "+elected-leader" && !w.elected && w.onElected != nil
	if first {
		w.elected, w.dead = true, e.sentinel
	}
	w.mu.Unlock()
	if first {
		w.onElected(e.sentinel)
	}
}

// begin records the time of the fault and starts polling.
func (w *observer) begin() {
	w.mu.Lock()
	w.start = time.Now()
	w.mu.Unlock()
	for _, p := range w.sentinels {
		w.wg.Go(func() { w.poll(p) })
	}
}

// poll queries one sentinel until it reports a new master.
func (w *observer) poll(p *process) {
	c := p.client()
	defer c.Close()
	for w.ctx.Err() == nil {
		a, err := c.Do(w.ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName).StringSlice()
		if addr := strings.Join(a, ":"); err == nil && len(a) == 2 && addr != w.oldAddr {
			w.mu.Lock()
			w.replies[p.Port] = masterReply{time.Now(), addr}
			w.mu.Unlock()
			return
		}
		_ = sleep(w.ctx, 3*time.Millisecond)
	}
}

// waitNewMaster waits until every live sentinel has reported the new master.
func (w *observer) waitNewMaster(ctx context.Context, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for !w.allSwitched() {
		if time.Now().After(deadline) {
			return errors.New("timed out waiting for all sentinels to report the new master")
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (w *observer) allSwitched() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.sentinels {
		if _, ok := w.replies[p.Port]; !ok && p.Port != w.dead {
			return false
		}
	}
	return true
}

// newAddr returns the new master's address as reported by the sentinels.
func (w *observer) newAddr() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.replies {
		return a.addr
	}
	return ""
}

// metrics returns the event times, in ms since the fault, and the counts of false alarms.
func (w *observer) metrics() metrics {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := metrics{"false_failovers": float64(w.falseFailovers()), "false_sdown": float64(w.falseSdown())}
	since := func(t time.Time) float64 { return milliseconds(t.Sub(w.start)) }
	for _, e := range w.events {
		name := map[string]string{"+sdown": "sdown_ms", "+odown": "odown_ms", "+elected-leader": "elected_ms", "+switch-master": "switch_ms"}[e.name]
		if name == "" || e.at.Before(w.start) || e.name == "+sdown" && !strings.HasPrefix(e.payload, "master ") {
			continue
		}
		if _, seen := f[name]; !seen {
			f[name] = since(e.at)
		}
		if e.name == "+switch-master" {
			f["last_switch_ms"] = max(f["last_switch_ms"], since(e.at))
		}
	}
	var at []time.Time
	for _, a := range w.replies {
		at = append(at, a.at)
	}
	first, last := slices.MinFunc(at, time.Time.Compare), slices.MaxFunc(at, time.Time.Compare)
	f["answer_ms"], f["agree_ms"] = since(first), milliseconds(last.Sub(first))
	return f
}

// falseFailovers returns the largest number of extra +switch-master events from any sentinel. The
// caller holds mu.
func (w *observer) falseFailovers() int {
	maxExtra := 0
	for _, p := range w.sentinels {
		n := 0
		for _, e := range w.events {
			if e.sentinel == p.Port && e.name == "+switch-master" {
				n++
			}
		}
		maxExtra = max(maxExtra, n-1)
	}
	return maxExtra
}

// falseSdown counts +sdown events for healthy masters. The caller holds mu.
func (w *observer) falseSdown() int {
	n := 0
	old := strings.Replace(w.oldAddr, ":", " ", 1)
	for _, e := range w.events {
		if e.name == "+sdown" && strings.HasPrefix(e.payload, "master ") && !strings.HasSuffix(e.payload, old) {
			n++
		}
	}
	return n
}

// String formats the recorded events for a failure message.
func (w *observer) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var b strings.Builder
	for _, e := range w.events {
		fmt.Fprintf(&b, "%8.0f ms  %d  %s %s\n", milliseconds(e.at.Sub(w.start)), e.sentinel, e.name, e.payload)
	}
	return b.String()
}
