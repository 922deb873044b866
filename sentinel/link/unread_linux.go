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
	n := 0
	controlSocket(conn, func(fd uintptr) { n, _ = unix.IoctlGetInt(int(fd), unix.TIOCINQ) })
	return n > 0
}

// controlSocket calls f with the socket of conn, if it has one.
func controlSocket(conn net.Conn, f func(fd uintptr)) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }: // unwrap TLS
		controlSocket(c.NetConn(), f)
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(f)
		}
	}
}
