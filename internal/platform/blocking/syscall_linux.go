package blocking

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// Syscall is like [syscall.Syscall6], but releases the processor first. Between the two calls of the runtime,
// the stack must not grow and nothing may use the scheduler.
//
//go:uintptrescapes
//go:nosplit
//go:norace
//go:noinline
func Syscall(trap, a1, a2, a3, a4 uintptr) (int, error) {
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, a4, 0, 0)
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
