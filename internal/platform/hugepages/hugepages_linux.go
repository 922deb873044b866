package hugepages

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	pageBytes = 2 << 20
	// minHeapBytes is the smallest size for which Heap requests huge pages.
	minHeapBytes = 64 << 20
)

// Prefer requests huge pages for p, which must not have been accessed yet.
func Prefer(p []byte) { _ = unix.Madvise(p, unix.MADV_HUGEPAGE) }

// Heap requests huge pages for the next n bytes of Go heap growth. Calling done cancels the request;
// pages already filled are unaffected.
//
// To find the address range, Heap allocates n bytes and releases them untouched. The heap then grows
// into that range.
func Heap(n int64) (done func()) {
	n = min(n, maxProbeBytes())
	if n < minHeapBytes {
		return func() {}
	}
	at := probeHeap(int(n))
	advise(at, n, unix.MADV_HUGEPAGE)
	runtime.GC() // frees the probe allocation
	// Cancel the huge page request afterward, or the kernel would repopulate pages that the Go runtime
	// has released.
	return func() { advise(at, n, unix.MADV_NOHUGEPAGE) }
}

// probeHeap allocates n bytes without zeroing or retaining them, and returns their address.
func probeHeap(n int) (at uintptr) {
	var b strings.Builder
	b.Grow(n)
	b.WriteByte(0)
	return uintptr(unsafe.Pointer(unsafe.StringData(b.String())))
}

// advise calls madvise on the whole huge pages in [at, at+n). It ignores errors, because the range may
// be unmapped.
func advise(at uintptr, n int64, advice int) {
	from := (at + pageBytes - 1) &^ (pageBytes - 1)
	to := (at + uintptr(n)) &^ (pageBytes - 1)
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, uintptr(advice))
}

// maxProbeBytes returns how much address space is safe to allocate. The Go runtime aborts the process
// if an allocation fails.
func maxProbeBytes() int64 {
	var info unix.Sysinfo_t
	var space unix.Rlimit
	strict, err := os.ReadFile("/proc/sys/vm/overcommit_memory")
	if err != nil || strings.HasPrefix(string(strict), "2") || unix.Sysinfo(&info) != nil ||
		unix.Getrlimit(unix.RLIMIT_AS, &space) != nil || space.Cur != math.MaxUint64 {
		return 0
	}
	return min(int64(info.Totalram)*int64(info.Unit), debug.SetMemoryLimit(-1)) / 2
}
