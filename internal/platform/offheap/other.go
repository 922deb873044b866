//go:build !(linux || darwin || freebsd || netbsd || openbsd)

package offheap

// New returns a page.
func New() *Page { return new(Page) }

// Huge returns some pages, at least one.
func Huge(int) []*Page { return []*Page{New()} }

// Free leaves p to the garbage collector.
func Free(*Page) {}
