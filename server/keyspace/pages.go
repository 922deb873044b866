package keyspace

import (
	"unsafe"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// pageBytes is the unit in which memory is asked for and given back, for cells
// and for buckets.
//
// Huge pages would save a quarter of the time of a random access among five
// million keys, most of it misses of the TLB. But the kernel zeroes such a page
// whole when it is first touched: 5 to 8 ms on a virtual machine whose memory the
// host has yet to find, against 0.5 ms for the worst insertion without. So they
// are asked for only while a data set is loaded: see [Space.Fill].
const pageBytes = offheap.Size

// page is a zeroed piece of memory without pointers: see [pages.Page].
type page [pageBytes]byte

func newPage() *page { return (*page)(offheap.New()) }

func freePage(p *page) { offheap.Free((*offheap.Page)(p)) }

// pageStock is where pages come from while a data set is loaded. The kernel's huge pages are larger
// than ours, and it places mappings made in a row side by side: so some are mapped ahead.
type pageStock struct {
	open  bool
	pages []*offheap.Page
}

// mappedAhead is how many pages are mapped at once.
const mappedAhead = 32

func (l *pageStock) page() *page {
	if !l.open {
		return newPage()
	}
	if len(l.pages) == 0 {
		l.pages = offheap.Huge(mappedAhead)
	}
	last := len(l.pages) - 1
	p := l.pages[last]
	l.pages = l.pages[:last]
	return (*page)(p)
}

// close gives back what was not used.
func (l *pageStock) close() {
	for _, p := range l.pages {
		offheap.Free(p)
	}
	*l = pageStock{}
}

// asSegment views a page as buckets. This and asPage are all that is unsafe here:
// buckets hold no pointers, and pages are aligned better than they are.
func (p *page) asSegment() *segment { return (*segment)(unsafe.Pointer(p)) }

// asPage is the inverse of asSegment.
func (s *segment) asPage() *page { return (*page)(unsafe.Pointer(s)) }
