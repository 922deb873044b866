package waits

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestDeadline(t *testing.T) {
	const load, sync = "loading:1\r\nloading_loaded_bytes:%d\r\n", "master_sync_in_progress:1\r\nmaster_sync_read_bytes:%d\r\n"
	for name, tc := range map[string]struct {
		format string
		bytes  func(second int) int
		want   int // seconds
	}{
		"idle":            {"uptime_in_seconds:%d\r\n", func(s int) int { return s }, 10},
		"a load stalls":   {load, func(s int) int { return min(s, 100) }, 110},
		"a sync stalls":   {sync, func(s int) int { return min(s, 100) }, 110},
		"a sync restarts": {sync, func(s int) int { return (s-1)%20 + 1 }, maxPasses*20 + 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			second := func() int { return int(time.Since(began).Seconds()) }
			d := NewDeadline(10*time.Second, func() Sample {
				return Sample{"a": new(info.ParseServer(fmt.Sprintf(tc.format, tc.bytes(second())), began)).Progress()}
			})
			err := d.Run(t.Context(), io.EOF, func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) })
			if err != io.EOF || second() != tc.want {
				t.Errorf("%s: %v after %d s, want %d s", name, err, second(), tc.want)
			}
		})
	}
}

func TestOnlyAShrinkingLagIsProgress(t *testing.T) {
	for name, tc := range map[string]struct {
		lags []int64 // in MB
		want int
	}{
		"catching up":    {[]int64{90, 60, 30}, 2},
		"keeping pace":   {[]int64{90, 90, 90}, 0},
		"falling behind": {[]int64{30, 60, 90}, 0},
		"oscillating":    {[]int64{60, 30, 60, 30, 60, 30}, 1},
	} {
		var tracker ProgressTracker
		got := 0
		for i, lag := range tc.lags {
			s, master := Sample{}, int64(i+1)*100<<20
			if s.AddLag("a", master-lag<<20, master); tracker.Advanced(s) {
				got++
			}
		}
		if got != tc.want {
			t.Errorf("%s: progress in %d samples, want %d", name, got, tc.want)
		}
	}
}
