package hosts

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
)

// redisWriter appends numbers to a list from the host app1, using go-redis with its default settings.
type redisWriter struct {
	f      *hosts.Fleet
	client *redis.Client
	key    string
	stop   func()

	mu     sync.Mutex // guards what follows
	acked  []int
	errors []error
}

// writeThroughSentinels starts a writer that asks the sentinels for the master, a different one first each time.
// go-redis's own discovery takes minutes to give up a sentinel whose host is lost.
func writeThroughSentinels(f *hosts.Fleet) *redisWriter {
	var turn atomic.Int64
	dial := f.Dialer("app1")
	dialMaster := func(ctx context.Context, network, _ string) (net.Conn, error) {
		// Not a limit: the writer tries again, with the next sentinel.
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		sentinel, err := link.Dial(ctx, network, redisHosts[turn.Add(1)%3]+":26379", link.Options{Dial: dial, Password: redisPassword})
		if err != nil {
			return nil, err
		}
		defer sentinel.Close()
		v, err := sentinel.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		if err != nil || len(v.Array) != 2 {
			return nil, fmt.Errorf("no master: %v", err)
		}
		return dial(ctx, network, net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()))
	}
	return startRedisWriter(f, redis.NewClient(&redis.Options{Password: redisPassword, Dialer: dialMaster}))
}

// writeThroughProxy starts a writer that uses the local proxy.
func writeThroughProxy(f *hosts.Fleet) *redisWriter {
	return startRedisWriter(f, redis.NewClient(&redis.Options{Addr: hosts.LocalProxy, Password: redisPassword, Dialer: f.Dialer("app1")}))
}

func startRedisWriter(f *hosts.Fleet, client *redis.Client) *redisWriter {
	ctx, cancel := context.WithCancel(f.T.Context())
	var running sync.WaitGroup
	w := &redisWriter{f: f, client: client, key: fmt.Sprint("written:", time.Now().UnixNano()), stop: func() { cancel(); running.Wait() }}
	f.T.Cleanup(func() { w.stop(); client.Close() })
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			err := client.RPush(context.WithoutCancel(ctx), w.key, n).Err()
			w.mu.Lock()
			if err == nil {
				w.acked = append(w.acked, n)
			} else {
				w.errors = append(w.errors, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
			}
			w.mu.Unlock()
			time.Sleep(20 * time.Millisecond)
		}
	})
	w.awaitProgress()
	return w
}

// awaitProgress waits until more writes have been acknowledged.
func (w *redisWriter) awaitProgress() {
	w.f.T.Helper()
	target := -1
	harness.Eventually(w.f.T, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if target < 0 {
			target = len(w.acked) + 5
		}
		if len(w.acked) < target {
			return fmt.Errorf("the writer makes no progress; its last errors: %v", w.errors[max(0, len(w.errors)-3):])
		}
		return nil
	})
}

// finish stops the writer, and returns how many acknowledged writes the master lacks.
func (w *redisWriter) finish() (lost int) {
	w.f.T.Helper()
	w.awaitProgress()
	w.stop()
	list, err := w.client.LRange(w.f.T.Context(), w.key, 0, -1).Result()
	w.f.Check(err)
	stored := map[string]bool{}
	for _, n := range list {
		stored[n] = true
	}
	for _, n := range w.acked {
		if !stored[strconv.Itoa(n)] {
			lost++
		}
	}
	w.f.T.Logf("%d acknowledged writes, %d lost, %d errors", len(w.acked), lost, len(w.errors))
	return lost
}

// finishUnharmed is like finish, and fails the test after any error or lost write.
func (w *redisWriter) finishUnharmed() {
	w.f.T.Helper()
	if lost := w.finish(); lost > 0 || len(w.errors) > 0 {
		w.f.T.Errorf("the writer lost %d writes, and had these errors: %v", lost, w.errors)
	}
}
