package growth

import (
	"runtime"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// isLinear distinguishes quadratic from linear work, even if the work is very fast.
func TestLinear(t *testing.T) {
	spin := func(steps int) func() {
		return func() {
			for x := uint64(1); steps > 0; steps-- {
				if x = x*6364136223846793005 + 1; x == 0 {
					t.Error("cannot happen")
				}
			}
		}
	}
	if !isLinear(t, 100, func(n int) func() { return spin(n) }) {
		t.Error("linear work was reported as quadratic")
	}
	if isLinear(t, 100, func(n int) func() { return spin(100*n + n*n) }) {
		t.Error("quadratic work was not detected")
	}
}

// ProcessTime must advance, or every CPU time limit in other tests would pass vacuously.
func TestProcessTimeCountsWork(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if runtime.GOOS != "linux" {
		skip.Unsupported(t, "thread CPU time is measured only on Linux")
	}
	const work = 100 * time.Millisecond
	before := ProcessTime()
	for start := ThreadTime(); ThreadTime()-start < work; {
	}
	if took := ProcessTime() - before; took < work/2 {
		t.Errorf("a thread has used %v, and its process %v", work, took)
	}
}
