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

// A look-up serves everyone who asks meanwhile and for a moment after; when the name
// server is away the last answer does.
func TestNamesAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked, heard atomic.Int32
		takes, answer, fails := 100*time.Millisecond, []string{"10.0.0.1", "10.0.0.2"}, error(nil)
		r := &Names{
			Lookup: func(ctx context.Context, host string) ([]string, error) {
				asked.Add(1)
				select {
				case <-time.After(takes):
					return answer, fails
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			},
			News: func(_ context.Context, host, ip string) { heard.Add(1) },
		}
		resolves := true
		want := func(ip string, took time.Duration, questions int32) {
			t.Helper()
			begun := time.Now()
			got, err := r.Resolve(t.Context(), "redis-1")
			if got != ip || (err == nil) != resolves || time.Since(begun) != took || asked.Load() != questions {
				t.Errorf("%q, %v after %v and %d questions; want %q after %v and %d",
					got, err, time.Since(begun), asked.Load(), ip, took, questions)
			}
		}
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() { want("10.0.0.1", takes, 1) })
		}
		wg.Wait()
		want("10.0.0.1", 0, 1)
		time.Sleep(FreshName)
		answer = []string{"10.0.0.2", "10.0.0.1"} // the order means nothing
		want("10.0.0.1", takes, 2)
		time.Sleep(FreshName)
		answer = []string{"10.0.0.3"}
		want("10.0.0.3", takes, 3)
		time.Sleep(FreshName)
		fails, resolves = errors.New("no name server"), false
		want("10.0.0.3", takes, 4)
		want("10.0.0.3", 0, 4)
		time.Sleep(FreshName)
		takes = time.Minute
		want("10.0.0.3", staleName, 5)
		if heard.Load() != 2 {
			t.Errorf("%d news, want 2", heard.Load())
		}
		if ip, err := r.Resolve(t.Context(), "::1"); ip != "::1" || err != nil || asked.Load() != 5 {
			t.Errorf("%q, %v", ip, err)
		}
		takes = time.Millisecond
		if _, err := r.Resolve(t.Context(), "redis-2"); err == nil {
			t.Error("an unknown name stands for something")
		}
	})
}
