package search

import (
	"errors"
	"math/bits"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// ErrFull is returned when an index exhausts the 32 GiB that its references can address.
var ErrFull = errors.New("the index is full")

const (
	unitBytes  = 8
	unitsShift = 17 // a page holds 2^17 units of 8 bytes
	unitMask   = 1<<unitsShift - 1
	maxUnits   = 8192
	// pageUnits reserves one unit of padding at the end of each page, so that an 8-byte load at any
	// allocated byte stays in bounds.
	pageUnits = offheap.Size/unitBytes - 1
	// maxPages is the number of pages that a 32-bit reference can address.
	maxPages       = 1 << (32 - unitsShift)
	numSizeClasses = 8*9 + 16
)

// arena is an index's off-heap allocator. A reference is an address in 8-byte units; 0 is the nil
// reference.
type arena struct {
	pages     []*offheap.Page
	top, end  uint32                 // never-allocated range of the current page
	freeLists [numSizeClasses]uint32 // freed large chunks, by size class
	small     slabAllocator
	used      int64 // bytes in use, including free space in slabs
	payload   int64 // bytes in use, excluding free space in slabs

	// Totals over all posting lists.
	postings, blocks        int
	positions, positionBits int // word positions, and the bits encoding them and their counts
}

// classOf returns the size class for n 8-byte units and that class's size in units: 1 to 16, then 18,
// 20, …, 32, 36, …
func classOf(n int) (class, units int) {
	b := max(bits.Len(uint(n-1))-4, 0) // eight sizes for each power of two
	steps := (n + 1<<b - 1) >> b
	return 8*b + steps - 1, steps << b
}

// allocSize returns n bytes rounded up to the size class.
func allocSize(n int) int {
	_, units := classOf((n + unitBytes - 1) / unitBytes)
	return units * unitBytes
}

// exhausted reports whether the arena is too close to its limit to accept another document.
func (m *arena) exhausted() bool { return len(m.pages) >= maxPages-64 }

// alloc allocates at least n zeroed bytes and returns the reference and actual size.
func (m *arena) alloc(n int) (ref uint32, size int) {
	ref, size = m.allocNoZero(n)
	clear(m.bytes(ref, size))
	return ref, size
}

// allocNoZero is like alloc but does not zero the memory.
func (m *arena) allocNoZero(n int) (ref uint32, size int) {
	class, units := classOf((n + unitBytes - 1) / unitBytes)
	m.payload += int64(units) * unitBytes
	if units <= maxSmallUnits {
		return m.allocSmall(class, uint32(units)), units * unitBytes
	}
	m.used += int64(units) * unitBytes
	if ref = m.freeLists[class]; ref != 0 {
		m.freeLists[class] = *(*uint32)(m.at(ref))
		return ref, units * unitBytes
	}
	if m.top+uint32(units) > m.end {
		m.newPage()
	}
	ref = m.top
	m.top += uint32(units)
	return ref, units * unitBytes
}

// newPage starts a new page after moving the remainder of the current one to the free lists.
func (m *arena) newPage() {
	for m.end-m.top >= 2*maxSmallUnits {
		units := min(maxUnits, 1<<(bits.Len32(m.end-m.top)-1))
		m.used += int64(units) * unitBytes
		m.payload += int64(units) * unitBytes
		m.release(m.top, units*unitBytes)
		m.top += uint32(units)
	}
	m.top, m.end = m.addPage()
}

// addPage maps a page and returns its usable address range [first, end), in 8-byte units.
func (m *arena) addPage() (first, end uint32) {
	first = uint32(len(m.pages)) << unitsShift
	m.pages = append(m.pages, offheap.New())
	return max(first, 1), first + pageUnits // reference 0 is reserved for nil
}

// release frees an allocation of n bytes.
func (m *arena) release(ref uint32, n int) {
	class, units := classOf((n + unitBytes - 1) / unitBytes)
	m.payload -= int64(units) * unitBytes
	if units <= maxSmallUnits {
		m.freeSmall(ref)
		return
	}
	m.used -= int64(units) * unitBytes
	*(*uint32)(m.at(ref)) = m.freeLists[class]
	m.freeLists[class] = ref
}

// at returns the address of ref. Callers may cast it to a struct pointer, because the structs contain
// no pointers and all allocations are 8-byte aligned.
func (m *arena) at(ref uint32) unsafe.Pointer {
	return unsafe.Pointer(&m.pages[ref>>unitsShift][ref&unitMask*unitBytes])
}

// bytes returns the n bytes starting at ref.
func (m *arena) bytes(ref uint32, n int) []byte {
	from := int(ref&unitMask) * unitBytes
	return m.pages[ref>>unitsShift][from : from+n : from+n]
}

// close frees all pages, invalidating every reference and slice into the arena.
func (m *arena) close() {
	for _, p := range m.pages {
		offheap.Free(p)
	}
	*m = arena{}
}
