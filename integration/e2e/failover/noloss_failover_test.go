package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	wire "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// In no-loss mode, no acknowledged write is lost when the master freezes between executing a write and
// replying, or when the failover leader crashes at any step of a failover.
func TestLongNoLossAmidFailovers(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	x := startNoLossNetwork(t)
	ctx, stop := context.WithCancel(t.Context())
	writer := &ackTracker{x: x, host: majorityHost, timeout: 300 * time.Millisecond}
	var wg sync.WaitGroup
	wg.Go(func() { writer.run(ctx) })
	held := freezeBeforeReply(x, "writes replicated", false)
	held = append(held, freezeBeforeReply(x, "writes not replicated", true)...)
	for _, step := range []string{"+try-failover", "+selected-slave", "+failover-state-wait-promotion",
		"+promoted-slave", "+switch-master", "+slave-reconf-sent"} {
		killFailoverLeader(x, step)
		t.Logf("failover leader killed at %s: writes resumed after %v", step, writer.takeMaxGap())
	}
	stop()
	wg.Wait()
	if lost := x.missing(append(writer.acked, held...)); len(lost) > 0 {
		t.Errorf("%d acknowledged writes are lost: %s …", len(lost), lost[0])
	}
}

// freezeBeforeReply freezes the master while replies await replication, and resumes it after a
// failover. It returns the keys of the writes that were acknowledged anyway. The replicas apply the
// pending writes before the failover, unless partitioned is set, in which case they never receive them.
func freezeBeforeReply(x *noLossNetwork, when string, partitioned bool) (acked []string) {
	x.T.Helper()
	master := x.master()
	server := x.Servers[master]
	replicas := slices.Delete(slices.Clone(x.Servers), master, master+1)
	x.SentinelCommand(0, "SET", harness.MasterName, "ack-patience-milliseconds", "5000")
	harness.Equal(x.T, harness.Dial(x.T, server).Do("CONFIG", "SET", "no-loss-timeout", "10000").Text, "OK") // keeps waiting clients from timing out
	const clients = 20
	conns := make([]*wire.Conn, clients)
	for i := range conns {
		c, err := wire.Dial(x.T.Context(), "tcp", server.Addr(), x.from(minorityHost))
		harness.Must(x.T, err)
		defer c.Close()
		conns[i] = c
	}
	if partitioned {
		x.net.Partition(master, minorityHost)
	} else {
		for _, p := range replicas {
			p.Freeze()
		}
	}
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex // guards acked
		resumed atomic.Bool
		late    atomic.Int32 // acknowledgments after the master resumed
	)
	for i, c := range conns {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(x.T.Context(), harness.WaitTimeout)
			defer cancel()
			key := fmt.Sprintf("held:%v:%d", partitioned, i)
			if v, err := c.Do(ctx, "SET", key, i); err != nil || v.Text() != "OK" {
				return
			}
			if resumed.Load() {
				late.Add(1)
			}
			mu.Lock()
			defer mu.Unlock()
			acked = append(acked, key)
		})
	}
	harness.Eventually(x.T, func() error {
		r, err := harness.Query(server, "INFO", "replication")
		if n, _ := strconv.Atoi(harness.InfoFields(r.Text)["noloss_held_clients"]); err == nil && n < clients { // the count may include the background writer
			err = errors.New(r.Text)
		}
		return err
	})
	x.Servers[master].Freeze()
	for _, p := range replicas {
		p.Signal(syscall.SIGCONT)
	}
	x.awaitNewMaster(master)
	resumed.Store(true)
	if partitioned {
		x.net.Heal()
	}
	x.Servers[master].Signal(syscall.SIGCONT)
	wg.Wait()
	x.AwaitSettled()
	x.SentinelCommand(0, "SET", harness.MasterName, "ack-patience-milliseconds", "500")
	x.T.Logf("master frozen before replying, %s: %d of %d writes acknowledged, %d after it resumed", when, len(acked), clients, late.Load())
	return acked
}

// killFailoverLeader kills the master, then kills the failover leader as soon as it publishes the event
// step. It restarts both after the failover.
func killFailoverLeader(x *noLossNetwork, step string) {
	x.T.Helper()
	ctx, cancel := context.WithTimeout(x.T.Context(), harness.WaitTimeout)
	defer cancel()
	killed := make(chan int, len(x.Sentinels))
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, p := range x.Sentinels {
		events, err := wire.Dial(ctx, "tcp", p.Addr(), x.from(majorityHost))
		if err == nil {
			_, err = events.Do(ctx, "PSUBSCRIBE", "*")
		}
		if err != nil {
			x.T.Fatal(err)
		}
		wg.Go(func() {
			defer events.Close()
			for isLeader := false; ; {
				v, err := events.Receive(ctx)
				if err != nil {
					return
				}
				channel := v.Array[2].Text()
				isLeader = isLeader || channel == "+try-failover"
				if isLeader && channel == step {
					_ = p.Process.Signal(syscall.SIGKILL)
					killed <- i
					return
				}
			}
		})
	}
	master := x.master()
	x.Servers[master].Kill()
	var leader int
	select {
	case leader = <-killed:
	case <-ctx.Done():
		x.T.Fatalf("no sentinel reported %s", step)
	}
	cancel()
	x.awaitNewMaster(master)
	for _, p := range []*harness.Process{x.Servers[master], x.Sentinels[leader]} {
		<-p.Done()
		p.Start()
	}
	x.AwaitSettled()
}
