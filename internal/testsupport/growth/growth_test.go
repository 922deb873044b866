package growth

import (
	"runtime"
	"testing"
	"time"
)

// A square is told from work that grows as it should, however fast that is.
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
		t.Error("n is no square")
	}
	if isLinear(t, 100, func(n int) func() { return spin(100*n + n*n) }) {
		t.Error("a square is not found")
	}
}

// A clock that stood still would let every limit on work pass.
func TestProcessTimeCountsWork(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells what a thread has used")
	}
	const work = 100 * time.Millisecond
	before := ProcessTime()
	for start := ThreadTime(); ThreadTime()-start < work; {
	}
	if took := ProcessTime() - before; took < work/2 {
		t.Errorf("a thread has used %v, and its process %v", work, took)
	}
}
