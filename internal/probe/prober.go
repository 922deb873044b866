package probe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/tick"
)

const (
	// Regular probes start in batches, because waking the process costs more than a probe.
	batchInterval = 500 * time.Millisecond
	// SuspectInterval applies after an abnormal result. Probes this urgent do not wait for a batch.
	SuspectInterval = time.Second
	// expeditedPerSecond bounds the extra load when a fault such as a DNS outage affects thousands of peers.
	expeditedPerSecond = 100
)

// Prober schedules the probes of a sentinel or a proxy. It is safe for concurrent use.
type Prober struct {
	origin time.Time // start of the first batch

	mu             sync.Mutex // guards what follows
	peers          map[string]*peer
	expedited      int
	expeditedSince time.Time
}

// New returns a Prober whose batches count from the last tick.
func New() *Prober {
	now := time.Now()
	return &Prober{origin: now.Add(-time.Duration(now.Nanosecond()) % tick.Period), peers: map[string]*peer{}}
}

// startOf returns when a probe that is due in d starts.
func (p *Prober) startOf(d time.Duration) time.Time {
	if d <= SuspectInterval {
		return time.Now().Add(d)
	}
	return p.origin.Add((time.Since(p.origin) + d).Round(batchInterval))
}

// Repeat calls run after delay, and again after each delay that it returns, until ctx is canceled.
func (p *Prober) Repeat(ctx context.Context, delay time.Duration, run func() time.Duration) {
	for {
		select {
		case <-time.After(time.Until(p.startOf(delay))):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		delay = run()
	}
}

// peer is an address that at least one caller watches.
type peer struct {
	turn    chan struct{} // full while a watcher runs the probes
	reports []*func(Result)
}

// Watch is like Repeat, but all watchers of an address share the budget of one: only one calls its run at a time,
// and all get each result. report must neither block nor call the Prober.
func (p *Prober) Watch(ctx context.Context, addr string, delay time.Duration, run func() (Result, time.Duration), report func(Result)) {
	watched := p.join(addr, &report)
	defer p.leave(addr, &report)
	select {
	case watched.turn <- struct{}{}:
		defer func() { <-watched.turn }()
	case <-ctx.Done():
	}
	p.Repeat(ctx, delay, func() time.Duration {
		r, next := run()
		if ctx.Err() == nil {
			p.mu.Lock()
			defer p.mu.Unlock()
			for _, report := range watched.reports {
				(*report)(r)
			}
		}
		return next
	})
}

func (p *Prober) join(addr string, report *func(Result)) *peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.peers[addr] == nil {
		p.peers[addr] = &peer{turn: make(chan struct{}, 1)}
	}
	p.peers[addr].reports = append(p.peers[addr].reports, report)
	return p.peers[addr]
}

func (p *Prober) leave(addr string, report *func(Result)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	watched := p.peers[addr]
	if watched.reports = slices.DeleteFunc(watched.reports, func(r *func(Result)) bool { return r == report }); len(watched.reports) == 0 {
		delete(p.peers, addr)
	}
}

// Timer schedules the probes of one peer for an event loop, without a goroutine. It is not safe for concurrent use.
// A nil Timer can be expedited and stopped, to no effect.
type Timer struct {
	prober *Prober
	timer  *time.Timer
	due    time.Time
}

// AfterFunc calls due on its own goroutine after d.
func (p *Prober) AfterFunc(d time.Duration, due func()) *Timer {
	at := p.startOf(d)
	return &Timer{p, time.AfterFunc(time.Until(at), due), at}
}

// Reset schedules the next regular probe.
func (t *Timer) Reset(d time.Duration) {
	t.due = t.prober.startOf(d)
	t.timer.Reset(time.Until(t.due))
}

// Expedite moves the next probe forward, so that it starts within d, if the budget allows.
func (t *Timer) Expedite(d time.Duration) {
	if due := time.Now().Add(d); t != nil && due.Before(t.due) && t.prober.mayExpedite() {
		t.due = due
		t.timer.Reset(d)
	}
}

// Stop ends the probes.
func (t *Timer) Stop() {
	if t != nil {
		t.timer.Stop()
	}
}

func (p *Prober) mayExpedite() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.expeditedSince) >= time.Second {
		p.expedited, p.expeditedSince = 0, time.Now()
	}
	p.expedited++
	return p.expedited <= expeditedPerSecond
}
