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

// A failover with no-loss operation on is hit where it hurts most, while a client writes: the
// master stops between executing and answering, and the sentinel that conducts the failover dies
// at each of its steps. Whatever any client was told to be written is there in the end.
func TestLongNoLossAmidFailovers(t *testing.T) {
	needLong(t)
	t.Parallel()
	x := newIsles(t, 5)
	x.deploy()
	ctx, stop := context.WithCancel(t.Context())
	near := &keeper{x: x, host: 5, patience: 300 * time.Millisecond}
	var wg sync.WaitGroup
	wg.Go(func() { near.run(ctx) })
	held := x.stopBeforeAnswer("its replicas have all", false)
	held = append(held, x.stopBeforeAnswer("its replicas lack the writes", true)...)
	for _, step := range []string{"+try-failover", "+selected-slave", "+failover-state-wait-promotion",
		"+promoted-slave", "+switch-master", "+slave-reconf-sent"} {
		x.killClaimant(step)
		t.Logf("the claimant died at %s: answered again after %v", step, near.longest())
	}
	stop()
	wg.Wait()
	if lost := x.missing(append(near.acked, held...)); len(lost) > 0 {
		t.Errorf("%d answered writes are lost: %s …", len(lost), lost[0])
	}
}

// stopBeforeAnswer stops the master while it holds answers back, and lets it go on when there is
// another one. It returns the keys whose writes were answered all the same. Its replicas have
// executed these writes by then, or never get them if cut.
func (x *isles) stopBeforeAnswer(when string, cut bool) (acked []string) {
	x.t.Helper()
	master := x.master(5)
	at := x.addr(master) + ":6379"
	replicas := slices.Delete(slices.Clone(x.data), master-1, master)
	x.must(5, x.sentinel(1), "SENTINEL", "SET", setName, "ack-patience-milliseconds", 5000)
	x.must(5, at, "CONFIG", "SET", "no-loss-timeout", 10000) // what is held is not to be closed for its age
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
	if cut {
		x.cut(master, 4)
	} else {
		for _, p := range replicas {
			p.freeze()
		}
	}
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards acked
		woken atomic.Bool
		late  atomic.Int32 // answers after the master has woken
	)
	for i, c := range conns {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(x.t.Context(), patience)
			defer cancel()
			key := fmt.Sprintf("held:%v:%d", cut, i)
			if v, err := c.Do(ctx, "SET", key, i); err != nil || v.Text() != "OK" {
				return
			}
			if woken.Load() {
				late.Add(1)
			}
			mu.Lock()
			defer mu.Unlock()
			acked = append(acked, key)
		})
	}
	eventually(x.t, func() error {
		v, err := x.ask(4, at, "INFO", "replication")
		_, held, _ := strings.Cut(v, "noloss_held_clients:")
		held, _, _ = strings.Cut(held, "\r\n")
		if n, _ := strconv.Atoi(held); err == nil && n < clients { // the other client may be one of them
			err = errors.New(v)
		}
		return err
	})
	x.data[master-1].freeze()
	for _, p := range replicas {
		p.signal(syscall.SIGCONT)
	}
	x.awaitMasterBut(master)
	woken.Store(true)
	if cut {
		x.heal()
	}
	x.data[master-1].signal(syscall.SIGCONT)
	wg.Wait()
	x.settled()
	x.must(5, x.sentinel(1), "SENTINEL", "SET", setName, "ack-patience-milliseconds", 500)
	x.t.Logf("the master stopped before it answered, %s: %d of %d writes were answered, %d when it went on", when, len(acked), clients, late.Load())
	return acked
}

// freeze stops the process. On a busy machine its threads go on for a moment after the signal.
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

// killClaimant kills the master, and the sentinel that conducts the failover as soon as it reports
// a step of it. Then both come back.
func (x *isles) killClaimant(step string) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), patience)
	defer cancel()
	struck := make(chan int, len(x.sentinels))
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
			for claims := false; ; {
				v, err := events.Receive(ctx)
				if err != nil {
					return
				}
				channel := v.Array[2].Text()
				claims = claims || channel == "+try-failover"
				if claims && channel == step {
					_ = p.Signal(syscall.SIGKILL)
					struck <- i
					return
				}
			}
		})
	}
	master := x.master(5)
	x.data[master-1].Kill()
	var claimant int
	select {
	case claimant = <-struck:
	case <-ctx.Done():
		x.t.Fatalf("no sentinel reported %s", step)
	}
	cancel()
	x.awaitMasterBut(master)
	for _, p := range []*process{x.data[master-1], x.sentinels[claimant]} {
		<-p.Done()
		p.start()
	}
	x.settled()
}
