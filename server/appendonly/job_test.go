package appendonly

import (
	"testing"
	"time"
)

// The loop flushes while the disk is quick. After one slow flush it does not, for longer the
// longer that took; further slow ones count anew.
func TestOneSlowFlushIsNoticed(t *testing.T) {
	a := File{doubts: FirstDoubts}
	const quick, slow = 200 * time.Microsecond, 50 * time.Millisecond
	for i, step := range []struct {
		took          time.Duration
		times, doubts int
	}{
		{quick, FirstDoubts - 1, 1}, {quick, 2, 0},
		{slow, 1, 200}, {quick, 150, 50}, {slow / 50 * 2, 1, 49}, {slow, 1, 200},
		{quick, 200, 0}, {11 * time.Millisecond, 1, 44},
	} {
		for range step.times {
			a.judge(step.took)
		}
		if a.doubts != step.doubts {
			t.Errorf("step %d: %d doubts, want %d", i, a.doubts, step.doubts)
		}
	}
}
