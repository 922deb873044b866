//go:build linux

package sandbox

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// startThread returns a host that is not isolated yet. Its thread exits when h.calls is closed, which
// kills the host's processes and releases its network namespace and seccomp filter.
func startThread() *Host {
	h := &Host{calls: make(chan func())}
	go onDisposableThread(make(chan struct{}), func() {
		for call := range h.calls {
			call()
		}
	})
	return h
}

// onDisposableThread calls f on a thread that exits when f returns. It holds unsuitable threads until it
// has closed found, so that the scheduler must offer another.
func onDisposableThread(found chan struct{}, f func()) {
	runtime.LockOSThread()
	if threadIsDisposable() {
		close(found)
		f()
		return
	}
	defer runtime.UnlockOSThread()
	go onDisposableThread(found, f)
	<-found
}

// threadIsDisposable reports whether the calling thread can exit harmlessly. Go never ends the main thread.
// Any other may have started processes for unrelated goroutines, which Pdeathsig would kill.
func threadIsDisposable() bool {
	const ownChildrenOnly = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT | unix.WNOTHREAD
	return unix.Gettid() != unix.Getpid() && unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), ownChildrenOnly, nil) == unix.ECHILD
}
