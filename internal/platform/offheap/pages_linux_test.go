//go:build !race

// This file is excluded from race builds, because the detector's shadow memory would add page faults.

package offheap

import (
	"runtime"
	"syscall"
	"testing"
)

// Mapping and freeing unused pages does not fault them in. Every dataset load ends by freeing such
// pages.
func TestUnusedPagesAreNeverTouched(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const n = 512
	before := faults(t)
	for _, p := range append(Huge(n-1), New()) {
		Free(p)
	}
	if got := faults(t) - before; got >= n/4 {
		t.Errorf("%d page faults for %d unused pages", got, n)
	}
}

// faults returns the calling thread's minor page fault count.
func faults(t *testing.T) int {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &usage); err != nil {
		t.Fatal(err)
	}
	return int(usage.Minflt)
}
