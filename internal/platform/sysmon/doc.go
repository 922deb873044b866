// Package sysmon slows down the monitor thread of the Go runtime.
//
// Whenever a system call returns in a process that was idle, that thread polls every 20 µs until the process is idle
// again. For a server that wakes briefly for each request, these polls are a third of all context switches. The
// runtime has no setting for them, but Linux lets a thread's sleeps run late by its timer slack.
//
// The monitor thread also takes the processor away from a goroutine that blocks in a system call, and that then
// takes a few milliseconds. Event loops and fsync therefore release theirs; see package blocking.
package sysmon
