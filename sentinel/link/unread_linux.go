package link

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasUnread reports whether the socket's receive buffer has data, without consuming it.
func hasUnread(conn net.Conn) bool {
	if mem, ok := conn.(unreadReporter); ok {
		return mem.Unread()
	}
	if above, ok := conn.(interface{ NetConn() net.Conn }); ok { // unwrap TLS to reach the socket
		return hasUnread(above.NetConn())
	}
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	n := 0
	_ = raw.Control(func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	return n > 0
}
