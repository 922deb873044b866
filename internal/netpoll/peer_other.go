//go:build !linux

package netpoll

// PeerClosed returns false: on this system, only a read shows that the peer has closed c.
func PeerClosed(Conn) bool { return false }

// Reset closes c. Only on Linux does it avoid TIME_WAIT.
func Reset(c Conn) { c.Close() }
