//go:build !failpoints

package failpoint

// Made reports whether this build makes m: never.
func Made(Mistake) bool { return false }
