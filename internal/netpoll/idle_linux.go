package netpoll

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/blocking"
)

const (
	// idleWait is the average wait from which an event loop is idle, and never holds its processor while it waits.
	idleWait = 2 * time.Millisecond
	// maxWaitSample limits the weight of one wait. A single pause does not make a busy loop idle, and an idle
	// one is busy after 16 short waits.
	maxWaitSample = 14 * time.Millisecond
)

// waitAverage is the moving average of an event loop's blocking waits.
type waitAverage time.Duration

func (a *waitAverage) add(wait time.Duration) { *a += (waitAverage(min(wait, maxWaitSample)) - *a) / 8 }

func (a *waitAverage) idle() bool { return time.Duration(*a) >= idleWait }

// releasingWait calls epoll_wait without a processor.
func (e *epoll) releasingWait(ms int) (int, error) {
	return blocking.Syscall(unix.SYS_EPOLL_PWAIT, uintptr(e.epfd), uintptr(unsafe.Pointer(&e.evs)), maxEvents, uintptr(ms))
}
