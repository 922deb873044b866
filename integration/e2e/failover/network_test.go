package failover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	wire "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference"
)

// noLossNetwork is a set in no-loss mode on hosts 0 to 2 of a network, which has two more for clients.
type noLossNetwork struct {
	*harness.Set
	net *harness.Network
}

// The client hosts.
const (
	minorityHost = 3 // is partitioned together with the master
	majorityHost = 4
)

func startNoLossNetwork(t *testing.T, more ...harness.Variation) *noLossNetwork {
	t.Helper()
	n := harness.NewNetwork(t, 5)
	variations := []harness.Variation{harness.Plain, harness.With(reference.NoLoss), harness.On(n), harness.Timeouts(time.Second, 3*time.Minute),
		harness.ServerLines("repl-timeout 5")}
	return &noLossNetwork{harness.StartSet(t, append(variations, more...)...), n}
}

// from returns the options of a client on a host.
func (x *noLossNetwork) from(host int) wire.Options {
	return wire.Options{Dial: x.net.Hosts[host].Dial}
}

// master returns the master's host according to a sentinel on the majority side, or -1 if none responds.
func (x *noLossNetwork) master() int {
	for host, p := range x.Sentinels {
		if x.net.IsIsolated(host) {
			continue
		}
		if r, err := harness.Query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", harness.MasterName); err == nil {
			return slices.Index(x.Servers, x.NodeAt(r.Strings()))
		}
	}
	return -1
}

// awaitNewMaster waits until the master is a host other than old, which may be frozen or partitioned.
func (x *noLossNetwork) awaitNewMaster(old int) {
	x.T.Helper()
	harness.Eventually(x.T, func() error {
		if m := x.master(); m == old || m < 0 {
			return fmt.Errorf("host %d is still the master", old)
		}
		return nil
	})
}

// missing returns the keys that the master does not have.
func (x *noLossNetwork) missing(keys []string) (lost []string) {
	x.T.Helper()
	c := harness.Dial(x.T, x.Servers[x.master()])
	for batch := range slices.Chunk(keys, 1000) {
		r := c.Do(append([]string{"MGET"}, batch...)...)
		if len(r.Elems) != len(batch) {
			x.T.Fatalf("MGET: %.100q", r.Raw)
		}
		for i, e := range r.Elems {
			if e.Null {
				lost = append(lost, batch[i])
			}
		}
	}
	return lost
}

// ackTracker is a client that writes unique keys and records the acknowledged ones.
type ackTracker struct {
	x       *noLossNetwork
	host    int
	timeout time.Duration // per write
	acked   []string

	mu   sync.Mutex // guards the fields below
	last time.Time  // time of the last acknowledgment
	gap  time.Duration
}

func (k *ackTracker) run(ctx context.Context) {
	var c *wire.Conn
	for i := 0; ctx.Err() == nil; i++ {
		if c == nil {
			if c = k.connect(ctx, i); c == nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
		}
		key := fmt.Sprintf("k%d:%d", k.host, i)
		// Not a limit: the client gives up on a partitioned server, and continues.
		doCtx, cancel := context.WithTimeout(ctx, k.timeout)
		v, err := c.Do(doCtx, "SET", key, i)
		cancel()
		if err == nil && v.Text() == "OK" {
			k.acked = append(k.acked, key)
			k.recordAck()
			continue
		}
		c.Close()
		c = nil
	}
	if c != nil {
		c.Close()
	}
}

// connect looks up the master through a sentinel and connects to it. It returns nil on failure.
func (k *ackTracker) connect(ctx context.Context, i int) *wire.Conn {
	// Not a limit: the client gives up on a partitioned server, and continues.
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	opt := k.x.from(k.host)
	s, err := wire.Dial(ctx, "tcp", k.x.Sentinels[i%3].Addr(), opt)
	if err != nil {
		return nil
	}
	defer s.Close()
	v, err := s.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", harness.MasterName)
	if err != nil || len(v.Array) != 2 {
		return nil
	}
	c, err := wire.Dial(ctx, "tcp", net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), opt)
	if err != nil {
		return nil
	}
	return c
}

func (k *ackTracker) recordAck() {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	if !k.last.IsZero() {
		k.gap = max(k.gap, now.Sub(k.last))
	}
	k.last = now
}

// awaitAck waits until another write is acknowledged.
func (k *ackTracker) awaitAck() {
	k.x.T.Helper()
	since := time.Now()
	harness.Eventually(k.x.T, func() error {
		k.mu.Lock()
		defer k.mu.Unlock()
		if !k.last.After(since) {
			return errors.New("no write was acknowledged")
		}
		return nil
	})
}

// takeMaxGap returns the longest interval between acknowledgments since the previous call.
func (k *ackTracker) takeMaxGap() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	gap := k.gap
	k.gap = 0
	return gap
}
