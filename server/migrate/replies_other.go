//go:build !linux

package migrate

import (
	"net"
	"time"
)

// repliesReady always returns false on this platform, so a background goroutine reads the replies.
func repliesReady(*net.TCPConn, int, time.Duration) bool { return false }
