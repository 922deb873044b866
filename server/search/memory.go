package search

import (
	"errors"
	"math/bits"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// ErrFull means that an index has no reference left for more memory: it reaches 32 GiB.
var ErrFull = errors.New("the index is full")

const (
	unitBytes  = 8
	unitsShift = 17 // 2^17 units are a page
	unitMask   = 1<<unitsShift - 1
	maxUnits   = 8192
	// pageUnits leaves one out at the end of each page, so that eight bytes can be read from any byte on.
	pageUnits = offheap.Size/unitBytes - 1
	// pagesMost is how many pages references reach.
	pagesMost = 1 << (32 - unitsShift)
	// classes is how many sizes of memory there are.
	classes = 8*9 + 16
)

// memory is where an index lies. A reference is the number of a unit of eight bytes; zero is none.
type memory struct {
	pages    []*offheap.Page
	top, end uint32          // units of a page that were never taken
	free     [classes]uint32 // what was given back: large pieces
	small    frames
	used     int64 // bytes, with what is free in frames
	payload  int64 // bytes, without it

	// Of all lists:
	postings, blocks  int
	places, placeBits int // positions of words, and the bits for these and their number
}

// classOf returns the class of sizes that n units belong to, and how many units it has: 1 to 8, 10, 12, 14,
// 16, 20, 24, …
func classOf(n int) (class, units int) {
	b := max(bits.Len(uint(n-1))-4, 0) // eight sizes for each power of two
	steps := (n + 1<<b - 1) >> b
	return 8*b + steps - 1, steps << b
}

// sizeOf returns how many bytes there are for who takes n.
func sizeOf(n int) int {
	_, units := classOf((n + unitBytes - 1) / unitBytes)
	return units * unitBytes
}

// exhausted reports whether there is no room for a document of any size.
func (m *memory) exhausted() bool { return len(m.pages) >= pagesMost-64 }

// take returns memory for n bytes, zeroed, and how many it has.
func (m *memory) take(n int) (ref uint32, size int) {
	ref, size = m.takeDirty(n)
	clear(m.bytes(ref, size))
	return ref, size
}

// takeDirty is take for what will be written over at once.
func (m *memory) takeDirty(n int) (ref uint32, size int) {
	class, units := classOf((n + unitBytes - 1) / unitBytes)
	m.payload += int64(units) * unitBytes
	if units <= smallMost {
		return m.takeSmall(class, uint32(units)), units * unitBytes
	}
	m.used += int64(units) * unitBytes
	if ref = m.free[class]; ref != 0 {
		m.free[class] = *(*uint32)(m.at(ref))
		return ref, units * unitBytes
	}
	if m.top+uint32(units) > m.end {
		m.newPage()
	}
	ref = m.top
	m.top += uint32(units)
	return ref, units * unitBytes
}

// newPage begins another page. What is left of the last is given to the lists of free memory.
func (m *memory) newPage() {
	for m.end-m.top >= 2*smallMost {
		units := min(maxUnits, 1<<(bits.Len32(m.end-m.top)-1))
		m.used += int64(units) * unitBytes
		m.payload += int64(units) * unitBytes
		m.give(m.top, units*unitBytes)
		m.top += uint32(units)
	}
	m.top, m.end = m.addPage()
}

// addPage returns the first unit of another page, and the one behind the last.
func (m *memory) addPage() (first, end uint32) {
	first = uint32(len(m.pages)) << unitsShift
	m.pages = append(m.pages, offheap.New())
	return max(first, 1), first + pageUnits // reference 0 is none
}

// give takes back what take returned for n bytes.
func (m *memory) give(ref uint32, n int) {
	class, units := classOf((n + unitBytes - 1) / unitBytes)
	m.payload -= int64(units) * unitBytes
	if units <= smallMost {
		m.giveSmall(ref)
		return
	}
	m.used -= int64(units) * unitBytes
	*(*uint32)(m.at(ref)) = m.free[class]
	m.free[class] = ref
}

// at returns the address that ref stands for. Callers convert it to a pointer to a struct. That is safe since
// the structs have no pointers, and all memory is aligned to eight bytes.
func (m *memory) at(ref uint32) unsafe.Pointer {
	return unsafe.Pointer(&m.pages[ref>>unitsShift][ref&unitMask*unitBytes])
}

// bytes returns n bytes from ref on.
func (m *memory) bytes(ref uint32, n int) []byte {
	from := int(ref&unitMask) * unitBytes
	return m.pages[ref>>unitsShift][from : from+n : from+n]
}

// close gives everything back. Nothing that was taken may be looked at afterwards.
func (m *memory) close() {
	for _, p := range m.pages {
		offheap.Free(p)
	}
	*m = memory{}
}
