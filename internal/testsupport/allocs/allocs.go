// Package allocs measures the Go heap for tests.
//
// The runtime counts for the whole process, so every function panics in a parallel test. No result depends
// on when the garbage collector runs.
package allocs

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// PerCall returns how many objects a call of f allocates in the steady state, rounded down. It is the lowest
// of three averages over that many calls, because background goroutines and timed work only ever add.
func PerCall(calls int, f func()) int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would empty sync.Pools
	lowest := testing.AllocsPerRun(calls, f)
	for try := 1; try < 3 && lowest > 0; try++ {
		lowest = min(lowest, testing.AllocsPerRun(calls, f))
	}
	return int(lowest)
}

// Bytes returns how much all goroutines allocate during one call of f, starting with empty sync.Pools.
func Bytes(f func()) int {
	before := collect()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	f()
	var after runtime.MemStats
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// Live returns the size of all reachable objects.
func Live() int { return int(collect().HeapAlloc) }

func collect() (stats runtime.MemStats) {
	testing.AllocsPerRun(1, func() {}) // panics if parallel tests are running
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its objects for one collection
	runtime.ReadMemStats(&stats)
	return stats
}
