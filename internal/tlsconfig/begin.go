package tlsconfig

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// recordHandshake is the first byte that a client of TLS sends. No command begins with it.
const recordHandshake = 0x16

// firstWord is how long a port that speaks both waits for a client to begin. A client of TLS
// begins at once; one that says nothing has no question yet.
const firstWord = 3 * time.Second

// BeginsTLS waits for the first byte of a socket, without taking it, and reports whether it is
// one of TLS. A port that speaks both asks this: while a set changes from plain connections to
// TLS, or back, one process at a time, each reaches all others as it is used to.
func BeginsTLS(nc net.Conn) bool {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil || nc.SetReadDeadline(time.Now().Add(firstWord)) != nil {
		return false
	}
	var b [1]byte
	_ = raw.Read(func(fd uintptr) bool {
		_, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		return err != unix.EAGAIN && err != unix.EINTR
	})
	_ = nc.SetReadDeadline(time.Time{})
	return b[0] == recordHandshake
}
