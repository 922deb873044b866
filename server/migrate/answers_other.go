//go:build !linux

package migrate

import (
	"net"
	"time"
)

// answersWithin does not wait: a goroutine does.
func answersWithin(*net.TCPConn, int, time.Duration) bool { return false }
