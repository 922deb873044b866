package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	wire "github.com/vedette-ha/vedette/internal/client"
)

// In no-loss mode, no acknowledged write is lost when the master freezes between executing a write and
// replying, or when the failover leader crashes at any step of a failover.
func TestLongNoLossAmidFailovers(t *testing.T) {
	needLong(t)
	t.Parallel()
	x := newTestNetwork(t, 5)
	x.deploy()
	ctx, stop := context.WithCancel(t.Context())
	writer := &ackTracker{x: x, host: 5, timeout: 300 * time.Millisecond}
	var wg sync.WaitGroup
	wg.Go(func() { writer.run(ctx) })
	held := x.freezeBeforeReply("writes replicated", false)
	held = append(held, x.freezeBeforeReply("writes not replicated", true)...)
	for _, step := range []string{"+try-failover", "+selected-slave", "+failover-state-wait-promotion",
		"+promoted-slave", "+switch-master", "+slave-reconf-sent"} {
		x.killFailoverLeader(step)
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
func (x *testNetwork) freezeBeforeReply(when string, partitioned bool) (acked []string) {
	x.t.Helper()
	master := x.master(5)
	at := x.addr(master) + ":6379"
	replicas := slices.Delete(slices.Clone(x.data), master-1, master)
	x.mustQuery(5, x.sentinel(1), "SENTINEL", "SET", setName, "ack-patience-milliseconds", 5000)
	x.mustQuery(5, at, "CONFIG", "SET", "no-loss-timeout", 10000) // keeps waiting clients from timing out
	const clients = 20
	conns := make([]*wire.Conn, clients)
	for i := range conns {
		c, err := wire.Dial(x.t.Context(), "tcp", at, wire.Options{Dial: x.dial(4)})
		if err != nil {
			x.t.Fatal(err)
		}
		defer c.Close()
		conns[i] = c
	}
	if partitioned {
		x.partition(master, 4)
	} else {
		for _, p := range replicas {
			p.freeze()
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
			ctx, cancel := context.WithTimeout(x.t.Context(), waitTimeout)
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
	eventually(x.t, func() error {
		v, err := x.query(4, at, "INFO", "replication")
		_, held, _ := strings.Cut(v, "noloss_held_clients:")
		held, _, _ = strings.Cut(held, "\r\n")
		if n, _ := strconv.Atoi(held); err == nil && n < clients { // the count may include the background writer
			err = errors.New(v)
		}
		return err
	})
	x.data[master-1].freeze()
	for _, p := range replicas {
		p.signal(syscall.SIGCONT)
	}
	x.awaitNewMaster(master)
	resumed.Store(true)
	if partitioned {
		x.heal()
	}
	x.data[master-1].signal(syscall.SIGCONT)
	wg.Wait()
	x.awaitSettled()
	x.mustQuery(5, x.sentinel(1), "SENTINEL", "SET", setName, "ack-patience-milliseconds", 500)
	x.t.Logf("master frozen before replying, %s: %d of %d writes acknowledged, %d after it resumed", when, len(acked), clients, late.Load())
	return acked
}

// freeze sends SIGSTOP and waits until every thread has stopped, which can take a moment on a busy
// host.
func (p *process) freeze() {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	eventually(p.t, func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.PID()))
		for _, file := range threads {
			stat, _ := os.ReadFile(file)
			if !bytes.Contains(stat, []byte(") T ")) {
				return fmt.Errorf("not stopped yet: %s", stat)
			}
		}
		return err
	})
}

// killFailoverLeader kills the master, then kills the failover leader as soon as it publishes the event
// step. It restarts both after the failover.
func (x *testNetwork) killFailoverLeader(step string) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), waitTimeout)
	defer cancel()
	killed := make(chan int, len(x.sentinels))
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, p := range x.sentinels {
		events, err := wire.Dial(ctx, "tcp", x.sentinel(i+1), wire.Options{Dial: x.dial(5)})
		if err == nil {
			_, err = events.Do(ctx, "PSUBSCRIBE", "*")
		}
		if err != nil {
			x.t.Fatal(err)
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
					_ = p.Signal(syscall.SIGKILL)
					killed <- i
					return
				}
			}
		})
	}
	master := x.master(5)
	x.data[master-1].Kill()
	var leader int
	select {
	case leader = <-killed:
	case <-ctx.Done():
		x.t.Fatalf("no sentinel reported %s", step)
	}
	cancel()
	x.awaitNewMaster(master)
	for _, p := range []*process{x.data[master-1], x.sentinels[leader]} {
		<-p.Done()
		p.start()
	}
	x.awaitSettled()
}
