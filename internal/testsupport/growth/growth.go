// Package growth is for tests. It finds work that costs the square of what it is done for: ten
// times as many clients, or keys, may cost ten times as much, and not a hundred times.
//
// It compares processor time of the thread, so other processes do not disturb it, and takes
// the best of several tries, so that the caches of the processor and the collector of garbage
// do not, either.
package growth

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

const (
	// most is how much more ten times as many may cost: more than 10, since what is more does
	// not fit the caches of the processor as well.
	most = 15
	// What costs more than that is measured again with twice as many, up to tries times. A
	// square is past surely by then, which caches that others fill do not explain (35 was
	// seen); twice running is enough, and once is not: a busy machine may disturb a measurement.
	surely, tries = 50, 4
	// enough is what the smaller number should cost at least, to be measured well.
	enough = 300 * time.Microsecond
	// patience is what making the things may cost.
	patience = 10 * time.Second
)

// Linear fails the test if work for ten times n things costs much more than ten times what it
// costs for n, or for a larger number if that is too fast to tell. What it costs for one is
// taken off both. prepare makes the things, and returns the work that is measured, which runs
// once.
func Linear(t *testing.T, n int, prepare func(n int) (work func())) {
	t.Helper()
	if raced {
		t.Skip("measured without the race detector")
	}
	if !isLinear(t, n, prepare) {
		t.Error("this grows faster than the work")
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
		if took := ThreadTime() - start; took > patience {
			t.Fatalf("it costs %v to make %d of them", took, n)
		}
		runtime.GC()
		start = ThreadTime()
		work()
		return ThreadTime() - start
	}
	fixed := min(once(1), once(1))
	cost := func(n int) time.Duration { return min(once(n), once(n)) - fixed }
	few := cost(n)
	for ; few < enough; few = cost(n) {
		n *= 2
	}
	for try, past := 1, false; ; try++ {
		many := cost(10 * n)
		times := float64(many) / float64(few)
		t.Logf("%d cost %v, %d cost %v: %.1f times as much", n, few, 10*n, many, times)
		if times <= most || try == tries || past && times > surely {
			return times <= surely
		}
		past = times > surely
		n *= 2
		few = cost(n)
	}
}
