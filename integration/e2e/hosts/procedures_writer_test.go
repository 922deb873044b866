package hosts

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	link "github.com/vedette-ha/vedette/internal/client"
)

// fleetWriter is an application that appends numbers to a list through the hosts' proxy ports.
type fleetWriter struct {
	f    *hosts.Fleet
	stop func()

	mu      sync.Mutex // guards what follows
	acked   []int
	lastErr error
	refused error // the first error reply that means a lockout
}

// startWriter starts a writer, which runs until verify or the end of the test.
func startWriter(f *hosts.Fleet) *fleetWriter {
	ctx, cancel := context.WithCancel(f.T.Context())
	var running sync.WaitGroup
	w := &fleetWriter{f: f, stop: func() { cancel(); running.Wait() }}
	f.T.Cleanup(w.stop)
	running.Go(func() {
		for next, attempt := 0, 0; ctx.Err() == nil; attempt++ {
			err := w.write(ctx, fmt.Sprintf("10.0.0.%d:6380", 1+attempt%5), &next)
			w.mu.Lock()
			if w.lastErr = err; w.refused == nil && slices.ContainsFunc([]string{"WRONGPASS", "NOAUTH", "NOPERM"}, func(s string) bool { return strings.Contains(err.Error(), s) }) {
				w.refused = err
			}
			w.mu.Unlock()
			time.Sleep(50 * time.Millisecond)
		}
	})
	w.awaitProgress()
	return w
}

// write writes on one connection until that fails. It never repeats a number.
func (w *fleetWriter) write(ctx context.Context, addr string, next *int) error {
	o, err := w.f.ApplicationLogin()
	if err != nil {
		return err
	}
	conn, err := link.Dial(ctx, "tcp", addr, o)
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		*next++
		if _, err := conn.Do(ctx, "RPUSH", "written", *next); err != nil {
			return err
		}
		w.mu.Lock()
		w.acked = append(w.acked, *next)
		w.mu.Unlock()
		time.Sleep(25 * time.Millisecond)
	}
}

// awaitProgress waits until more writes have been acknowledged.
func (w *fleetWriter) awaitProgress() {
	w.f.T.Helper()
	target := -1
	harness.Eventually(w.f.T, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if target < 0 {
			target = len(w.acked) + 10
		}
		if len(w.acked) < target {
			return fmt.Errorf("the writer makes no progress; its last error: %v", w.lastErr)
		}
		return nil
	})
}

// verify stops the writer, and checks that it was never locked out, and that every data server has each
// acknowledged write exactly once.
func (w *fleetWriter) verify() {
	f := w.f
	f.T.Helper()
	if w.stop(); w.refused != nil {
		f.T.Errorf("the writer was locked out: %v", w.refused)
	}
	for _, host := range f.Hosts() {
		f.Eventually(func() error {
			out, err := f.Try("vedette cli -e -h " + host + " -p 6379 lrange written 0 -1")
			stored := map[string]int{}
			for n := range strings.FieldsSeq(out) {
				stored[n]++
			}
			for _, n := range w.acked {
				if count := stored[strconv.Itoa(n)]; count != 1 {
					return fmt.Errorf("%s has the acknowledged write %d %d times (%v)", host, n, count, err)
				}
			}
			return nil
		})
	}
	f.T.Logf("%d acknowledged writes are on %d servers", len(w.acked), len(f.Hosts()))
}
