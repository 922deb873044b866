//go:build !race

// The race detector has memory of its own, whose page faults would be counted.

package offheap

import (
	"runtime"
	"syscall"
	"testing"
)

// Each load of a data set ends by giving back the pages that were mapped ahead.
func TestUnusedPagesAreNeverTouched(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const n = 512
	before := faults(t)
	for _, p := range append(Huge(n-1), New()) {
		Free(p)
	}
	if got := faults(t) - before; got >= n/4 {
		t.Errorf("%d page faults for %d pages that nobody used", got, n)
	}
}

// faults is how often the kernel had to find memory for this thread.
func faults(t *testing.T) int {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &usage); err != nil {
		t.Fatal(err)
	}
	return int(usage.Minflt)
}
