package sysmon

import (
	"os"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// slack is half of the monitor thread's own longest sleep.
	slack = 5 * time.Millisecond
	// defaultSlack is the kernel's.
	defaultSlack = 50 * time.Microsecond
	// A thread that the monitor starts inherits its slack. With minThreads in reserve, it rarely has to.
	minThreads, maxThreads = 8, 24
)

// Relax raises the timer slack of the monitor thread, and reports whether it succeeded. Otherwise nothing has changed,
// as with cgo or without /proc. Call it first in main, before any goroutine blocks in a system call.
//
// An unprivileged thread can change only its own slack, and no code can be run on the monitor thread alone. So Relax
// changes all threads, and then restores those that run goroutines.
func Relax() bool {
	usual, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if usual == int(slack) { // inherited from a parent's thread that its monitor had started
		usual = int(defaultSlack)
	}
	if err != nil || usual == 0 || usual > int(slack) {
		return false
	}
	// With one processor, no thread starts another to look for work, which would pass on the raised slack.
	defer restoreProcessors(runtime.GOMAXPROCS(1))
	if !setForAll(int(slack)) {
		return false
	}
	if !restoreWorkers(usual) {
		setForAll(usual)
		return false
	}
	return true
}

func setForAll(nanoseconds int) bool {
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(nanoseconds), 0)
	return errno == 0
}

func restoreProcessors(n int) {
	if os.Getenv("GOMAXPROCS") != "" {
		runtime.GOMAXPROCS(n)
	} else {
		runtime.SetDefaultGOMAXPROCS() // it follows changes of the CPU limit
	}
}

// restoreWorkers occupies one thread after another with a goroutine that sets its slack, until only the monitor thread
// is left.
func restoreWorkers(nanoseconds int) bool {
	threads, _ := os.ReadDir("/proc/self/task") // without a list, the loop fails
	occupy := func() {
		// This call has just worked on all threads. It comes first, because the first LockOSThread starts the
		// thread from which the runtime then clones new ones.
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(nanoseconds), 0, 0, 0)
		runtime.LockOSThread()
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(nanoseconds), 0, 0, 0)
		threads = slices.DeleteFunc(threads, func(t os.DirEntry) bool { return t.Name() == strconv.Itoa(unix.Gettid()) })
	}
	occupy()
	defer runtime.UnlockOSThread()
	occupied, done := make(chan struct{}), make(chan struct{})
	defer close(done)
	for count := 2; count <= maxThreads; count++ {
		go func() {
			if count > minThreads {
				time.Sleep(time.Millisecond) // moves to the thread that waits for timers
			}
			occupy()
			defer runtime.UnlockOSThread()
			occupied <- struct{}{}
			<-done
		}()
		<-occupied
		if len(threads) == 1 && count >= minThreads {
			return true
		}
	}
	return false
}
