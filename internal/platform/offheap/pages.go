// Package offheap allocates 1 MiB pages, outside the Go heap where the platform allows. The garbage
// collector neither scans them nor counts them toward its heap goal. They must not contain Go pointers.
package offheap

// Size is the page size in bytes.
const Size = 1 << 20

// Page is a block of memory, initially zero.
type Page [Size]byte
