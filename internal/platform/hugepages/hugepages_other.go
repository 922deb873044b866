//go:build !linux

package hugepages

// Prefer does nothing here.
func Prefer([]byte) {}

// Heap does nothing here.
func Heap(int64) (done func()) { return func() {} }
