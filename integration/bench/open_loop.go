package main

import (
	"bufio"
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// openLoop sends nine GETs to one SET, on random keys and at a fixed rate, regardless of the replies.
// Latency counts from the intended send time, so a pause counts for every request that it delays.
type openLoop struct {
	rate  int // requests per second
	conns int // used round-robin
	data  dataset
}

// maxBacklog bounds the unacknowledged requests. Beyond it the sender waits, which counts as latency too.
const maxBacklog = 10 * time.Second

// run sends requests for as long as during runs, and waits for their replies. It returns the latencies in ms.
func (l openLoop) run(ctx context.Context, addr, password string, during func(context.Context) error) ([]float64, error) {
	conns := make([]net.Conn, l.conns)
	due := make([]chan time.Time, l.conns) // intended send times of the pending requests; send closes them
	for i := range conns {
		c, err := dial(addr, password)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		conns[i], due[i] = c, make(chan time.Time, int(maxBacklog.Seconds())*l.rate/l.conns)
	}
	g, ctx := errgroup.WithContext(ctx)
	latencies := make([][]float64, l.conns)
	for i, c := range conns {
		context.AfterFunc(ctx, func() { c.Close() })
		g.Go(func() (err error) {
			latencies[i], err = receiveReplies(c, due[i])
			return err
		})
	}
	end := make(chan time.Time, 1)
	g.Go(func() error { return l.send(ctx, conns, due, end) })
	g.Go(func() error {
		err := during(ctx)
		end <- time.Now()
		return err
	})
	err := g.Wait()
	return slices.Concat(latencies...), err
}

// send writes every request that is due before the time that arrives on end.
func (l openLoop) send(ctx context.Context, conns []net.Conn, due []chan time.Time, end <-chan time.Time) error {
	for _, pending := range due {
		defer close(pending)
	}
	rng, values := rand.New(rand.NewPCG(rand.Uint64(), 1)), newValues(l.data.valueBytes, 1)
	var out []byte
	var last time.Time
	for n, start := 0, time.Now(); ; n++ {
		at := start.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
		time.Sleep(time.Until(at))
		select {
		case last = <-end:
		default:
		}
		if !last.IsZero() && at.After(last) {
			return nil
		}
		key := rng.IntN(l.data.keys)
		if rng.IntN(10) == 0 {
			out = appendSet(out[:0], key, values.next())
		} else {
			out = appendGet(out[:0], key)
		}
		select {
		case due[n%l.conns] <- at:
		case <-ctx.Done():
			return ctx.Err()
		}
		if _, err := conns[n%l.conns].Write(out); err != nil {
			return err
		}
	}
}

// receiveReplies reads one reply for each time in due, and returns the latencies in ms.
func receiveReplies(c net.Conn, due <-chan time.Time) (latencies []float64, err error) {
	r := bufio.NewReader(c)
	for at := range due {
		if err := readReply(r); err != nil {
			return nil, err
		}
		latencies = append(latencies, milliseconds(time.Since(at)))
	}
	return latencies, nil
}
