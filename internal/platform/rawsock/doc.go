// Package rawsock reads and writes TCP connections without the Go scheduler's handling of system calls. Those
// calls never block, yet each would wake the runtime's monitor thread, and on a busy host move goroutines to
// another thread. That costs more than a small message does.
//
// It has no effect outside Linux, or with the race detector, which orders reads after writes only in package syscall.
package rawsock
