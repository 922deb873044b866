package migrate

import (
	"bytes"
	"net"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// answersWithin waits until that many lines have arrived, and reads nothing.
func answersWithin(c *net.TCPConn, lines int, limit time.Duration) (all bool) {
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
			// The runtime is not told of this wait: else the loop would often have to wait for a processor, too.
			n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&ready)), 1, uintptr(unsafe.Pointer(&wait)), 0, 0, 0)
			if errno == unix.EINTR {
				continue
			}
			if errno != 0 || n < 1 {
				break
			}
			got, _, err := unix.Recvfrom(int(fd), buf[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
			if err != nil || got == 0 {
				break // the caller finds out why, on a goroutine that can wait
			}
			if all = bytes.Count(buf[:got], []byte("\r\n")) >= lines; all {
				break
			}
		}
		return true
	})
	return all
}
