package growth

import (
	"syscall"
	"time"
	"unsafe"
)

// ThreadTime returns the CPU time used by the calling thread. The caller must lock its goroutine to the
// thread.
func ThreadTime() time.Duration {
	const threadClock = 3 // CLOCK_THREAD_CPUTIME_ID
	var ts syscall.Timespec
	if _, _, e := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, threadClock, uintptr(unsafe.Pointer(&ts)), 0); e != 0 {
		panic("growth: " + e.Error())
	}
	return time.Duration(ts.Nano())
}
