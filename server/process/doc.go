// Package process handles the operating system's view of the server: memory and CPU usage, the OOM
// killer score, and tuning of the Go garbage collector.
package process
