package pace

import "time"

const (
	// minSlice is short enough that clients do not notice it.
	minSlice = 100 * time.Microsecond
	// sliceDivisor limits a time slice to 1/sliceDivisor of the previous iteration's duration.
	sliceDivisor = 10
	// maxSlice caps the time slice after a very long iteration.
	maxSlice = 5 * time.Millisecond
)

// Slice returns the time budget for a keyspace scan in one event-loop iteration, given the duration of
// the previous iteration.
//
// Iterations get long with slow commands, a slow disk or CPU contention. A fixed short slice would then
// starve the scan, and anything waiting for it would wait for minutes.
func Slice(last time.Duration) time.Duration {
	return min(max(last/sliceDivisor, minSlice), maxSlice)
}
