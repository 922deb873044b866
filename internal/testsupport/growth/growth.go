// Package growth helps tests detect quadratic complexity: ten times as many clients or keys should cost
// about ten times as much, not a hundred.
//
// It measures thread CPU time to exclude other processes, and takes the best of several runs to reduce
// noise from CPU caches and the garbage collector.
package growth

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

const (
	// linearRatio is the cost ratio accepted outright for a tenfold input. It exceeds 10 because larger
	// inputs cause more cache misses.
	linearRatio = 15
	// If the cost ratio exceeds linearRatio, it is remeasured with twice the input, up to maxTries
	// times. Quadratic work then exceeds quadraticRatio, which cache contention alone does not (35 has
	// been observed). Failing early takes two such results in a row, because a busy host can distort
	// one.
	quadraticRatio, maxTries = 50, 4
	// minCost is the shortest duration that can be measured reliably.
	minCost = 300 * time.Microsecond
	// maxSetupTime limits the CPU time of one call to prepare.
	maxSetupTime = 10 * time.Second
)

// Linear fails the test if the work for 10n items costs far more than ten times the work for n. It
// increases n if the work is too fast to measure, and subtracts the fixed cost measured for one item.
// prepare sets up the items and returns the function to measure, which runs once.
func Linear(t *testing.T, n int, prepare func(n int) (work func())) {
	t.Helper()
	if raceEnabled {
		skip.Unsupported(t, "the race detector distorts timings")
	}
	if !isLinear(t, n, prepare) {
		t.Error("cost grows faster than linearly")
	}
}

func isLinear(t *testing.T, n int, prepare func(n int) (work func())) bool {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	once := func(n int) time.Duration {
		start := ThreadTime()
		work := prepare(n)
		if took := ThreadTime() - start; took > maxSetupTime {
			t.Fatalf("setup took %v for %d items", took, n)
		}
		runtime.GC()
		start = ThreadTime()
		work()
		return ThreadTime() - start
	}
	fixed := min(once(1), once(1))
	cost := func(n int) time.Duration { return min(once(n), once(n)) - fixed }
	smallCost := cost(n)
	for ; smallCost < minCost; smallCost = cost(n) {
		n *= 2
	}
	for try, exceededBefore := 1, false; ; try++ {
		largeCost := cost(10 * n)
		ratio := float64(largeCost) / float64(smallCost)
		t.Logf("%d cost %v, %d cost %v: %.1f times as much", n, smallCost, 10*n, largeCost, ratio)
		if ratio <= linearRatio || try == maxTries || exceededBefore && ratio > quadraticRatio {
			return ratio <= quadraticRatio
		}
		exceededBefore = ratio > quadraticRatio
		n *= 2
		smallCost = cost(n)
	}
}
