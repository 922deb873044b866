package link

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Concurrent lookups are coalesced, results are cached, and the last address is used during a DNS
// outage.
func TestDNSCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups, changes atomic.Int32
		latency, answer, fails := 100*time.Millisecond, []string{"10.0.0.1", "10.0.0.2"}, error(nil)
		r := &Names{
			Lookup: func(ctx context.Context, host string) ([]string, error) {
				lookups.Add(1)
				select {
				case <-time.After(latency):
					return answer, fails
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			},
			News: func(_ context.Context, host, ip string) { changes.Add(1) },
		}
		resolves := true
		want := func(ip string, took time.Duration, wantLookups int32) {
			t.Helper()
			begun := time.Now()
			got, err := r.Resolve(t.Context(), "redis-1")
			if got != ip || (err == nil) != resolves || time.Since(begun) != took || lookups.Load() != wantLookups {
				t.Errorf("%q, %v after %v and %d lookups; want %q after %v and %d",
					got, err, time.Since(begun), lookups.Load(), ip, took, wantLookups)
			}
		}
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() { want("10.0.0.1", latency, 1) })
		}
		wg.Wait()
		want("10.0.0.1", 0, 1)
		time.Sleep(FreshName)
		answer = []string{"10.0.0.2", "10.0.0.1"} // reordering must not change the chosen address
		want("10.0.0.1", latency, 2)
		time.Sleep(FreshName)
		answer = []string{"10.0.0.3"}
		want("10.0.0.3", latency, 3)
		time.Sleep(FreshName)
		fails, resolves = errors.New("no name server"), false
		want("10.0.0.3", latency, 4)
		want("10.0.0.3", 0, 4)
		time.Sleep(FreshName)
		latency = time.Minute
		want("10.0.0.3", refreshTimeout, 5)
		if changes.Load() != 2 {
			t.Errorf("%d address changes reported, want 2", changes.Load())
		}
		if ip, err := r.Resolve(t.Context(), "::1"); ip != "::1" || err != nil || lookups.Load() != 5 {
			t.Errorf("%q, %v", ip, err)
		}
		latency = time.Millisecond
		if _, err := r.Resolve(t.Context(), "redis-2"); err == nil {
			t.Error("an unknown name resolved")
		}
	})
}
