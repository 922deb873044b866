//go:build !linux

package hugepages

// Prefer is a no-op on this platform.
func Prefer([]byte) {}

// Heap is a no-op on this platform.
func Heap(int64) (done func()) { return func() {} }
