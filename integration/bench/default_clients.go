package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	faultClients = 10
	// slowWrite is the latency from which a write counts as delayed by a fault.
	slowWrite = 100 * time.Millisecond
)

// application is a group of clients with default settings that write until stop is called.
type application struct {
	writers []*defaultWriter
	stop    func()
}

// startApplication starts the clients. Each waits for interval between two writes.
func startApplication(ctx context.Context, keyPrefix string, connect func() *redis.Client, interval time.Duration) *application {
	var stopped atomic.Bool
	var running sync.WaitGroup
	a := &application{}
	for i := range faultClients {
		w := &defaultWriter{writer: writer{prefix: fmt.Sprint(keyPrefix, i), client: connect()}, timedOut: map[int]timedOutWrite{}}
		a.writers = append(a.writers, w)
		running.Go(func() { w.run(ctx, interval, &stopped) })
	}
	a.stop = sync.OnceFunc(func() { stopped.Store(true); running.Wait() })
	return a
}

// awaitSteady waits until every writer has gone for d without an error or a slow write.
func (a *application) awaitSteady(ctx context.Context, d time.Duration) error {
	began := time.Now().UnixNano()
	for _, w := range a.writers {
		for w.lastAck.Load()-max(began, w.lastDisturbed.Load()) < int64(d) {
			if err := sleep(ctx, 10*time.Millisecond); err != nil {
				return fmt.Errorf("%s has not resumed: %w", w.prefix, err)
			}
		}
	}
	return nil
}

// awaitWrites waits until every writer has had a new write acknowledged.
func (a *application) awaitWrites(ctx context.Context) error {
	began := time.Now().UnixNano()
	for _, w := range a.writers {
		for w.lastAck.Load() < began {
			if err := sleep(ctx, 10*time.Millisecond); err != nil {
				return fmt.Errorf("%s has not resumed: %w", w.prefix, err)
			}
		}
	}
	return nil
}

// longestPause returns the longest time without an acknowledgement that a writer saw between from and to.
// The application must have stopped.
func (a *application) longestPause(from, to time.Time) (longest time.Duration) {
	for _, w := range a.writers {
		longest = max(longest, w.outage(from), to.Sub(time.Unix(0, w.lastAck.Load())))
	}
	return longest
}

// lastDisturbed returns when the latest failed or slow write ended.
func (a *application) lastDisturbed() time.Time {
	var latest int64
	for _, w := range a.writers {
		latest = max(latest, w.lastDisturbed.Load())
	}
	return time.Unix(0, latest)
}

// defaultWriter increments a new key with each write, so that the key shows how often the write ran.
type defaultWriter struct {
	writer
	sent                   int                   // owned like writer.acks
	timedOut               map[int]timedOutWrite // likewise; by key
	lastAck, lastDisturbed atomic.Int64          // Unix nanoseconds
}

// timedOutWrite is a write that outlasted the client's read timeout, after which go-redis sends it again.
type timedOutWrite struct {
	sent time.Time
	took time.Duration
	err  error
}

func (w *defaultWriter) run(ctx context.Context, interval time.Duration, stop *atomic.Bool) {
	defer w.client.Close()
	for ; !stop.Load(); w.sent++ {
		sent := time.Now()
		err := w.client.Incr(ctx, w.name(w.sent)).Err()
		now := time.Now()
		if err != nil || now.Sub(sent) >= slowWrite {
			w.lastDisturbed.Store(now.UnixNano())
		}
		if now.Sub(sent) >= w.client.Options().ReadTimeout {
			w.timedOut[w.sent] = timedOutWrite{sent, now.Sub(sent), err}
		}
		if err == nil {
			w.acks = append(w.acks, ack{now, w.sent})
			w.lastAck.Store(now.UnixNano())
		}
		time.Sleep(interval)
	}
}

// verify adds the writer's errors, and its lost and duplicate writes, to m.
func (w *defaultWriter) verify(m metrics, mget func(keys ...any) (resp.Value, error)) error {
	keys := make([]any, w.sent)
	for i := range keys {
		keys[i] = w.name(i)
	}
	var values []resp.Value
	for chunk := range slices.Chunk(keys, 5000) {
		v, err := mget(chunk...)
		if err != nil {
			return err
		}
		values = append(values, v.Array...)
	}
	m["errors"] += float64(w.sent - len(w.acks))
	for _, a := range w.acks {
		if values[a.key].Text() == "" {
			m["lost"]++
		}
	}
	for _, value := range values {
		if isDuplicate(value) {
			m["duplicates"]++
		}
	}
	for key, write := range w.timedOut {
		if write.err != nil {
			m["timeout_errors"]++
		}
		if isDuplicate(values[key]) {
			m["timeout_duplicates"]++
		}
	}
	return nil
}

func isDuplicate(counter resp.Value) bool { return counter.Text() != "" && counter.Text() != "1" }
