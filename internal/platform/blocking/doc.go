// Package blocking makes system calls that are known to block.
//
// The Go scheduler expects a system call to return soon, and leaves the caller its processor (P). The runtime's
// monitor thread then polls, every 20 µs at first, until it can take that processor away. For an event loop that
// mostly waits, this costs more than its work.
package blocking
