package search

import "unsafe"

// frames have the small pieces of memory. Each frame has pieces of one size, and serves another one when all of them have
// been given back. So it does not matter that lists grow, and leave pieces behind that are too small for anybody.
type frames struct {
	open     [smallClasses]uint32 // frames with room, of each size
	free     uint32               // frames without a piece
	top, end uint32               // those of a page that were never used
}

// frame is the head of one. Its pieces follow.
type frame struct {
	next, prev uint32 // frames of the same size with room
	free       uint16 // piece that was given back: its unit in the frame; 0: none
	top        uint16 // first unit that was never taken
	taken      uint16 // pieces
	units      uint16 // of a piece
}

const (
	frameUnits = 512
	frameHead  = uint16(unsafe.Sizeof(frame{}) / unitBytes)
	reach      = 3
	// smallMost is how many units a small piece has at most, and smallClasses how many sizes there are.
	smallMost, smallClasses = 64, 32
)

func (m *memory) frame(ref uint32) *frame { return (*frame)(m.at(ref)) }

func (f *frame) full() bool { return f.free == 0 && f.top+f.units > frameUnits }

func (m *memory) takeSmall(class int, units uint32) uint32 {
	if m.small.open[class] == 0 {
		for larger := class + 1; larger <= min(class+reach, smallClasses-1); larger++ {
			if m.small.open[larger] != 0 {
				class = larger // rather than to begin a frame
				break
			}
		}
	}
	ref := m.small.open[class]
	if ref == 0 {
		ref = m.newFrame()
		*m.frame(ref) = frame{top: frameHead, units: uint16(units)}
		m.open(ref, class)
	}
	f := m.frame(ref)
	f.taken++
	piece := ref + uint32(f.free)
	if f.free != 0 {
		f.free = *(*uint16)(m.at(piece))
	} else {
		piece += uint32(f.top)
		f.top += f.units
	}
	if f.full() {
		m.shut(f, class)
	}
	return piece
}

func (m *memory) giveSmall(piece uint32) {
	ref := piece &^ (frameUnits - 1)
	f := m.frame(ref)
	class, _ := classOf(int(f.units))
	if f.full() {
		m.open(ref, class)
	}
	*(*uint16)(m.at(piece)) = f.free
	f.free = uint16(piece - ref)
	if f.taken--; f.taken == 0 {
		m.shut(f, class)
		f.next, m.small.free = m.small.free, ref
		m.used -= frameUnits * unitBytes
	}
}

// open puts a frame before all others of its size. It is the fullest, as a rule, so the others may become empty.
func (m *memory) open(ref uint32, class int) {
	first := &m.small.open[class]
	f := m.frame(ref)
	if f.next, f.prev = *first, 0; *first != 0 {
		m.frame(*first).prev = ref
	}
	*first = ref
}

// shut takes a frame out of those with room.
func (m *memory) shut(f *frame, class int) {
	if f.next != 0 {
		m.frame(f.next).prev = f.prev
	}
	if f.prev != 0 {
		m.frame(f.prev).next = f.next
	} else {
		m.small.open[class] = f.next
	}
}

func (m *memory) newFrame() (ref uint32) {
	s := &m.small
	m.used += frameUnits * unitBytes
	if ref = s.free; ref != 0 {
		s.free = m.frame(ref).next
		return ref
	}
	if s.top+frameUnits > s.end {
		s.top, s.end = m.addPage()
		s.top = (s.top + frameUnits - 1) &^ (frameUnits - 1)
	}
	ref = s.top
	s.top += frameUnits
	return ref
}
