// Package process is the server's process as the system sees it: its memory and processor time, how ready
// the kernel is to end it, and how Go collects its garbage.
package process
