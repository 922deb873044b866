// Package tick aligns periodic work, so that it shares wake-ups. Waking a process costs more than most of that work.
//
// Ticks fall on multiples of [Period] on the wall clock. Hosts with synchronized clocks therefore tick together, and
// a sentinel gets the heartbeats of all servers in one burst. Nothing depends on that for correctness.
package tick

import (
	"context"
	"time"
)

// Period is the time between ticks.
const Period = 100 * time.Millisecond

// Delay shortens d, so that a wait from now ends on a tick. It never lengthens d, and takes off at most a tenth, so
// short intervals reach the tick over several repetitions. Those below Period are unchanged.
func Delay(now time.Time, d time.Duration) time.Duration {
	if d < Period {
		return d
	}
	past := time.Duration(now.Add(d).Nanosecond()) % Period
	return d - min(past, d/10)
}

// Sleep waits for the [Delay] of d or for wake, which may be nil. It reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	select {
	case <-time.After(Delay(time.Now(), d)):
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
