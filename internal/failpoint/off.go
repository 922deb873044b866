//go:build !failpoints

package failpoint

// Enabled always returns false in builds without the failpoints tag.
func Enabled(Bug) bool { return false }
