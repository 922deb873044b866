package appendonly

import (
	"testing"
	"time"
)

// Fsync runs inline while the disk is fast. A slow fsync disables that for a period proportional to its
// duration, and another slow one restarts the count. A single one that is only a little slow does not count.
func TestSlowFsyncDisablesInlineSync(t *testing.T) {
	a := inlineSync{fastSyncsNeeded: FirstDoubts}
	const fast, slow = 200 * time.Microsecond, 50 * time.Millisecond
	for i, step := range []struct {
		took          time.Duration
		times, doubts int
	}{
		{fast, FirstDoubts - 1, 1}, {fast, 2, 0},
		{slow, 1, 200}, {fast, 150, 50}, {slow / 50 * 2, 1, 49}, {slow, 1, 200},
		{fast, 200, 0}, {11 * time.Millisecond, 1, 0}, {fast, 1, 0}, {11 * time.Millisecond, 2, 44},
	} {
		for range step.times {
			a.recordLatency(step.took)
		}
		if a.fastSyncsNeeded != step.doubts {
			t.Errorf("step %d: fastSyncsNeeded = %d, want %d", i, a.fastSyncsNeeded, step.doubts)
		}
	}
}
