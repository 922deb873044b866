package growth

import (
	"syscall"
	"time"
	"unsafe"
)

// ThreadTime is the processor time that the thread has used. What it waits for, as when other
// processes have the processor, is not in it. Lock the goroutine to its thread.
func ThreadTime() time.Duration {
	const threadClock = 3 // CLOCK_THREAD_CPUTIME_ID
	var ts syscall.Timespec
	if _, _, e := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, threadClock, uintptr(unsafe.Pointer(&ts)), 0); e != 0 {
		panic("growth: " + e.Error())
	}
	return time.Duration(ts.Nano())
}
