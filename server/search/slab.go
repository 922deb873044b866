package search

import "unsafe"

// slabAllocator serves small allocations. Each slab holds chunks of one size class and can be reused
// for another class once it is empty. The small chunks that growing posting lists free are therefore
// not wasted.
type slabAllocator struct {
	partial  [smallClasses]uint32 // per size class, the list of slabs with free chunks
	free     uint32               // list of empty slabs
	top, end uint32               // never-used range of the current page
}

// slab is a slab header. The chunks follow it in memory.
type slab struct {
	next, prev uint32 // links in the size class's partial list
	free       uint16 // offset of the first free chunk in 8-byte units, or 0
	top        uint16 // start of the never-allocated space, in 8-byte units
	allocated  uint16 // chunks in use
	units      uint16 // chunk size in 8-byte units
}

const (
	slabUnits        = 512
	slabHeaderUnits  = uint16(unsafe.Sizeof(slab{}) / unitBytes)
	maxClassFallback = 3
	// maxSmallUnits is the largest slab-allocated chunk size, and smallClasses is the number of slab
	// size classes.
	maxSmallUnits, smallClasses = 64, 32
)

func (m *arena) slab(ref uint32) *slab { return (*slab)(m.at(ref)) }

func (f *slab) full() bool { return f.free == 0 && f.top+f.units > slabUnits }

func (m *arena) allocSmall(class int, units uint32) uint32 {
	if m.small.partial[class] == 0 {
		for larger := class + 1; larger <= min(class+maxClassFallback, smallClasses-1); larger++ {
			if m.small.partial[larger] != 0 {
				class = larger // prefer a slightly larger chunk to starting a new slab
				break
			}
		}
	}
	ref := m.small.partial[class]
	if ref == 0 {
		ref = m.newSlab()
		*m.slab(ref) = slab{top: slabHeaderUnits, units: uint16(units)}
		m.linkPartial(ref, class)
	}
	f := m.slab(ref)
	f.allocated++
	chunk := ref + uint32(f.free)
	if f.free != 0 {
		f.free = *(*uint16)(m.at(chunk))
	} else {
		chunk += uint32(f.top)
		f.top += f.units
	}
	if f.full() {
		m.unlinkPartial(f, class)
	}
	return chunk
}

func (m *arena) freeSmall(chunk uint32) {
	ref := chunk &^ (slabUnits - 1)
	f := m.slab(ref)
	class, _ := classOf(int(f.units))
	if f.full() {
		m.linkPartial(ref, class)
	}
	*(*uint16)(m.at(chunk)) = f.free
	f.free = uint16(chunk - ref)
	if f.allocated--; f.allocated == 0 {
		m.unlinkPartial(f, class)
		f.next, m.small.free = m.small.free, ref
		m.used -= slabUnits * unitBytes
	}
}

// linkPartial pushes a slab onto the front of its size class's list of slabs with free chunks. That
// slab is usually the fullest, so allocating from it lets the others drain.
func (m *arena) linkPartial(ref uint32, class int) {
	first := &m.small.partial[class]
	f := m.slab(ref)
	if f.next, f.prev = *first, 0; *first != 0 {
		m.slab(*first).prev = ref
	}
	*first = ref
}

// unlinkPartial removes a slab from its size class's list of slabs with free chunks.
func (m *arena) unlinkPartial(f *slab, class int) {
	if f.next != 0 {
		m.slab(f.next).prev = f.prev
	}
	if f.prev != 0 {
		m.slab(f.prev).next = f.next
	} else {
		m.small.partial[class] = f.next
	}
}

func (m *arena) newSlab() (ref uint32) {
	s := &m.small
	m.used += slabUnits * unitBytes
	if ref = s.free; ref != 0 {
		s.free = m.slab(ref).next
		return ref
	}
	if s.top+slabUnits > s.end {
		s.top, s.end = m.addPage()
		s.top = (s.top + slabUnits - 1) &^ (slabUnits - 1)
	}
	ref = s.top
	s.top += slabUnits
	return ref
}
