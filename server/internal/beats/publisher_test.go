package beats

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/heartbeat"
)

// Subscriptions that begin at different times are in phase after a second, without a longer gap or a burst.
func TestSubscriptionsShareAWakeup(t *testing.T) {
	for start := time.Duration(0); start < 2*heartbeat.Interval; start += time.Millisecond {
		at := start
		for range 10 {
			gap := untilNextBeat(at)
			if at += gap; gap > heartbeat.Interval || gap < heartbeat.Interval*9/10 {
				t.Fatalf("start at %v: gap of %v", start, gap)
			}
		}
		if at%heartbeat.Interval != 0 {
			t.Fatalf("start at %v: heartbeat at %v", start, at)
		}
	}
}
