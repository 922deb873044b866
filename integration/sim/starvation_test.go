package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The worst-case PING delay, a round trip plus one pause, stays below the down-after time of one
// second.
const (
	maxPause     = 400 * time.Millisecond
	maxLatency   = 200 * time.Millisecond
	maxLoopDelay = 3 * time.Millisecond
	minRunTime   = 50 * time.Millisecond // minimum time between pauses
)

// For a long period, every process is starved of CPU and paused at random, and network latency varies.
// With quorum 1, a single SDOWN would trigger a failover. No sentinel may flag the master as down.
func TestNoFalseAlarm(t *testing.T) {
	long := tier.Includes(t, tier.CI)
	withCluster(t, 1, func(c *cluster) {
		c.throttle(time.Second)
		_, err := c.client.do(context.Background(), c.sentinels[0].addr(), "SENTINEL", "SET", "m", "quorum", "1")
		c.must(err)
		done := make(chan struct{})
		var wg sync.WaitGroup
		for i, name := range hostNames()[:6] {
			c.inject("slow " + name + " " + maxLoopDelay.String())
			r := rand.New(rand.NewPCG(1, uint64(i)))
			wg.Go(func() { starve(c.process(name), r, maxPause, done) })
		}
		wg.Go(func() { c.jitter(done) })
		if long {
			time.Sleep(time.Hour - starvedFor)
		}
		time.Sleep(starvedFor)
		close(done)
		wg.Wait()
		for _, event := range []string{"+sdown master", "+odown", "+try-failover", "+switch-master"} {
			if n := c.events.count(0, event); n > 0 {
				c.t.Errorf("%d unexpected %s events", n, event)
			}
		}
		t.Logf("%d +sdown events for any instance", c.events.count(0, "+sdown"))
		c.clearFaults()
		c.throttle(0)
	})
}

// starve pauses p for up to longest, at random intervals, until done is closed.
func starve(p *process, r *rand.Rand, longest time.Duration, done <-chan struct{}) {
	for {
		select {
		case <-time.After(minRunTime + upTo(r, 2*time.Second)):
		case <-done:
			return
		}
		p.pause()
		time.Sleep(upTo(r, longest))
		p.resume()
	}
}

// jitter randomizes the latency of all links every ten seconds.
func (c *cluster) jitter(done <-chan struct{}) {
	r := rand.New(rand.NewPCG(2, 0))
	for {
		for _, a := range hostNames() {
			for _, b := range hostNames() {
				latency := upTo(r, maxLatency)
				c.net.Delay(c.host(a).IP(), c.host(b).IP(), latency, maxLatency-latency)
			}
		}
		select {
		case <-time.After(10 * time.Second):
		case <-done:
			return
		}
	}
}

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
