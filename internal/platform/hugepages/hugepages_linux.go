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
	// worthwhile is how much memory is to be filled at least.
	worthwhile = 64 << 20
)

// Prefer asks for large pages behind p, which has not been touched.
func Prefer(p []byte) { _ = unix.Madvise(p, unix.MADV_HUGEPAGE) }

// Heap asks for large pages behind the next n bytes by which the Go heap grows. done ends
// that; what has been filled stays as it is.
//
// The heap grows at its end, so a piece of n bytes that is allocated and let go without having
// been touched is where it will grow.
func Heap(n int64) (done func()) {
	n = min(n, most())
	if n < worthwhile {
		return func() {}
	}
	at := free(int(n))
	advise(at, n, unix.MADV_HUGEPAGE)
	runtime.GC()                                          // gives it back
	return func() { advise(at, n, unix.MADV_NOHUGEPAGE) } // else pages that the heap returns come back
}

// free allocates n bytes that are not zeroed, hence not touched, and returns where they are.
// Nothing holds them.
func free(n int) (at uintptr) {
	var b strings.Builder
	b.Grow(n)
	b.WriteByte(0)
	return uintptr(unsafe.Pointer(unsafe.StringData(b.String())))
}

// advise tells the kernel about the whole pages from at on, which may have been unmapped.
func advise(at uintptr, n int64, advice int) {
	from := (at + pageBytes - 1) &^ (pageBytes - 1)
	to := (at + uintptr(n)) &^ (pageBytes - 1)
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, uintptr(advice))
}

// most is how much address space may be asked for without harm: the Go runtime ends the process
// if it does not get it.
func most() int64 {
	var info unix.Sysinfo_t
	var space unix.Rlimit
	strict, err := os.ReadFile("/proc/sys/vm/overcommit_memory")
	if err != nil || strings.HasPrefix(string(strict), "2") || unix.Sysinfo(&info) != nil ||
		unix.Getrlimit(unix.RLIMIT_AS, &space) != nil || space.Cur != math.MaxUint64 {
		return 0
	}
	return min(int64(info.Totalram)*int64(info.Unit), debug.SetMemoryLimit(-1)) / 2
}
