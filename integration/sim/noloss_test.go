package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// In no-loss mode the client history is linearizable under any faults. Afterwards writes resume if a
// member of the in-sync set survives.
func TestNoLossSeeds(t *testing.T) {
	eachSeed(t, *noLossSeeds, func(t *testing.T, n uint64) { runNoLoss(t, n, generateScript(n)).checkLinearizable(t) })
}

// A partitioned master serves neither writes nor reads.
func TestPartitionedMasterServesNothing(t *testing.T) {
	withUncheckedCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		_, err := c.client.do(context.Background(), c.nodes[0].addr(), "CONFIG", "SET", "repl-ping-replica-period", "3600")
		c.must(err) // otherwise a read may block just because a replication PING is unacknowledged
		c.inject("part n1")
		for _, line := range []string{"GET k", "SET k v", "GET k"} {
			words := strings.Fields(line)
			args := make([]any, len(words))
			for i, w := range words {
				args[i] = w
			}
			if v, err := c.client.do(context.Background(), c.nodes[0].addr(), args...); err == nil {
				t.Errorf("%s got a reply: %q", line, v.Text())
			}
		}
	})
}

// The master is partitioned together with one sentinel. A new master acknowledges writes within
// down-after-milliseconds plus 500 ms, even if a Raft election is needed first.
func TestNoLossPartitionOutage(t *testing.T) {
	for _, tt := range []struct {
		with    string
		stopped bool
	}{{"followers", false}, {"l", false}, {"l", true}} {
		withCluster(t, 1, func(c *cluster) {
			failoverVariant{noLoss: true}.prepare(c)
			time.Sleep(quietPeriod)
			sentinel, _, _ := strings.Cut(c.expandAlias(tt.with), ",")
			cut := time.Now()
			if tt.stopped {
				c.inject("pause n1")
			}
			c.inject("part n1 " + sentinel)
			c.await(10*time.Second, "write", func() string {
				for _, n := range c.nodes[1:] {
					if _, err := c.client.do(context.Background(), n.addr(), "INCR", "probe"); err == nil {
						return ""
					}
				}
				return "no write was acknowledged"
			})
			c.within(1500*time.Millisecond, fmt.Sprintf("%+v: a write was acknowledged", tt), cut)
			c.clearFaults()
		})
	}
}

// runNoLoss injects faults in no-loss mode and returns the client history.
func runNoLoss(t *testing.T, n uint64, faults []fault) *history {
	return runNoLossWith(t, n, faults, func(c *cluster) func() { return c.useCrashTimeoutIf(n%3 == 0) })
}

// runNoLossWith is like runNoLoss, but calls begin before the faults, and its result after them.
func runNoLossWith(t *testing.T, n uint64, faults []fault, begin func(*cluster) (end func())) *history {
	h := &history{}
	withUncheckedCluster(t, n, func(c *cluster) {
		v, err := c.client.doWithin(context.Background(), 5*time.Second, c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		if err != nil {
			t.Fatalf("enable no-loss mode: %v %v", v, err)
		}
		if n%2 == 0 { // even seeds use lease reads
			_, err := c.client.doWithin(context.Background(), 5*time.Second, c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss-reads", "lease")
			c.must(err)
		}
		defer begin(c)()
		c.throttle(time.Second) // the background writer is not checked here
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		h.begun = time.Now()
		for i, ip := range []string{clientIP, "10.0.3.2", "10.0.3.3"} { // only the first is ever partitioned
			p := &historyClient{c: c, h: h, id: i, host: c.net.Host(ip), r: rand.New(rand.NewPCG(n, uint64(i)))}
			wg.Go(func() { p.run(ctx) })
		}
		// Restart servers with their data: "start ... empty" waits for convergence, which may never
		// happen here.
		for i := range faults {
			faults[i].line = strings.TrimSuffix(faults[i].line, " empty")
		}
		c.run(faults)
		c.awaitWritesResume(h)
		h.report = c.report()
		stop()
		wg.Wait()
		for _, ip := range []string{"10.0.3.2", "10.0.3.3"} {
			c.net.Host(ip).Kill()
		}
	})
	return h
}

// awaitWritesResume waits for an acknowledged write, unless the faults destroyed the whole in-sync set.
func (c *cluster) awaitWritesResume(h *history) {
	c.t.Helper()
	healed := time.Now()
	c.await(settleTime, "acknowledged write", func() string {
		if h.ackedSince(healed, "") || !strings.Contains(c.extraConf, "appendfsync always") && c.inSyncSetLost() {
			return ""
		}
		return "no write is acknowledged although a member of the in-sync set is alive"
	})
}

// inSyncSetLost reports whether no data server still holds a copy of the dataset that the sentinels
// list as in sync.
func (c *cluster) inSyncSetLost() bool {
	m, err := c.master(c.sentinels[0])
	if err != nil || m["no-loss-state"] == "" || m["no-loss-state"] == "starting" {
		return false
	}
	for _, n := range c.nodes {
		v, err := c.client.do(context.Background(), n.addr(), "INFO", "replication")
		if err != nil {
			return false
		}
		_, id, _ := strings.Cut(v.Text(), "noloss_copy:")
		if id, _, _ = strings.Cut(id, "\r\n"); id == "" || strings.Contains(m["no-loss-copies"], "="+id) {
			return false
		}
	}
	return true
}
