package netpoll

import (
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The Go scheduler expects a system call to return soon. The caller keeps its processor (P) for 10 ms, and
// meanwhile the runtime's monitor thread wakes about 60 times. That costs several times as much as the work
// of an idle event loop, which therefore releases its processor before it waits.

const (
	// idleWait is the average wait from which an event loop is idle.
	idleWait = 2 * time.Millisecond
	// maxWaitSample limits the weight of one wait. A single pause does not make a busy loop idle, and an idle
	// one is busy after 16 short waits.
	maxWaitSample = 14 * time.Millisecond
)

// waitAverage is the moving average of an event loop's blocking waits.
type waitAverage time.Duration

func (a *waitAverage) add(wait time.Duration) { *a += (waitAverage(min(wait, maxWaitSample)) - *a) / 8 }

func (a *waitAverage) idle() bool { return time.Duration(*a) >= idleWait }

// releasingWait calls epoll_wait without a processor. Between the two calls of the runtime, the stack must not
// grow and nothing may use the scheduler, as in syscall.Syscall6.
//
//go:nosplit
//go:norace
//go:noinline
func (e *epoll) releasingWait(ms int) (int, error) {
	epfd, evs := uintptr(e.epfd), unsafe.Pointer(&e.evs)
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, epfd, uintptr(evs), maxEvents, uintptr(ms), 0, 0)
	exitsyscall()
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// The runtime keeps these two functions available to other modules: https://go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
