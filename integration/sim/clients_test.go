package sim

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/invariant"
	"github.com/vedette-ha/vedette/internal/resp"
)

// writer is a Sentinel-aware client that writes unique keys. It rediscovers the master after each
// failure.
type writer struct {
	c        *cluster
	client   *testClient
	addr     string       // master address; "" triggers discovery
	interval atomic.Int64 // nanoseconds between two writes

	stop context.CancelFunc // ends run
	done chan struct{}      // closed when run returns

	mu           sync.Mutex // guards the fields below
	keys         []string   // all keys attempted
	replicated   []string   // keys acknowledged by all replicas
	replicatedAt time.Time  // when replicated last grew
	acked        time.Time  // when a master last acknowledged a key
}

const (
	writeInterval = 20 * time.Millisecond
	// waitMillis is the timeout of WAIT.
	waitMillis = 200
)

func newWriter(c *cluster) *writer {
	w := &writer{c: c, client: &testClient{host: c.net.Host(clientIP)}, done: make(chan struct{})}
	ctx, stop := context.WithCancel(context.Background())
	w.stop = stop
	w.interval.Store(int64(writeInterval))
	go w.run(ctx)
	return w
}

// end stops the writer permanently and waits for it to exit.
func (w *writer) end() {
	w.stop()
	<-w.done
}

func (w *writer) run(ctx context.Context) {
	defer close(w.done)
	for i := 0; ctx.Err() == nil; i++ {
		if w.addr == "" {
			w.addr = w.discover(ctx, i)
		}
		if w.addr != "" && !w.write(ctx, fmt.Sprint("key:", i)) {
			w.client.drop(w.addr)
			w.addr = ""
		}
		select {
		case <-time.After(time.Duration(w.interval.Load())):
		case <-ctx.Done():
		}
	}
}

// discover queries the sentinels in turn for the master address, as client libraries do.
func (w *writer) discover(ctx context.Context, first int) string {
	for i := range w.c.sentinels {
		s := w.c.sentinels[(first+i)%len(w.c.sentinels)]
		v, err := w.client.do(ctx, s.addr(), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m")
		if err == nil && len(v.Array) == 2 {
			return v.Array[0].Text() + ":" + v.Array[1].Text()
		}
	}
	return ""
}

// write sends SET and WAIT. It returns false if the writer should rediscover the master.
func (w *writer) write(ctx context.Context, key string) bool {
	w.locked(func() { w.keys = append(w.keys, key) })
	sent := w.c.invariants.Send(time.Now(), w.addr, key)
	if _, err := w.client.do(ctx, w.addr, "SET", key, key); err != nil {
		return false
	}
	sent.Succeeded(true, invariant.NoSize)
	w.locked(func() { w.acked = time.Now() })
	v, err := w.client.do(ctx, w.addr, "WAIT", len(w.c.nodes)-1, waitMillis)
	if err != nil {
		return false
	}
	if n, _ := v.Int64(); int(n) == len(w.c.nodes)-1 {
		w.locked(func() { w.replicated, w.replicatedAt = append(w.replicated, key), time.Now() })
	}
	return true
}

func (w *writer) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// written returns all attempted keys and those that every replica acknowledged.
func (w *writer) written() (keys, replicated []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keys[:len(w.keys):len(w.keys)], w.replicated[:len(w.replicated):len(w.replicated)]
}

// replicatedSince reports whether all replicas have acknowledged a write after t.
func (w *writer) replicatedSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.replicatedAt.After(t)
}

// ackedSince reports whether a master has acknowledged a write after t.
func (w *writer) ackedSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acked.After(t)
}

// existingKeys returns the subset of keys that exist on n. Each value must equal its key.
func (a *testClient) existingKeys(ctx context.Context, n *node, keys []string) (map[string]bool, error) {
	have := map[string]bool{}
	for len(keys) > 0 {
		batch := keys[:min(1000, len(keys))]
		keys = keys[len(batch):]
		args := []any{"MGET"}
		for _, k := range batch {
			args = append(args, k)
		}
		v, err := a.do(ctx, n.addr(), args...)
		if err != nil {
			return nil, err
		}
		for i, got := range v.Array {
			if got.Null {
				continue
			}
			if have[batch[i]] = true; got.Text() != batch[i] {
				return nil, resp.Errorf("%s holds %q", batch[i], got.Text())
			}
		}
	}
	return have, nil
}
