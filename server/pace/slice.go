package pace

import "time"

const (
	// sliceLeast is too short for a client to notice.
	sliceLeast = 100 * time.Microsecond
	// sliceShare bounds what a slice adds to a turn that takes long anyway: one part in sliceShare.
	sliceShare = 10
	// sliceMost bounds it after a turn that took very long.
	sliceMost = 5 * time.Millisecond
)

// Slice is how long a walk through all data may keep clients waiting in a turn of the loop, if the one before
// took last.
//
// Turns take long where commands do, the disk holds up writes, or others have the processors. With short slices
// the walk would hardly move then, and everybody who needs its end would wait for minutes.
func Slice(last time.Duration) time.Duration {
	return min(max(last/sliceShare, sliceLeast), sliceMost)
}
