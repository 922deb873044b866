//go:build linux || darwin || freebsd || netbsd || openbsd

package offheap

import (
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/hugepages"
)

// New maps a page. The kernel zeroes it as it is touched, so a page costs
// nothing until it is used, and no pause when it is. Where mapping fails (there
// is a limit to the number of mappings), the Go heap is asked instead, which
// ends the process if there is no memory at all.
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

// Huge maps up to n pages, at least one, in huge pages of the kernel if it has any.
func Huge(n int) (pages []*Page) {
	var mapped [][]byte
	for range n {
		if b, err := mapPage(); err == nil {
			mapped = append(mapped, b)
		}
	}
	for _, b := range mapped { // a *Page would be touched by slicing it, and stay small
		hugepages.Prefer(b)
		pages = append(pages, (*Page)(b))
	}
	if len(pages) == 0 {
		pages = append(pages, New())
	}
	return pages
}

// Free gives p back. A page that came from the Go heap is not known to
// Munmap, and goes the way of all garbage.
func Free(p *Page) {
	if p != nil { // else slicing checks it by reading, and the kernel has to find memory for that
		_ = syscall.Munmap(p[:])
	}
}
