package keyspace

import (
	"unsafe"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// pageBytes is the allocation granularity for cells and buckets.
//
// Huge pages would cut the time of a random access among five million keys by a quarter, mostly by
// avoiding TLB misses. But the kernel zeroes a whole huge page on first touch, which takes 5 to 8 ms on
// a VM whose memory the host has not yet backed; without them the slowest insertion takes 0.5 ms. Huge
// pages are therefore used only while loading a dataset; see [Space.Fill].
const pageBytes = offheap.Size

// page is a zeroed, pointer-free block of off-heap memory.
type page [pageBytes]byte

func newPage() *page { return (*page)(offheap.New()) }

func freePage(p *page) { offheap.Free((*offheap.Page)(p)) }

// pagePool supplies pages while a dataset is loading. A kernel huge page spans several of our pages,
// and consecutive mappings are adjacent, so the pool maps pages in batches.
type pagePool struct {
	open  bool
	pages []*offheap.Page
}

// mapBatchPages is the number of pages mapped per batch.
const mapBatchPages = 32

func (l *pagePool) page() *page {
	if !l.open {
		return newPage()
	}
	if len(l.pages) == 0 {
		l.pages = offheap.Huge(mapBatchPages)
	}
	last := len(l.pages) - 1
	p := l.pages[last]
	l.pages = l.pages[:last]
	return (*page)(p)
}

// close frees the unused pages.
func (l *pagePool) close() {
	for _, p := range l.pages {
		offheap.Free(p)
	}
	*l = pagePool{}
}

// asSegment reinterprets a page as an array of buckets. The cast is safe because buckets contain no
// pointers and pages have stricter alignment than buckets.
func (p *page) asSegment() *segment { return (*segment)(unsafe.Pointer(p)) }

// asPage is the inverse of asSegment.
func (s *segment) asPage() *page { return (*page)(unsafe.Pointer(s)) }
