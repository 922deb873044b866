//go:build !linux

package link

import "net"

// hasUnread does not know on this platform.
func hasUnread(conn net.Conn) bool {
	mem, ok := conn.(unreader)
	return ok && mem.Unread()
}
