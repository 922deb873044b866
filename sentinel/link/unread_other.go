//go:build !linux

package link

import "net"

// hasUnread always returns false for real sockets on this platform.
func hasUnread(conn net.Conn) bool {
	mem, ok := conn.(unreadReporter)
	return ok && mem.Unread()
}
