// Package offheap gets memory in pieces of 1 MiB, outside the Go heap where the platform allows: the
// collector neither scans it nor counts it in its goal. No pointer to the Go heap may lie in it.
package offheap

// Size is how many bytes a page has.
const Size = 1 << 20

// Page is a zeroed piece of memory.
type Page [Size]byte
