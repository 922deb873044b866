//go:build linux || darwin || freebsd || netbsd || openbsd

package offheap

import (
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/hugepages"
)

// New maps a page. The kernel zeroes it lazily, so it costs nothing until used and causes no long
// pause. If mmap fails, for example at the limit on mappings, New falls back to the Go heap, which
// aborts the process if memory is exhausted.
func New() *Page {
	b, err := mapPage()
	if err != nil {
		return new(Page)
	}
	return (*Page)(b)
}

func mapPage() ([]byte, error) {
	return syscall.Mmap(-1, 0, Size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
}

// Huge maps between 1 and n pages, backed by transparent huge pages if available.
func Huge(n int) (pages []*Page) {
	var mapped [][]byte
	for range n {
		if b, err := mapPage(); err == nil {
			mapped = append(mapped, b)
		}
	}
	for _, b := range mapped { // slicing a *Page would touch it and fault in a small page
		hugepages.Prefer(b)
		pages = append(pages, (*Page)(b))
	}
	if len(pages) == 0 {
		pages = append(pages, New())
	}
	return pages
}

// Free unmaps p. Munmap rejects a page from the Go heap, which is left to the garbage collector.
func Free(p *Page) {
	if p != nil { // avoids the implicit nil check, whose read would fault the page in
		_ = syscall.Munmap(p[:])
	}
}
