package migrate

import (
	"bytes"
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// repliesReady waits up to limit for the given number of reply lines and reports whether they arrived.
// It peeks without consuming them.
func repliesReady(c *net.TCPConn, lines int, limit time.Duration) (all bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	var buf [4 << 10]byte
	end := time.Now().Add(limit)
	_ = raw.Read(func(fd uintptr) bool {
		for left := limit; left > 0; left = time.Until(end) {
			wait := unix.NsecToTimespec(int64(left))
			ready := unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
			// Use a raw syscall so that the event loop keeps its P and does not have to wait for the Go
			// scheduler afterward.
			n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&ready)), 1, uintptr(unsafe.Pointer(&wait)), 0, 0, 0)
			if errno == unix.EINTR {
				continue
			}
			if errno != 0 || n < 1 {
				break
			}
			got, _, err := unix.Recvfrom(int(fd), buf[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
			if err != nil || got == 0 {
				break // the slow path reports the error
			}
			if all = bytes.Count(buf[:got], []byte("\r\n")) >= lines; all {
				break
			}
		}
		return true
	})
	return all
}
