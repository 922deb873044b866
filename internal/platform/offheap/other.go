//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package offheap

// New allocates a page on the Go heap.
func New() *Page { return new(Page) }

// Huge returns a single ordinary page on this platform.
func Huge(int) []*Page { return []*Page{New()} }

// Free leaves p to the garbage collector.
func Free(*Page) {}
